"""The parts of the `storage` commands that read, decode and print what etcd stores.

- `storage scan`: begin with `scan_report.py`. `scan_counts.py` builds that report.
- `storage get`, `decode` and `encode`: begin with `stored_object.py`.
- `storage estimate`: its parts are in `estimate/`.
- `storage export`: `export_output.py` writes the manifests.

`storage purge` is in `cli/purge/`, and `storage rewrite` in `cli/compression/`.
"""
