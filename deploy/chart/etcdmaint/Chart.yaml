apiVersion: v2
name: etcdmaint
description: Keeps etcd small, fast and alive; an operator that defragments etcd clusters one member at a time.
type: application
version: 0.4.0
appVersion: "0.4.0"
# 1.29 takes quantity() in the CRDs' rules, but estimates their cost above its limit.
kubeVersion: ">=1.30.0-0"
keywords: [etcd, defragmentation, compaction, operator]
