"""Reads the files of a control-plane host: etcd's certificates and the static Pods."""
