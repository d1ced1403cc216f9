"""The parts that the `compression` and `gateway` commands share.

They read options, ask and print. `rollout/by_command/` does their work.

For `compression`, begin with `opening.py`, `installer.py` (restarts an API server with a policy) and
`migration/` (has the stored objects rewritten). For `gateway`, begin with `gateways/` and `rewriting.py`, which
also serves `storage rewrite`.
"""
