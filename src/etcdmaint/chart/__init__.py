"""The Helm chart's Job: applies the chart's `connect` values to an EtcdConnection and its EtcdDefragPolicy.

Begin with `job.py`. People and GitOps tools edit the same objects, so the Job tracks who owns each field, and
leaves the fields of other owners alone. `decision.py` applies the `rules/`, `writes.py` sends the result, and
`last_applied.py` has the record that the Job leaves on each object for its next run. `uninstall/` has the Job
that cleans up, and `connect/` finds out what the objects say of etcd and of this host.
"""
