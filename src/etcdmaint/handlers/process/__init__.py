"""The package handlers.process."""
