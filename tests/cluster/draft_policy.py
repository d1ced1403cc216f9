"""A policy file as a draft of KEP-6264 had it."""

DRAFT = """\
apiVersion: apiserver.config.k8s.io/v1alpha1
kind: StorageCompressionConfiguration
resources:
  - {resources: [events.events.k8s.io, serviceipallocations], algorithm: None}
  - {resources: ["*.*", secrets], algorithm: Deflate}
"""
