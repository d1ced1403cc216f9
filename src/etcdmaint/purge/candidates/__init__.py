"""The package purge.candidates."""
