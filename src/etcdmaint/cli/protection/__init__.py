"""The package cli.protection."""
