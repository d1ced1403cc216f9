"""The rules of each step that `rollout.decision.decide` takes. All are pure."""
