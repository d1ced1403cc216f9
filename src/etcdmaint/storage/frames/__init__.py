"""The package storage.frames."""
