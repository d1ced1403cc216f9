# Argo CD's health checks for the kinds of etcdmaint. This is a patch: `kubectl apply` would remove other settings.
#   kubectl patch --namespace argocd configmap argocd-cm --patch-file deploy/argocd/health-checks.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
data:
  resource.customizations.health.etcd-operator.cozystack.io_EtcdDefrag: |
    -- The phase decides, because Cozystack's etcd-operator writes other conditions.
    local status = obj.status or {}
    local message = status.phase or "Waiting for the operator."
    for _, each in ipairs(status.conditions or {}) do
      if each.type == "Progressing" or each.type == "DefragChecked" then
        message = each.reason .. ": " .. (each.message or "")
      end
    end
    local ends = { Complete = "Healthy", Failed = "Degraded" }
    return { status = ends[status.phase or ""] or "Progressing", message = message }

  resource.customizations.health.etcd-operator.cozystack.io_EtcdDefragPolicy: |
    local status, is = obj.status or {}, {}
    for _, each in ipairs(status.conditions or {}) do is[each.type] = each end
    -- Cozystack's etcd-operator writes only the condition Active.
    local generation = obj.metadata.generation
    if not is.Active or (is.Active.observedGeneration or generation) ~= generation then
      return { status = "Progressing", message = "Waiting for the operator." }
    end
    if is.Active.status ~= "True" then
      return { status = is.Active.reason == "Suspended" and "Suspended" or "Degraded", message = is.Active.message }
    end
    if is.Healthy and is.Healthy.status == "False" then
      return { status = is.Healthy.reason == "ClusterPaused" and "Suspended" or "Degraded", message = is.Healthy.message }
    end
    return { status = "Healthy", message = is.Active.message }

  resource.customizations.health.etcdmaint.io_EtcdConnection: |
    local status, is = obj.status or {}, {}
    for _, each in ipairs(status.conditions or {}) do is[each.type] = each end
    if not is.Ready or status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "Waiting for the operator." }
    end
    -- Some hosts cannot be measured. That must not fail a sync, so it only changes the message.
    local lacksSize = is.Protected and is.Protected.reason == "SizeUnknown" and is.Protected
    for _, name in ipairs({ "Ready", "Protected", "Compacting" }) do
      if is[name] and is[name].status == "False" and is[name] ~= lacksSize then
        return { status = is[name].reason == "Paused" and "Suspended" or "Degraded", message = is[name].message }
      end
    end
    if is.Reconciling or is.Ready.status ~= "True" then
      return { status = "Progressing", message = (is.Reconciling or is.Ready).message }
    end
    return { status = "Healthy", message = (lacksSize or is.Ready).message }

  resource.customizations.health.etcdmaint.io_StorageCompressionConfiguration: |
    local status, is = obj.status or {}, {}
    for _, each in ipairs(status.conditions or {}) do is[each.type] = each end
    if not is.Ready or status.observedGeneration ~= obj.metadata.generation then
      return { status = "Progressing", message = "Waiting for the operator." }
    end
    for _, name in ipairs({ "Stalled", "Damaged" }) do
      if is[name] and is[name].status == "True" then
        return { status = "Degraded", message = is[name].message }
      end
    end
    return { status = is.Ready.status == "True" and "Healthy" or "Progressing", message = is.Ready.message }
