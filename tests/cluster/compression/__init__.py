"""Compression, on a real API server."""
