"""The package purge.safety."""
