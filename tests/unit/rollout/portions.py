"""Runs `BatchedRewrite` on a model of etcd, for values whose sizes are upper bounds."""

from etcdmaint.rollout.rewrite.batches import BatchedRewrite, RoomMaker
from etcdmaint.rollout.rewrite.worklist import Worklist


async def migrate_in_portions(values, writer, *, history=0):
    """`writer` has the coroutines `usage`, `write`, `compact` and `defragment`."""
    work = Worklist()
    work.add(values)
    work.has_exact_sizes = False
    maker = RoomMaker(writer.compact, writer.defragment)
    await BatchedRewrite(work, writer.usage, writer.write, maker, history).run()
