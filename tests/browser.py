"""Opens a page in headless Chromium, without a network."""

import html
import json
import os
import re
import subprocess

import pytest

from tests.controlplane import build
from tests.node import machine

FLAGS = (
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND",
    "--allow-file-access-from-files",
    *(["--no-sandbox"] if os.geteuid() == 0 else []),
)


def evaluate(page, function, width=1200):
    """Return what a JavaScript function makes of the page's document. The page itself is not changed."""
    build.check_allowed("chromium")
    if (program := machine.browser()) is None:
        (pytest.fail if machine.required() else pytest.skip)("needs chromium (NODE=1 installs it)")
    frame = page.with_name("frame.html")
    frame.write_text(
        f'<pre id="result"></pre><iframe width="{width}" height="900" src="{page.name}"></iframe><script>'
        f"onload = () => result.textContent = JSON.stringify(({function})(frames[0].document))</script>"
    )
    command = [program, *FLAGS, f"--user-data-dir={page.with_name('profile')}", "--dump-dom"]
    done = subprocess.run(
        [*command, frame.as_uri()], capture_output=True, encoding="utf-8", timeout=200
    )
    found = re.search(r'<pre id="result">(.+?)</pre>', done.stdout)
    assert found, done.stderr
    return json.loads(html.unescape(found[1]))
