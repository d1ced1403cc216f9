"""The package compaction.steps."""
