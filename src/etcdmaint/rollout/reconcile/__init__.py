"""The rules of each step that `rollout.decision.decide` takes. All are pure. Begin with `actions`.

A rule gets `seen`, the `Observation` of one reconcile. If it lacks a fact, it returns the action that reads
that fact, and is called again with the action in `seen.done`.
"""
