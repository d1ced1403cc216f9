"""Asks the API servers what they compress, and whether they can read compressed values.

Begin with `fleet.py`, which finds out which file each server has loaded. `api_server.py` asks a single one.
`routes.py` checks that each reads through a gateway, and `readers.py` finds those that cannot read compressed
values. `kubeadm.py` checks that the setup survives `kubeadm upgrade`.
"""
