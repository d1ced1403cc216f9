"""An etcd in a StatefulSet: what its Pods say about it, and tunnels to them."""
