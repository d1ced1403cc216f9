"""An etcd v3 client for maintenance: asyncio over grpcio, one channel to one member.

It knows nothing of Kubernetes, nor of what its callers do with etcd. Import from the modules: `endpoint`
(addresses), `access` (TLS, login), `types` (what etcd answers), `client` (one member), `cluster` (all of them,
and `ask_any` for a question that any voter can answer), `ranges` (everything in a range), `metrics` (a member's
own /metrics)::

    async with MemberClient(Endpoint.parse("127.0.0.1:2379"), Access()) as member:
        status = await member.status()

Every failure is a subclass of `etcdmaint.errors.EtcdError`, chosen by gRPC's code *and* etcd's text,
since both differ between releases. A call is repeated only if etcd has refused it before it began.
"""
