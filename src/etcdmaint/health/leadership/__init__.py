"""The package health.leadership."""
