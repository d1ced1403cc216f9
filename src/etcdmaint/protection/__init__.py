"""Keeps an etcd cluster below its quota, and makes one that has reached it accept writes again.

`Protector` in `protector` takes one step at a time; `service` repeats that without Kubernetes.

- History fills etcd: `_early_compaction`.
- New objects fill it: `_floods`, which has the brakes.
- It is full: `_rescue`.

`sampler` reads the sizes and alarms, `contents` samples the values, and `incidents` records what was done.
`outlook` says what protection would absorb while it is off.
"""
