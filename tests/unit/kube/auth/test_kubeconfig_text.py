"""The forms of a kubeconfig that `kubectl config view --minify` accepts, and those that cannot work."""

import json

import pytest
import yaml

from etcdmaint.errors import InvalidInput
from etcdmaint.kube.auth.kubeconfig import read_context

BY_HAND = """
current-context: 2024-05-01
contexts: [{name: 2024-05-01, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://api.invalid"}}]
users:
- name: u
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1beta1
      command:\tlogin\t
      args: [2024-05-01, =]
      interactiveMode: ""
"""


def test_tabs_dates_and_an_empty_mode_are_read(tmp_path):
    (file := tmp_path / "config").write_text(BY_HAND)
    plugin = read_context([file]).user.plugin
    assert (plugin.command, plugin.args) == ("login", ("2024-05-01", "="))


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_json_may_be_indented_with_tabs(tmp_path, encoding):
    document = yaml.load(BY_HAND.expandtabs(), yaml.BaseLoader)
    (file := tmp_path / "config").write_text(json.dumps(document, indent="\t"), encoding)
    assert read_context([file]).user.plugin.command == "login"


def test_a_separator_may_end_the_file(tmp_path):
    (file := tmp_path / "config").write_text(f"---{BY_HAND}---\n")
    assert read_context([file]).user.plugin.command == "login"


def test_a_syntax_error_has_its_line(tmp_path):
    (file := tmp_path / "config").write_text(BY_HAND.replace("  user:", "\tuser:"))
    with pytest.raises(InvalidInput, match=r"it is no YAML at line 7$"):
        read_context([file])


@pytest.mark.parametrize("name", [".invalid", "api..invalid", "a" * 64, r"a\0b"])
@pytest.mark.parametrize(
    ("fields", "fault"),
    [
        ('"https://{}"', "server: must be a URL"),
        ('"https://api.invalid", tls-server-name: "{}"', "tls-server-name is not the name"),
    ],
)
def test_a_name_that_no_host_can_have_is_refused(tmp_path, name, fields, fault):
    text = BY_HAND.replace('"https://api.invalid"', fields.format(name))
    (file := tmp_path / "config").write_text(text)
    with pytest.raises(InvalidInput, match=fault):
        read_context([file])
