"""Tells the gateways what to compress, for the `gateway` commands.

`gateway_object.py` changes the StorageCompressionConfiguration, with the edits of `spec.py`.
`stopping.py` takes resources out of the gateways' policy, for `gateway disable`.
"""
