"""Quota protection and the rescue, on a real API server."""
