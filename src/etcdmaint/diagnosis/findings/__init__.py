"""The package diagnosis.findings."""
