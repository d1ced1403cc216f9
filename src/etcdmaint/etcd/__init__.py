"""An etcd v3 client for maintenance: asyncio over grpcio, one channel to one member.

It knows nothing of Kubernetes, nor of what its callers do with etcd. Begin with `client.py` (one member) and
`cluster.py` (all of them, and `ask_any_voter` for a question that any voter can answer).
Import from the modules.
Others are `endpoint.py` (addresses), `transport/access.py` (TLS, login), `types.py` (what etcd answers),
`ranges.py` (everything in a range) and `metrics.py` (a member's own /metrics)::

    async with MemberClient(Endpoint.parse("127.0.0.1:2379"), Access()) as member:
        status = await member.status()

Every failure is a subclass of `etcdmaint.errors.EtcdError`, chosen by gRPC's code *and* etcd's text,
since both differ between releases. A call is repeated only if etcd has refused it before it began.

`target.py` says how to reach one cluster. `snapshot/` reads etcd's files without a server, and `local/`
measures a member on this host. `command_connection.py` is what the work of a command gets from `cli`.
"""
