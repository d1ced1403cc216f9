"""Keeps an etcd cluster below its quota, and makes one that has reached it accept writes again."""
