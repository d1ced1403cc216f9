"""The package purge.deletion."""
