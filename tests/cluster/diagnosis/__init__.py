"""`diagnose`, and the steps that it advises, on a real API server."""
