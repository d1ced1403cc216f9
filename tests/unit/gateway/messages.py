"""Policies and messages for a gateway between two fake peers."""

from etcdmaint.compression.frame import encode
from etcdmaint.compression.gateway_policy import GatewayPolicy
from etcdmaint.compression.policy_file import PolicyEntry, render
from etcdmaint.etcd.proto import etcd_pb2 as pb

TEXT = b'{"kind":"ConfigMap","data":"' + b"all work and no play " * 200 + b'"}'
KEY = b"/registry/configmaps/default/a"


def policy(*compress: str, verify: tuple[str, ...] = ("configmaps",), **more: int) -> GatewayPolicy:
    file = render([PolicyEntry((each,), "Deflate") for each in verify])
    return GatewayPolicy.parse(GatewayPolicy(file, compress, **more).render())


def kv(value: bytes, key: bytes = KEY) -> pb.KeyValue:
    return pb.KeyValue(key=key, value=value, mod_revision=5, version=1, create_revision=5, lease=3)


def ranged(*values: bytes) -> bytes:
    header = pb.ResponseHeader(cluster_id=1, member_id=2, revision=9, raft_term=3)
    return pb.RangeResponse(
        header=header, kvs=map(kv, values), count=7, more=True
    ).SerializeToString()


PUT = pb.TxnRequest(
    compare=[pb.Compare(key=KEY, target=2, mod_revision=3)],
    success=[pb.RequestOp(request_put=pb.PutRequest(key=KEY, value=TEXT, lease=9))],
    failure=[pb.RequestOp(request_range=pb.RangeRequest(key=KEY))],
)


def unwritten(revision: int, *, policy_holds: bool = True) -> bytes:
    """What etcd answers where a comparison failed: the client's own, or that of the policy."""
    header = pb.ResponseHeader(cluster_id=1, member_id=2, revision=revision, raft_term=3)
    read = pb.ResponseOp(response_range=pb.RangeResponse(kvs=[kv(encode(TEXT))]))
    inner = pb.TxnResponse(succeeded=policy_holds, responses=[read][: int(policy_holds)])
    answer = pb.TxnResponse(header=header, responses=[pb.ResponseOp(response_txn=inner)])
    return answer.SerializeToString()


def txn(**operation):
    return pb.TxnRequest(success=[pb.RequestOp(**operation)])
