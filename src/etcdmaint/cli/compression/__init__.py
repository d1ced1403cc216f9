"""The parts that the `compression` and `gateway` commands share.

For `compression`, begin with `plan` (the checks before a change), `installer` (restarts an API server with a
policy) and `migration` (has the stored objects rewritten). For `gateway`, begin with `gateway_object` and
`rewriting`. Both groups edit the StorageCompressionConfiguration through `object`.
"""
