"""The package storage.room."""
