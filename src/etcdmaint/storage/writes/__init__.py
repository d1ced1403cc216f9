"""The package storage.writes."""
