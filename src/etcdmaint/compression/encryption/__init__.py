"""Encrypts and decrypts stored values in the same formats as kube-apiserver's encryption at rest.

Begin with `chain`, which chooses the key for each value. `configuration` reads the EncryptionConfiguration
file. docs/concepts/encryption-at-rest.md has the background. Importing this package loads neither a cipher nor
gRPC.
"""
