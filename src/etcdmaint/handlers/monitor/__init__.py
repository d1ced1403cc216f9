"""The package handlers.monitor."""
