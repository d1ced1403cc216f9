"""Adapts the Kubernetes API for the operator and the commands. Begin with `client`, the HTTP client.

The modules here turn objects into the values that the domain packages need, and their results into objects.
Nothing here decides when a member is defragmented, and the domain packages never import this one.
"""
