"""The package cli.compaction."""
