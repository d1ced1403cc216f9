"""The package handlers.defrag."""
