"""What runs beside an etcd and reacts when it stands still: liveness probes, and controllers."""
