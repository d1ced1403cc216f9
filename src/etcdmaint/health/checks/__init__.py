"""The package health.checks."""
