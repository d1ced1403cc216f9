# Tells the operator how to reach the etcd of this Kubernetes cluster, and to look after it:
# `etcdmaint connect --policy`, for hosts without Python. Whenever the certificates are new, or when you have changed this file, run it again:
#
#   kubectl replace --force --filename examples/connect-job.yaml
#
# These are the places of kubeadm. For k3s and RKE2 the folder is /var/lib/rancher/k3s/server/tls/etcd or
# /var/lib/rancher/rke2/server/tls/etcd, in both lists below, and the label of the nodes has the value "true".
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcdmaint-connect
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcdmaint-connect
  namespace: kube-system
rules:
  # Its UID proves that this is the etcd of this Kubernetes cluster.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kube-system]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [kube-etcd-ca, kube-etcd-client]
    verbs: [get, create, patch]
  - apiGroups: [etcdmaint.io]
    resources: [etcdconnections]
    resourceNames: [kube-etcd]
    verbs: [get, create, patch]
  - apiGroups: [etcd-operator.cozystack.io]
    resources: [etcddefragpolicies]
    resourceNames: [kube-etcd]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcdmaint-connect
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcdmaint-connect
subjects:
  - kind: ServiceAccount
    name: etcdmaint-connect
    namespace: kube-system
---
apiVersion: batch/v1
kind: Job
metadata:
  name: etcdmaint-connect
  namespace: kube-system
spec:
  ttlSecondsAfterFinished: 600
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      serviceAccountName: etcdmaint-connect
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
      hostNetwork: true # etcd is asked at 127.0.0.1:2379
      containers:
        - name: connect
          image: ghcr.io/etcdmaint/etcdmaint:0.2.0
          args: [connect, --policy, --root=/host]
          securityContext:
            runAsUser: 0 # the file of the client's key belongs to root, and only root may read it
            runAsGroup: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: certificates
              mountPath: /host/etc/kubernetes/pki/etcd
              readOnly: true
      volumes:
        - name: certificates
          hostPath:
            path: /etc/kubernetes/pki/etcd
            type: Directory
