"""Reconciles EtcdDefrags and EtcdDefragPolicies. The work in etcd is in the package `etcdmaint.defrag`.

Begin with `controller.py` for an EtcdDefrag: `environment.py` connects its run to Kubernetes. Begin with
`policy_controller.py` for an EtcdDefragPolicy.
"""
