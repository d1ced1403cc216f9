"""The floods that fill etcd in public reports. Each function writes one, and returns what has to go.

These fake the projects' controllers, with the names, owners, labels, finalizers and field managers that
those give their objects. Specs are cut short. All else that a function creates is needed.
"""

from tests.unit.diagnosis.owner_trees import AT, status_of

from .purging import LARGE, reference

FLOOD = range(12)
_KUBERNETES = "kube-controller-manager"
_APPLY = "kubectl-client-side-apply"
_OF_HELM = {"app.kubernetes.io/managed-by": "Helm"}
_OF_KYVERNO = {"app.kubernetes.io/managed-by": "kyverno"}
_ARGO = "workflows.argoproj.io"
_RESULTS = {"summary": {"pass": 1}, "results": [{"policy": "require-labels", "result": "pass"}]}


def _name(obj):
    return obj["metadata"]["name"]


def _pod(site, name, manager, status, **how):
    return site.patch(site.create("Pod", name, manager, **how), "kubelet", status=status)


def _running_pod(site):
    return _pod(site, "web-", _KUBERNETES, {"phase": "Running"})


def events(site):
    pod = _running_pod(site)
    body = {"involvedObject": reference(pod) | {"namespace": site.namespace}, "lastTimestamp": AT}

    def event(number, source, reason, padding=0):
        told = body | {"source": {"component": source}, "reason": reason}
        return site.create("Event", f"{_name(pod)}.{number:016x}", source, told, padding=padding)

    event(99, "kube-scheduler", "Scheduled")
    return [event(number, "kubelet", "BackOff", LARGE) for number in FLOOD]


def evicted_pods_of_an_operator(site):
    grafana = site.create("Grafana", "board", "helm", {"spec": {}})
    deployment = site.create("Deployment", "board", "grafana-operator", below=grafana)
    replicas = site.create("ReplicaSet", "board-6b8d7", _KUBERNETES, below=deployment)
    how = {"below": replicas, "labels": _OF_HELM | {"pod-template-hash": "6b8d7"}}
    evicted = {"phase": "Failed", "reason": "Evicted"}
    for phase in ("Running", "Pending"):
        _pod(site, "board-6b8d7-", _KUBERNETES, {"phase": phase}, **how)
    _pod(site, "board-debug", "kubectl-run", evicted)
    return [_pod(site, "board-6b8d7-", _KUBERNETES, evicted, padding=LARGE, **how) for _ in FLOOD]


def _job(site, name, manager, *, is_finished=True, pod_padding=0, **how):
    job = site.create("Job", name, manager, **how)
    site.patch(job, _KUBERNETES, status=status_of("Job", is_finished=is_finished))
    pod = _pod(
        site,
        f"{_name(job)}-",
        _KUBERNETES,
        status_of("Pod", is_finished=is_finished),
        below=job,
        labels=job["spec"]["template"]["metadata"]["labels"],
        finalizers=[] if is_finished else ["batch.kubernetes.io/job-tracking"],
        padding=pod_padding,
    )
    return [job, pod]


def jobs_of_a_cronjob(site):
    how = {"below": site.create("CronJob", "sync", "helm", labels=_OF_HELM), "labels": _OF_HELM}
    _job(site, "sync-29500099", _KUBERNETES, is_finished=False, **how)
    _job(site, "sync-seed", "helm", labels=_OF_HELM)
    how |= {"padding": LARGE // 2, "pod_padding": LARGE * 2 // 3}
    return [obj for n in FLOOD for obj in _job(site, f"sync-{29500000 + n}", _KUBERNETES, **how)]


def jobs_of_a_client(site):
    """The Python client of Kubernetes has this name."""
    client = "OpenAPI-Generator"
    _job(site, "import-seed", "helm", labels=_OF_HELM)
    _job(site, "import-once", "kubectl-create")
    _job(site, "import-", client, is_finished=False)
    job, _ = _job(site, "import-", client)
    site.create("PersistentVolumeClaim", "results", client, below=job)
    return [obj for _ in FLOOD for obj in _job(site, "import-", client, padding=LARGE)]


def _workflow(site, name, manager, phase="Succeeded", archive="Archived", pod_padding=0, **how):
    """Without a subresource for the status, the controller writes the whole object, with its defaults."""
    labels = {f"{_ARGO}/phase": phase, f"{_ARGO}/completed": str(phase != "Running").lower()}
    if phase != "Running":
        labels[f"{_ARGO}/workflow-archiving-status"] = archive
    workflow = site.patch(
        site.create("Workflow", name, manager, **how),
        "workflow-controller",
        metadata={"labels": labels},
        spec={"arguments": {}, "templates": [{"name": "main", "inputs": {}, "outputs": {}}]},
        status={"phase": phase, "startedAt": AT, "finishedAt": None if phase == "Running" else AT},
    )
    name = _name(workflow)
    labels = {f"{_ARGO}/workflow": name}
    how = {"below": workflow, "labels": labels, "padding": pod_padding}
    pod = _pod(site, name, "workflow-controller", status_of("Pod"), **how)
    owners = [reference(workflow)]
    result = site.create(
        "WorkflowTaskResult", name, "argoexec", ownerReferences=owners, labels=labels
    )
    return [workflow, pod, result]


def workflows_of_a_cronworkflow(site):
    schedule = site.create(
        "CronWorkflow", "etl", "argocd-controller", {"spec": {"schedules": ["* * * * *"]}}
    )

    def workflow(minute, **how):
        name, labels = f"etl-{1767225600 + 60 * minute}", {f"{_ARGO}/cron-workflow": "etl"}
        return _workflow(site, name, "workflow-controller", below=schedule, labels=labels, **how)

    workflow(97, finalizers=[f"{_ARGO}/artifact-gc"])
    workflow(98, archive="Pending")
    workflow(99, phase="Running")
    return [obj for minute in FLOOD for obj in workflow(minute, padding=LARGE)]


def submitted_workflows(site):
    _workflow(site, "train-", "argo", phase="Running")
    _workflow(site, "train-setup", "argocd-controller")
    failed, *_ = _workflow(site, "train-", "argo", phase="Failed")
    site.create("PersistentVolumeClaim", "work", "workflow-controller", below=failed)
    return [obj for _ in FLOOD for obj in _workflow(site, "train-", "argo", padding=LARGE)]


def pods_of_scheduled_workflows(site):
    """Only a Pod's Workflow tells of the schedule."""
    schedule = site.create("CronWorkflow", "etl", "helm", {"spec": {"schedules": ["* * * * *"]}})
    names = (f"etl-{1767225600 + 60 * minute}" for minute in FLOOD)
    return [
        _workflow(site, name, "workflow-controller", below=schedule, pod_padding=LARGE)[1]
        for name in names
    ]


def _tekton_run(site, kind, name, manager, *, is_finished=True, **how):
    run = site.create(kind, name, manager, **how)
    chains = "chains.tekton.dev" + "/pipelinerun" * (kind == "PipelineRun")
    site.patch(run, "controller", metadata={"finalizers": [chains]})
    site.patch(
        run, "watcher", metadata={"finalizers": [chains, f"results.tekton.dev/{kind.lower()}"]}
    )
    site.patch(run, "controller", status=status_of(kind, is_finished=is_finished))
    request = site.create("ResolutionRequest", "git-", "controller", {"spec": {}}, below=run)
    return [run, site.patch(request, "resolvers", status=status_of(kind) | {"data": "e30="})]


def _pipeline(site, name, manager, paddings=(0, 0, 0), *, is_finished=True):
    """Return the run and its request, then its TaskRun with that one's request and Pod."""
    run = _tekton_run(
        site, "PipelineRun", name, manager, is_finished=is_finished, padding=paddings[0]
    )
    name = f"{_name(run[0])}-test"
    task = _tekton_run(site, "TaskRun", name, "controller", below=run[0], padding=paddings[1])
    pod = _pod(
        site, f"{name}-pod", "controller", status_of("Pod"), below=task[0], padding=paddings[2]
    )
    return [*run, *task, pod]


def pipeline_runs(site):
    trigger = "eventlistenersink"
    _pipeline(site, "build-", trigger, is_finished=False)
    _pipeline(site, "build-setup", _APPLY)
    run, *_ = _pipeline(site, "build-", trigger)
    site.create("PersistentVolumeClaim", "pvc-5f3a", "controller", below=run)
    return [obj for _ in FLOOD for obj in _pipeline(site, "build-", trigger, (LARGE, 0, 0))]


def task_runs_of_pipelines(site):
    """Usually the TaskRuns and their Pods take more than the PipelineRuns."""
    _pipeline(site, "build-", "eventlistenersink", is_finished=False)
    paddings = (LARGE // 6, LARGE * 2 // 3, LARGE // 2)
    return [
        obj for _ in FLOOD for obj in _pipeline(site, "build-", "eventlistenersink", paddings)[2:]
    ]


def requests_with_larger_orders(site):
    """An Order repeats its request and the certificate, and adds challenges for each DNS name."""
    return issuances(site)[0]


def issuances(site):
    """Return the superseded requests with their Orders, and then the two latest with theirs."""
    certificate = site.create("Certificate", "shop", "helm", {"spec": {"secretName": "login"}})
    current = len(FLOOD) + 1
    site.patch(certificate, "cert-manager-certificates-issuing", status={"revision": current})

    def issuance(revision, padding=0):
        name, issuer = f"shop-{revision}", "cert-manager-certificaterequests-issuer-acme"
        body = {"spec": {"issuerRef": {"name": "acme"}, "request": "e30="}}
        marks = {
            "cert-manager.io/certificate-name": "shop",
            "cert-manager.io/certificate-revision": str(revision),
        }
        manager = "cert-manager-certificates-request-manager"
        request = site.create(
            "CertificateRequest",
            name,
            manager,
            body,
            below=certificate,
            annotations=marks,
            padding=padding // 4,
        )
        order = site.create(
            "Order", f"{name}-2817", issuer, body, below=request, annotations=marks, padding=padding
        )
        ready = [{"type": "Ready", "status": "True", "reason": "Issued"}]
        site.patch(order, "cert-manager-orders", status={"state": "valid", "certificate": "e30="})
        site.patch(request, issuer, status={"conditions": ready, "certificate": "e30="})
        return [request, order]

    latest = [*issuance(current), *issuance(current + 1)]
    return [obj for number in FLOOD for obj in issuance(number + 1, LARGE)], latest


def _policy_report(
    site, manager="reports-controller", labels=_OF_KYVERNO, padding=0, kind="PolicyReport"
):
    pod = reference(_running_pod(site))
    how = {"ownerReferences": [pod], "labels": labels, "padding": padding}
    return site.create(kind, pod["uid"], manager, _RESULTS | {"scope": pod}, **how)


def _interim_reports(site, kind):
    uid = _name(_policy_report(site))
    how = {"labels": _OF_KYVERNO | {"audit.kyverno.io/resource.uid": uid}, "padding": LARGE}
    return [
        site.create(kind, f"{n:08x}{uid[8:]}-", "kyverno", {"spec": _RESULTS}, **how) for n in FLOOD
    ]


def admission_reports(site):
    return _interim_reports(site, "AdmissionReport")


def ephemeral_reports(site):
    return _interim_reports(site, "EphemeralReport")


def policy_reports(site, kind="PolicyReport"):
    _policy_report(
        site, "falcosidekick", {"app.kubernetes.io/managed-by": "falcosidekick"}, kind=kind
    )
    return [_policy_report(site, padding=LARGE, kind=kind) for _ in FLOOD]


def open_reports(site):
    return policy_reports(site, "Report")


def vulnerability_reports(site):
    def report(number):
        replicas = site.create("ReplicaSet", f"app{number}-6b8d7", _KUBERNETES)
        return site.create(
            "VulnerabilityReport",
            f"replicaset-{_name(replicas)}-main",
            "trivy-operator",
            {"report": {"scanner": {"name": "Trivy"}, "vulnerabilities": []}},
            below=replicas,
            labels={"trivy-operator.container.name": "main"},
            padding=LARGE,
        )

    return [report(number) for number in FLOOD]
