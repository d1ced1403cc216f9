"""Reads the files of a control-plane host: the configuration of etcd and kube-apiserver.

Commands use it to find etcd's address and certificates without flags. Begin with `known_places`. `profiles`
lists where each installer keeps its files, `configuration` reads them, and `clusters` derives how to reach
etcd. `member_setup`, `addresses` and `volume` serve `connect`, which measures the host.
"""
