"""The margins of the loop that all writes share. The fake etcd is one number: its room."""

from etcdmaint.health.room.fit import QuotaUsage
from etcdmaint.storage.room.portions import PortionWriter


class Writer(PortionWriter):
    """Items are their sizes. `story` has the bytes of each portion, and "?" for each measurement."""

    def __init__(self, room):
        super().__init__()
        self.story, self._left, self._measured = [], room, 0

    async def _measure(self):
        self.story.append("?")
        self._measured = self._left
        return QuotaUsage()

    def _room(self, size, items):
        return self._measured

    def _size_of(self, item):
        return item

    def _file_sizes(self, items):
        return (sum(items[: at + 1]) for at in range(len(items)))

    async def _send(self, portion):
        self.story.append(sum(portion))
        self._left -= sum(portion)

    async def _make_room(self, left):
        return False


async def test_half_of_the_room_is_left_to_others_unless_one_item_needs_it():
    writer = Writer(80)
    assert not await writer._write_in_portions([10] * 9)
    assert writer.story == ["?", 40, "?", 20, "?", 10, "?", 10, "?"]
