"""Finds the API server and logs in: kubeconfig files, credential plugins, proxies and TLS.

Begin with `access.load_access`.
"""
