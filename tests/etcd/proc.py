"""The files of /proc by which `connect` measures a host, in the kernel's formats."""

ADDRESS = "192.0.2.11"
_ROUTES = f"""\
Local:
  +-- 0.0.0.0/0 3 0 5
     |-- 0.0.0.0
        /0 universe UNICAST
     +-- 127.0.0.0/8 2 0 2
        |-- 127.0.0.1
           /32 host LOCAL
     +-- 192.0.2.0/24 2 0 2
        |-- {ADDRESS}
           /32 link UNICAST
           /32 host LOCAL
        |-- 192.0.2.12
           /32 link UNICAST
        |-- 192.0.2.255
           /32 link BROADCAST
"""
_IPV6 = """\
00000000000000000000000000000001 01 80 10 80       lo
20010db8000000000000000000000011 04 40 00 82     eth0
"""
_SOCKET = "0000000000000000: 00000002 00000000 00010000 0001 01 20817 /run/{}.sock\n"


def write_proc(folder, *, total=8 << 30, available=6 << 30, docker=False):
    (folder / "net").mkdir(parents=True, exist_ok=True)
    sizes = {"MemTotal": total, "MemFree": 1 << 20, "MemAvailable": available}
    (folder / "meminfo").write_text("".join(f"{k}: {v >> 10:>12} kB\n" for k, v in sizes.items()))
    (folder / "net/fib_trie").write_text(_ROUTES)
    (folder / "net/if_inet6").write_text(_IPV6)
    (folder / "net/unix").write_text(
        _SOCKET.format("docker" if docker else "containerd/containerd")
    )
