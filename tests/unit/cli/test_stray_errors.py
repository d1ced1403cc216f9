"""An exception that reaches no caller gives one line, without its text."""

import subprocess
import sys

from etcdmaint import __version__

SCRIPT = """
import asyncio, threading
from etcdmaint.cli import stray_errors

def fail(*_):
    raise ValueError("hunter2")

async def callbacks():
    asyncio.get_running_loop().call_soon(fail)
    await asyncio.sleep(0)

stray_errors.install()
asyncio.run(callbacks())
type("Finalized", (), {"__del__": fail})()
threading.Thread(target=fail).start()
"""


def test_a_callback_a_finalizer_and_a_thread_print_no_traceback():
    done = subprocess.run(
        [sys.executable, "-c", SCRIPT], capture_output=True, text=True, check=True
    )
    line = (
        f"etcdmaint: warning: a background task failed; this is a fault of etcdmaint {__version__} itself: "
        "ValueError at <string>:6; please report it with this line"
    )
    assert done.stderr.splitlines() == [line] * 3
