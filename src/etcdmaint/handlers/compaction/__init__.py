"""The package handlers.compaction."""
