"""Adapts the Kubernetes API for the operator and the commands. Begin with `client`, the HTTP client.

The modules here turn objects into the values that packages such as `defrag` and `protection` need, and their
results into objects. Those packages never import this one. Nothing here decides when a member is defragmented.
"""
