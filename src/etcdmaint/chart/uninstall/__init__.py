"""Implements the chart's uninstall Job: `hook` decides whether it may act, and `leftovers` cleans up."""
