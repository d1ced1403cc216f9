"""Asks before a rewrite in etcd, after it has named the batches."""

from __future__ import annotations

import sys
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from etcdmaint.cli import console
from etcdmaint.cli.compression._defragment import defragment_members
from etcdmaint.cli.compression.rewriting import Rewritten, find_values, rewrite_all
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.scanning import Scope, reading_cluster
from etcdmaint.errors import EtcdmaintError

if TYPE_CHECKING:
    from etcdmaint.health.room import QuotaUsage
    from etcdmaint.rollout.rewrite import RewritePass


@dataclass
class ProposedRewrite:
    """A call of `rewrite_all`. With `defragments`, the operator defragments the members where that helps."""

    connection: ConnectionOptions
    scope: Scope
    form: str
    history: float
    defragments: bool = False
    encrypted: bool = False
    _found: RewritePass | None = None

    async def confirm(self, question: str, otherwise: str = "nothing was changed") -> bool:
        """Ask the question, and then for the defragmentations. Nothing is written."""
        from etcdmaint.cli.compression._batching import print_forecast

        usage = await self._look()
        if self._found is None or usage is None or self._found.work.fits_at_once(usage):
            self.defragments = False
            return console.confirm(question, otherwise)
        # The answers of a script are meant for the other questions.
        self.defragments &= bool(sys.stdin and sys.stdin.isatty())
        tell = partial(print_forecast, self._found.work, usage, self.scope, self.history)
        tell(defragments=self.defragments)
        if not console.confirm(question, otherwise):
            return False
        if self.defragments and not console.confirm(
            "A defragmentation blocks each member in turn. Defragment between the batches, where that helps?",
            "going on while anything fits",
        ):
            self.defragments = False
            tell(defragments=False)
        return True

    async def run(self) -> Rewritten:
        """Rewrite the values. Raises as `rewrite_all`."""
        return await rewrite_all(
            self.connection,
            self.scope,
            self.form,
            encrypted=self.encrypted,
            history=self.history,
            defragment=partial(defragment_members, self.connection) if self.defragments else None,
            found=self._found,
        )

    async def _look(self) -> QuotaUsage | None:
        """Find the values, and measure etcd. The rewrite itself waits for what fails here, or reports it."""
        from etcdmaint.cli.compression._batching import measure_for_forecast

        try:
            async with reading_cluster(self.connection, self.scope, serializable=False) as etcd:
                found = await find_values(self.scope, etcd, self.form, encrypted=self.encrypted)
                # A scan from before the question does not prove that nothing is left.
                if found.work.values:
                    usage = await measure_for_forecast(
                        self.connection, self.scope, etcd, found.work
                    )
                    self._found = found
                    return usage
        except EtcdmaintError as error:
            console.print_note(f"it is not known whether all values fit at once: {error}")
        return None
