"""Opens the gRPC channel to one address for `calls.Caller`, and says why if that fails.

A channel is never balanced and never shared, so that who answers is who was asked. Nothing has left this
process before the channel is READY (MemberUnreachable); after that the outcome of a broken call is unknown
(ConnectionLost).
"""

from __future__ import annotations

import asyncio
import json
import time
import weakref
from collections.abc import Hashable
from pathlib import Path
from urllib.parse import quote

import grpc
from grpc import aio

from etcdmaint.errors import EtcdError, MemberUnreachable, TLSFailed
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.reachability import UnreachableReason
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.transport.connect_failure import accepts_connections, diagnose_connect_failure

# More than etcd will hold, but a bound for a peer that is not etcd.
_LARGEST_ANSWER = 512 * 1024 * 1024
# etcd limits a part of a range by its number of keys. Behind small values, one part can have a gigabyte of
# large ones. gRPC refuses it by its header, before it takes any memory.
_LARGEST_PART = {
    "name": [{"service": "etcdserverpb.KV", "method": "Range"}],
    "maxResponseMessageBytes": 32 << 20,
}
# etcd lists all keys of a lease or none, and their names take six times their size once they are parsed.
_LARGEST_LEASE = {
    "name": [{"service": "etcdserverpb.Lease", "method": "LeaseTimeToLive"}],
    "maxResponseMessageBytes": 2 << 20,
}
_FAILED = (grpc.ChannelConnectivity.TRANSIENT_FAILURE, grpc.ChannelConnectivity.SHUTDOWN)


class MemberConnection:
    """Opens a channel when one is needed.

    Each attempt gets a new channel, because gRPC waits ever longer before it reconnects an old one. `bounded`
    limits the size of an answer with keys or with a lease.

    `_endpoint` is the address as given, and `_dialled` what the address map or a tunnel makes of it. A *tunnel*
    is a port-forward to the member's Pod. `ready` cancels `_connect` at the deadline, so `_connect` leaves what
    it has learned in `_timeout_reason` and `_tunnel_fault`, for the error. `_handshakes` can keep the channel
    of such an attempt for a later one.
    """

    def __init__(
        self, endpoint: Endpoint, access: Access, *, keepalive: float, bounded: bool = True
    ) -> None:
        self._bounds = [_LARGEST_PART, _LARGEST_LEASE] if bounded else []
        self._endpoint = endpoint
        self._tls = access.tls
        self._tunnels = access.tunnels
        self._handshakes = access.handshakes
        self._tunnel_fault: EtcdError | None = None
        self._dialled: Endpoint | Path = access.address_map.resolve(endpoint)
        # A final dot is for the resolver. etcd refuses a handshake that has it (RFC 6066, section 3).
        name = (access.tls and access.tls.server_name) or endpoint.host
        self._server_name = name.removesuffix(".")
        self._keepalive = round(keepalive * 1000)
        self._channel: aio.Channel | None = None
        # A channel that was replaced may still have a call on it, which keeps it alive until its end.
        self._channels: weakref.WeakSet[aio.Channel] = weakref.WeakSet()
        self._connecting = asyncio.Lock()
        self._timeout_reason = UnreachableReason.CONNECT_TIMEOUT
        self.closed = False

    @property
    def channel(self) -> aio.Channel | None:
        """The channel, if a call can be sent on it at once. It is another one after each attempt to connect."""
        channel = self._channel
        ready = channel is not None and channel.get_state() is grpc.ChannelConnectivity.READY
        return channel if ready else None

    async def ready(self, deadline: float, limit: float | None = None) -> aio.Channel:
        """Return a connected channel, and connect first if needed. `deadline` is in the event loop's time.

        A timeout's message names `limit`, the seconds that the deadline represents, or else those that were
        left. Raises MemberUnreachable, TLSFailed or NotEtcd: in each case nothing was sent.
        """
        if (channel := self.channel) is not None:
            return channel
        begun = asyncio.get_running_loop().time()
        try:
            async with asyncio.timeout_at(deadline), self._connecting:
                if self.channel is None:
                    await self._connect(deadline - begun)
                return self._channel
        except TimeoutError:
            hangs = self._timeout_reason is UnreachableReason.NOT_RESPONDING
            what = "it accepts a connection, but gives no answer" if hangs else "no connection"
            why: EtcdError = self._tunnel_fault or MemberUnreachable(
                f"{what} within {round(limit or max(deadline - begun, 0), 2):g} s",
                unreachable_reason=self._timeout_reason,
            )
        except EtcdError as fault:
            why = fault
        where = str(self._endpoint)
        raise type(why)(
            f"{where}: {why}",
            code="UNAVAILABLE",
            endpoint=where,
            unreachable_reason=why.unreachable_reason,
        )

    async def _connect(self, seconds: float) -> None:
        """Make one attempt to connect, and set `_channel` or raise. The caller ends it after `seconds`."""
        if self._tls is not None and not self._endpoint.secure:
            raise TLSFailed(
                "http:// is not dialled where TLS is configured",
                unreachable_reason=UnreachableReason.TLS_NOT_SERVED,
            )
        if self._tls is None and self._endpoint.secure:
            raise TLSFailed(
                "https:// needs a CA to verify it with",
                unreachable_reason=UnreachableReason.TLS_REQUIRED,
            )
        self._channel = self._tunnel_fault = None
        since = time.monotonic()
        if self._tunnels:
            self._dialled, self._server_name = await self._tunnels.route(self._endpoint)
        # An earlier attempt may have run out of time, and left its handshake to go on. Use that channel if so.
        finished = self._handshakes.take(self._dial_key) if self._handshakes else None
        channel = finished or self._open()
        self._channels.add(channel)
        self._timeout_reason = UnreachableReason.CONNECT_TIMEOUT
        probe_after: float | None = seconds / 2
        try:
            while not self.closed:
                state = channel.get_state(try_to_connect=True)
                if state is grpc.ChannelConnectivity.READY:
                    self._channel = channel
                    return
                if state in _FAILED:
                    raise await self._why_failed(since)
                try:
                    async with asyncio.timeout(probe_after):
                        await channel.wait_for_state_change(state)
                except TimeoutError:
                    # gRPC does not distinguish a host that drops packets from a process that hangs.
                    # Find that out once, when half of the time is over.
                    probe_after = None
                    if self._tunnels:
                        self._timeout_reason = UnreachableReason.NOT_RESPONDING
                        self._tunnel_fault = await self._tunnels.fault(self._endpoint, since)
                    elif await accepts_connections(self._dialled, seconds / 4):
                        self._timeout_reason = UnreachableReason.NOT_RESPONDING
            raise MemberUnreachable("this client is closed")
        finally:
            if self._channel is not channel and not self._hand_over(channel, since):
                await channel.close()

    @property
    def _dial_key(self) -> Hashable:
        """All that decides whom a channel reaches, as whom, and with which options."""
        return self._dialled, self._server_name, self._tls, self._keepalive, bool(self._bounds)

    def _hand_over(self, channel: aio.Channel, since: float) -> bool:
        """Leave the channel of an attempt that was cut short to `Access.handshakes`, if that takes it."""
        if self._handshakes is None or self.closed or channel.get_state() in _FAILED:
            return False
        if is_taken := self._handshakes.keep(self._dial_key, channel, time.monotonic() - since):
            self._channels.discard(channel)
        return is_taken

    async def _why_failed(self, since: float) -> EtcdError:
        """Return why the attempt that began at `since` has failed. A tunnel's own fault comes first.

        A tunnel to a stopped member accepts a connection and closes it, as a failed handshake does.
        """
        if self._tunnels and (fault := await self._tunnels.fault(self._endpoint, since)):
            return fault
        diagnosed = await diagnose_connect_failure(self._dialled, self._tls, self._server_name)
        return (
            await self._tunnels.fault(self._endpoint, since) if self._tunnels else None
        ) or diagnosed

    def _open(self) -> aio.Channel:
        options: list[tuple[str, int | str]] = [
            ("grpc.use_local_subchannel_pool", 1),
            ("grpc.lb_policy_name", "pick_first"),
            ("grpc.service_config_disable_resolution", 1),
            ("grpc.enable_http_proxy", 0),
            # No retries of any kind: a Defragment that is sent twice runs twice.
            ("grpc.enable_retries", 0),
            ("grpc.max_receive_message_length", _LARGEST_ANSWER),
            ("grpc.service_config", json.dumps({"methodConfig": self._bounds})),
            ("grpc.max_send_message_length", -1),
            # What the peer may send ahead of its reader: gRPC would widen it to tens of megabytes.
            ("grpc.http2.bdp_probe", 0),
            ("grpc.http2.lookahead_bytes", 1 << 20),
            # A host that vanishes under a long call is noticed by pings, sent only while a call is
            # open (etcd hangs up on more). ping_timeout_ms is the one that ends the call;
            # without max_pings_without_data = 0 they would stop after the second.
            ("grpc.keepalive_time_ms", self._keepalive),
            ("grpc.keepalive_timeout_ms", self._keepalive),
            ("grpc.http2.ping_timeout_ms", self._keepalive),
            ("grpc.keepalive_permit_without_calls", 0),
            ("grpc.http2.max_pings_without_data", 0),
            # The operator has hundreds of channels. Each keeps a buffer for the TLS record that it sends,
            # 16 KiB by default, and statistics that nothing reads.
            ("grpc.tsi.max_frame_size", 4096),
            ("grpc.enable_channelz", 0),
        ]
        if isinstance(self._dialled, Path):
            target = f"unix:{quote(bytes(self._dialled))}"
        else:
            # With a scheme, no name can be taken for another kind of address.
            target = f"dns:///{self._dialled.target}"
        if self._tls is None:
            return aio.insecure_channel(target, options=options)
        if isinstance(self._dialled, Path) or self._server_name != self._dialled.host:
            options.append(("grpc.ssl_target_name_override", self._server_name))
        credentials = grpc.ssl_channel_credentials(
            root_certificates=self._tls.ca,
            private_key=self._tls.key,
            certificate_chain=self._tls.certificate,
        )
        return aio.secure_channel(target, credentials, options=options)

    async def close(self) -> None:
        """Close every channel; calls that are still open end as ConnectionLost."""
        self.closed = True
        for channel in list(self._channels):
            await channel.close()
