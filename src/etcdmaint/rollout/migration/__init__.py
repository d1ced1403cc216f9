"""The package rollout.migration."""
