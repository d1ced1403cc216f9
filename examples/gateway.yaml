# The gateway between the kube-apiserver and the etcd of a kubeadm control-plane host, as a static Pod. Copy it to
# /etc/kubernetes/manifests on each of these hosts, then run `etcdmaint gateway enable`.
#
# It connects to etcd with the API server's client certificate, and presents etcd's server certificate to its
# clients. It listens on 127.0.0.1 only, and accepts the client certificates that etcd accepts.
apiVersion: v1
kind: Pod
metadata:
  name: etcd-gateway
  namespace: kube-system
  labels:
    app.kubernetes.io/name: etcd-gateway
spec:
  hostNetwork: true
  priorityClassName: system-node-critical
  # Longer than the 5 s in which etcd can still answer the calls that it has.
  terminationGracePeriodSeconds: 15
  containers:
    - name: gateway
      image: ghcr.io/etcdmaint/etcdmaint:0.2.0
      args:
        - gateway
        - run
        - --endpoints=https://127.0.0.1:2379
        - --cacert=/etc/kubernetes/pki/etcd/ca.crt
        - --cert=/etc/kubernetes/pki/apiserver-etcd-client.crt
        - --key=/etc/kubernetes/pki/apiserver-etcd-client.key
        - --listen=https://127.0.0.1:2389
        - --cert-file=/etc/kubernetes/pki/etcd/server.crt
        - --key-file=/etc/kubernetes/pki/etcd/server.key
        - --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt
        - --listen-address=127.0.0.1:2388
      # Not /readyz: without a quorum, or with a policy that it cannot read, the gateway still forwards every call.
      startupProbe:
        httpGet: { host: 127.0.0.1, port: 2388, path: /healthz }
        periodSeconds: 2
        failureThreshold: 150
      readinessProbe:
        httpGet: { host: 127.0.0.1, port: 2388, path: /readyz }
      livenessProbe:
        httpGet: { host: 127.0.0.1, port: 2388, path: /healthz }
        failureThreshold: 8
      resources:
        requests: { cpu: 100m, memory: 100Mi }
      securityContext:
        runAsUser: 0 # the keys belong to root, and only root may read them
        runAsGroup: 0
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: certificates
          mountPath: /etc/kubernetes/pki
          readOnly: true
  volumes:
    - name: certificates
      hostPath:
        path: /etc/kubernetes/pki
        type: Directory
