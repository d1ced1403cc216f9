"""The package health.room."""
