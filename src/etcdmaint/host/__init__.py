"""Reads the files of a control-plane host: the configuration of etcd and kube-apiserver.

Commands use it to find etcd's address and certificates without flags. Begin with `known_places.py`.
`profiles.py` lists where each installer keeps its files, `configuration.py` reads them, and `clusters.py`
derives how to reach etcd. `member_setup.py`, `addresses.py` and `volume.py` serve `connect`, which measures the
host. `installers.py` says how each installer raises the quota, and `compression_install.py` writes an API
server's files.
"""
