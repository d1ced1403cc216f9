"""The package rollout.servers."""
