"""Strategies for whatever may lie in the API under our names."""

from hypothesis import strategies as st

SCALARS = (
    st.none()
    | st.booleans()
    | st.integers()
    | st.floats()
    | st.text()
    | st.sampled_from(["200Mi", "80%", "5m", "etcd", "Running", "0", "\ud800", 10**400, -(2**63)])
)
WORDS = st.sampled_from(
    sorted(
        {
            *("metadata", "spec", "status", "name", "namespace", "uid", "creationTimestamp"),
            *("clusterRef", "kind", "rule", "all", "freeSpaceAbove", "quotaUsageAbove"),
            *("minReclaim", "ttlSecondsAfterFinished", "leaderTransfer", "dryRun", "endpoints"),
            *("tls", "caSecretRef", "key", "auth", "compaction", "interval", "volumeSize"),
            *("phase", "members", "memberID", "outcome", "conditions", "annotations", "startedAt"),
        }
    )
)
ANYTHING = st.recursive(
    SCALARS,
    lambda inner: (
        st.lists(inner, max_size=4) | st.dictionaries(WORDS | st.text(), inner, max_size=6)
    ),
    max_leaves=20,
)
