"""The package cli.diagnosis."""
