"""The parts that the `compression` and `gateway` commands share.

They read options, ask and print. `rollout/by_command/` does their work.

For `compression`, begin with `opening.py` and `policy_change.py`. `installer.py` restarts an API server with a
policy. For `gateway`, begin with `gateways/` and `consent.py`, which also serves `storage rewrite`.
"""
