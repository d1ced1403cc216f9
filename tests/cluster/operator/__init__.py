"""The operator as a whole, on a real API server."""
