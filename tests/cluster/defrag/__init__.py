"""Defragmentation, on a real API server."""
