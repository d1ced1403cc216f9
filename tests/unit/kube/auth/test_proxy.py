"""The proxy variables, by the rules of golang.org/x/net/http/httpproxy. Nothing is dialled."""

import os

import pytest

from etcdmaint.errors import InvalidInput
from etcdmaint.kube.auth.proxy import proxy_for


@pytest.fixture(autouse=True)
def environment(monkeypatch):
    for name in [each for each in os.environ if each.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("https_proxy", "proxy.example:3128")


@pytest.mark.parametrize(
    ("no_proxy", "direct", "proxied"),
    [
        ("", "localhost 127.0.0.2 [::1]:6443", "a.example 192.0.2.1"),
        ("*", "a.example 192.0.2.1", ""),
        ("x, A.example", "a.example b.a.example:6443", "ba.example"),
        (".a.example,*.b.example", "x.a.example x.b.example", "a.example b.example"),
        ("a.example:443", "a.example", "a.example:6443"),
        ("192.0.2.1/25,2001:db8::/64", "192.0.2.9 [2001:db8::5]", "192.0.2.200 a.example"),
        ("[2001:db8::1]:6443,.2.1", "[2001:db8::1]:6443", "[2001:db8::1] 192.0.2.1"),
    ],
)
def test_no_proxy(monkeypatch, no_proxy, direct, proxied):
    monkeypatch.setenv("NO_PROXY", no_proxy)
    hosts = [*direct.split(), *proxied.split()]
    assert [
        host for host in hosts if proxy_for(f"https://{host}", configured=None)
    ] == proxied.split()


def test_the_kubeconfig_wins_and_then_upper_case(monkeypatch):
    assert proxy_for("https://a.example", configured=None).geturl() == "http://proxy.example:3128"
    assert proxy_for("http://a.example", configured=None) is None
    monkeypatch.setenv("HTTPS_PROXY", "socks4://proxy.example")
    with pytest.raises(InvalidInput, match="HTTPS_PROXY"):
        proxy_for("https://a.example", configured=None)
    assert proxy_for("https://localhost", "socks5://own.example").hostname == "own.example"
