# The requirements that the source cites by number. unit/test_requirements.py fails if a cited number is not
# here, or if no test names one that is. To find the tests of a requirement, search tests/ for its number.
# A test that cites any other number states that requirement in its own name.

# Defragmentation
D1: A run goes from Pending through Running to Complete or Failed, and a finished run never changes.
D2: After a restart, the operator continues a run from its status and skips the members that have a result.
D3: Runs on the same etcd execute one after another, within a namespace oldest first; runs on different clusters execute in parallel.
D4: A run fails when it exceeds a deadline that counts from its creation and grows with the size of the cluster.
D5: The operator deletes a finished run once `ttlSecondsAfterFinished` has passed.
D6: A run waits for a cluster that is starting or changing, and fails after a grace period if the cluster does not exist.
D7: Deleting a run lets the current member finish and starts no other.
D8: A dry run reports what it would do, and what would stop it, without changing etcd or taking the lock.
D9: The annotation `etcdmaint.io/paused` puts a run on hold before its next member.
D10: The health check asks etcd itself, because Pods are not ready under NOSPACE.
D11: Every expected member must be listed, started and reachable.
D12: An endpoint is used for a member only if it answers with that member's ID and the cluster's ID.
D13: The voting members must report the same leader and Raft term.
D14: The voting members must have caught up with the leader before each defragmentation.
D15: A CORRUPT alarm prevents defragmentation; a NOSPACE alarm does not.
D16: A run waits while a defragmentation, a snapshot transfer or a downgrade is in progress.
D17: An etcd release that can lose data during defragmentation is refused unless the user allows that exact version.
D18: A member of an EtcdCluster that has restarted often is skipped, because its operator might delete it after another restart.
D19: A run that waits for an unhealthy cluster names the member and the cause, with one event for each new cause.
D20: The rule selects a member by its free space, quota usage or fragmentation, or selects all members.
D21: The quota that a member reports takes precedence over a configured one, and an unknown quota is never guessed.
D22: The status gives a reason for each skipped member.
D23: The rule is applied to sizes that were just read from that member.
D24: A member is skipped if its volume is known to be too small for the copy that defragmentation writes.
D25: A member is skipped if its defragmentation is expected to outlast a liveness probe or `maxTurn`.
D26: The expected duration comes from earlier defragmentations of this etcd, or else from a rate that is marked as assumed.
D27: The result lists each check that could not be made, and the setting that would enable it.
D28: On the command line, `--accept-down` allows a run without a named member if the others form a quorum. A rescue also goes on without a member that has left while it runs.
D30: Members are defragmented one by one, followers before the leader, and learners are skipped.
D31: Leadership is moved before the leader is defragmented, as `leaderTransfer` specifies.
D32: A defragmentation is recorded in the status before it is requested.
D33: A Defragment request that times out is not repeated; the run keeps the lock and waits for the member.
D34: When one member fails, the run fails and leaves the remaining members alone.
D35: After a defragmentation, the run records the new size and waits for the member to catch up.
D36: When the result of a defragmentation was lost, the run waits until the member is idle and infers it from metrics or sizes.
D37: Before each change to etcd, the process confirms that it still holds its Lease and the lock.
D38: During an outage of the Kubernetes API, a run keeps its progress and writes it later.
D39: A member that is removed during a run is reported as `MemberGone`, and its replacement is not part of that run.
D40: A run ends by disarming NOSPACE if every member is safely below its quota and none is corrupt.
D41: If NOSPACE stays armed, the result says which member is too large, and the command exits with 4.
D50: Each kind of authentication failure has its own error, and an expired token is renewed once.
D51: Credentials are sent only over verified TLS unless the user allows otherwise, and are never logged.
D52: An invalid object fails with the name of the wrong field and does not affect the operator.
D60: The key `etcdmaint.io/lock`, attached to an etcd lease, allows one run at a time across all processes.
D61: The lock is taken after the health check, lasts longer than any member's timeout, and is released when the run ends.
D62: Replicas of an operator share the lock, and a new leader rewrites it so that the previous one stops.
D63: The lock of a command is taken over only if its process is proven dead, or with `--break-lock`.
D64: If NOSPACE prevents writing the lock, a run proceeds without it and stops when another client defragments.

# Policies
P1: A schedule has five cron fields, as robfig/cron v3 reads them, or is a shorthand such as `@daily`.
P2: Time zones are read from the tzdata package, not from the host.
P3: A fixed time of day runs exactly once when daylight saving time begins or ends.
P4: The next scheduled time is kept in the status, and editing or resuming a policy does not catch up on missed runs.
P5: Missed schedules lead to at most one run, and to none after `startingDeadlineSeconds`.
P6: The jitter is derived from the policy's UID, so it is the same for every run.
P7: Schedules follow the API server's clock.
P10: A run is named after its policy and its time, is owned by the policy, and inherits none of its labels, and no annotation but the override for an unsafe release.
P11: A run is created before the policy's status is updated, and its fixed name prevents a duplicate after a crash.
P12: While a policy has an unfinished run, `Forbid` skips the next one and `Allow` queues at most one.
P13: Policies create no runs while other runs are waiting because of `--max-concurrent-runs`.
P14: A suspended or dry-run policy begins no real run.
P15: The oldest finished runs are deleted when there are more than `historyLimit`.
P20: The triggers in `when` are evaluated on the operator's regular measurements, without extra requests to etcd.
P21: NOSPACE triggers a run at once, and a percentage when two consecutive measurements exceed it.
P22: The threshold that triggered a run is added to its rule, so the run selects the member that caused it.
P23: A trigger creates no run while the cluster has an unfinished one or a fault other than NOSPACE. NOSPACE does not wait for a paused run.
P24: A percentage does not trigger again for a member within `minIntervalSeconds` of its defragmentation.
P25: A policy backs off exponentially after runs that failed or did not clear their trigger. One run that had nothing to do delays no other.
P30: A policy creates no run while its cluster is missing or paused.
P31: Several policies can refer to the same cluster.
P32: Deleting a policy deletes its runs.
P33: A policy creates no run if the installed CRD would drop fields, unless `--accept-older-crd` is set.
P34: A policy for an EtcdCluster is left to a running operator that writes its status, unless `--take-over` is set.
P35: While no run is due, a policy makes no API request but for a change of its status.
P36: A policy reports its decisions as events and metrics.
P37: The chart lets the operator read policies, write their status and create runs.
P40: "`fragmentationAbove` selects a member when more than that share of its file, and at least `minReclaim`, is free."
P41: Fragmentation is not part of the default rule, so the result suggests it when a member that is more than half empty is skipped.

# Compaction
C30: The revision in `compact_rev_key` is what a compactor announced, which etcd may not have compacted yet.
C39: The compactor's connection uses the same keepalive settings as that of kube-apiserver.

# Health probe
H2: A linearizable read tests whether etcd serves requests, as in kube-apiserver's health check.

# KEP-6264
R116: A policy that compresses requires a minimum compatibility version of at least 1.38.
R117: A policy that compresses nothing is valid for every compatibility version.
R118: The minimum compatibility version defaults to the release before the emulated one, and is never later than the emulated one.
R119: Each algorithm is allowed only from the first release that can read it.
R121: Compressing Secrets is allowed, with a warning that the stored size reveals something about their content.
R127: All API servers that share an etcd must load the same policy file.
R137: A process without a policy file reports no compression metrics until it reads a frame.
R138: No metric has a compression ratio, and the stored size is only summed over many values.
R141: Counters cover only the values that were read, so they cannot show that no frame is left.
R148: Before a downgrade, compression is disabled on every API server, the objects are rewritten, and the result is verified.
R149: Rewriting objects removes no frames while their resource is still selected.
R150: Verification passes only if a scan finds no frame and finds as many objects as expected.
R151: The stored form is verified both after enabling and after disabling compression.

# Choices that KEP-6264 leaves open
A23: A KMS v2 data key in the format from before Kubernetes 1.29 is used only for reading, because writing would repeat nonces.
