"""Compaction, on a real API server."""
