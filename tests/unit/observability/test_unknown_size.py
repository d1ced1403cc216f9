"""An unknown size raises an alert, but not while an upgrade is about to measure it."""

import pytest

from tests.unit.observability.causes import protection
from tests.unit.observability.stories import firing, page

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("minutes", "alerts"), [(5, set()), (10, {"EtcdProtectionCannotAct"})])
async def test_a_size_is_unknown_after_an_upgrade(tmp_path, minutes, alerts):
    well = await page()
    unknown = await page(protection(False, "SizeUnknown"))
    assert firing(tmp_path, lambda at: unknown if 10 <= at < 10 + minutes else well, 30) == alerts
