name: Bug report
description: etcdmaint failed, did harm, or said something wrong.
body:
  - type: markdown
    attributes:
      value: |
        If etcd refuses writes now, follow `docs/runbooks/NoSpaceAlarm.md` first. Report a vulnerability in private, as `SECURITY.md` says.

        **Issues are public.** Never attach a snapshot, a database file, a kubeconfig, a private key, an encryption
        configuration, or what `storage get`, `storage decode` or `storage export` has written. They can hold your Secrets.
  - type: textarea
    id: what-happened
    attributes:
      label: What happened, and what did you expect?
      description: Give the command, manifest or chart values. Remove passwords and tokens, also from `--user` and proxy URLs.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: Give `etcdmaint --version`, the releases of etcd and Kubernetes, and how etcd was installed, such as by kubeadm.
    validations:
      required: true
  - type: textarea
    id: diagnosis
    attributes:
      label: Diagnosis
      description: |
        Run `etcdmaint diagnose -o json` as root on a control-plane host. It changes no data, and works while etcd is full. With the chart, run
        `kubectl exec -n etcdmaint deploy/etcdmaint -- etcdmaint diagnose --connection=kube-system/kube-etcd -o json`.

        **Read the output before you paste it.** It has no stored values. It does have addresses, file paths, and the names of
        members, users, namespaces, objects, writers and keys. Some applications put tokens into key names.
        Replace what is private, with one placeholder for each name.
      render: json
  - type: textarea
    id: logs
    attributes:
      label: Logs and status
      description: Give the logs of all replicas from that time, and `kubectl describe` of the object. Redact them in the same way.
      render: text
