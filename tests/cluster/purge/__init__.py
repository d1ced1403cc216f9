"""Purges, on a real API server."""
