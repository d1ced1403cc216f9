"""The commands and the manual as a whole, on a real API server."""
