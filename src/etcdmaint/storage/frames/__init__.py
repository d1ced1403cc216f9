"""Finds and counts the compressed values (*frames*) in etcd, and keeps the keys that control gateways.

Begin with `count.py`. `value_search.py` looks for a single such value, and `gateway_keys.py` has those keys.
"""
