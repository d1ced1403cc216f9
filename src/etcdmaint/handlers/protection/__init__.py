"""The package handlers.protection."""
