# The defaults, and one more Role for Secrets. Those Roles exist only without features.etcdClusters and without watchNamespaces.
secretNamespaces: [kube-system, etcd-ops]
