"""Builds and starts real servers. They listen on this machine, where a proxy cannot reach them."""

import os
import urllib.request

if _proxies := urllib.request.getproxies_environment():
    _exempt = _proxies.get("no", "")
    if _exempt != "*":
        os.environ["no_proxy"] = f"{_exempt},127.0.0.1,localhost,::1".lstrip(",")
