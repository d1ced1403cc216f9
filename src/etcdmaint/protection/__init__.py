"""Makes an etcd cluster that has reached its quota accept writes again."""
