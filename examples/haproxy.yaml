# HAProxy between the kube-apiserver and the etcd of a kubeadm control-plane host, as a static Pod. It leads the API
# server to the other members while this host's member is defragmented. TLS passes through, so it holds no keys.
#
# Replace the two placeholders with the IP addresses of other members: see docs/how-to/keep-controllers-running.md.
apiVersion: v1
kind: Pod
metadata:
  name: haproxy-for-etcd
  namespace: kube-system
  labels:
    app.kubernetes.io/name: haproxy-for-etcd
spec:
  hostNetwork: true
  priorityClassName: system-node-critical
  # The kubelet does not look up the class of a static Pod, and would stop it before the API server.
  priority: 2000001000
  # The image's stop signal waits for connections that never end, and the next Pod cannot start before.
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 99 # the image's user, haproxy
    runAsGroup: 99
    seccompProfile: { type: RuntimeDefault }
  containers:
    - name: haproxy
      image: docker.io/library/haproxy:2.6.31
      imagePullPolicy: IfNotPresent
      # A static Pod cannot use a ConfigMap. This way, the kubelet also restarts it after each change.
      command:
        - sh
        - -c
        - |
          exec haproxy -db -f /dev/stdin <<'EOF'
          global
            nbthread 1
            maxconn 8000
            # A check reads no more than this, and the metric comes after about 30 KB.
            tune.bufsize 131072

          defaults
            timeout connect 1s
            timeout client 24h
            timeout server 24h
            # A slow answer is no reason to leave: on a busy host, each switch makes the next one likelier.
            timeout check 10s
            # A mistyped address must not stop the proxy.
            default-server init-addr libc,none

          listen members
            bind 127.0.0.1:2390
            mode tcp
            option allbackups
            option redispatch 1
            option httpchk
            # Leave the own member while it is defragmented, or its metrics do not answer.
            http-check connect port 2381
            http-check send meth GET uri /metrics
            http-check expect string "etcd_disk_defrag_inflight 0"
            # Return only when it has caught up, and takes connections. While it is in use, these two ask nothing of it.
            http-check connect port 2381
            http-check send meth GET uri-lf %[srv_is_up(members/own),iif(/livez?exclude=serializable_read,/readyz)]
            http-check expect status 200
            http-check connect port srv_is_up(members/own),iif(2381,2379)
            # observe: a member that stops refuses connections for seconds before its metrics do.
            server own 127.0.0.1:2379 check inter 500ms fall 1 rise 1 observe layer4 error-limit 1 on-error mark-down on-marked-down shutdown-sessions on-marked-up shutdown-backup-sessions
            # The others are not checked, because their metrics listen on loopback. tcp-ut gives up a host that is gone.
            server other1 OTHER_MEMBER_1:2379 backup tcp-ut 5s
            server other2 OTHER_MEMBER_2:2379 backup tcp-ut 5s

          frontend status
            bind 127.0.0.1:2391
            mode http
            monitor-uri /livez
            http-request return status 200 content-type text/plain string "own member\n" if { srv_is_up(members/own) }
            http-request return status 503 content-type text/plain string "other members\n"
          EOF
      livenessProbe:
        httpGet: { host: 127.0.0.1, port: 2391, path: /livez }
        timeoutSeconds: 15
      # No traffic depends on it. A Pod that stays unready shows that the own member is not used.
      readinessProbe:
        httpGet: { host: 127.0.0.1, port: 2391, path: /readyz }
        timeoutSeconds: 15
      resources:
        # No limit: the API server depends on this Pod.
        requests: { cpu: 100m, memory: 100Mi }
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
