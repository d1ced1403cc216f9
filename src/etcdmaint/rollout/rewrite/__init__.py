"""The package rollout.rewrite."""
