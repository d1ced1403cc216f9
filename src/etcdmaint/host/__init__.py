"""Reads the files of a control-plane host: the configuration of etcd and kube-apiserver."""
