"""Which image the chart's Pods get, whether they pull it, and with which Secrets. No server is needed."""

import argparse
import json
import shutil

import pytest
import yaml

from etcdmaint import __version__
from scripts.distribution import deploy
from tests.cluster.chart import CHART, helm, pods, rendered, template

pytestmark = pytest.mark.cluster

KUBEADM = "--set=connect.profile=kubeadm"
DEFAULT = "ghcr.io/etcdmaint/etcdmaint"
CORP = "registry.corp.example"
PULLED, NEVER = "IfNotPresent", "Never"
ASK = """{{- range $row := .Files.Get "rows.json" | fromJsonArray }}
{{- $context := dict "Chart" $.Chart "Values" (mergeOverwrite (deepCopy $.Values) $row) }}
---
name: {{ include "etcdmaint.imageName" $context | quote }}
policy: {{ include "etcdmaint.pullPolicy" $context }}
{{- end }}"""

# fmt: off
OF_A_CHECKOUT = [
    # image.registry, image.repository, global.imageRegistry: None is unset.
    ((None, None, None), DEFAULT, NEVER),
    ((CORP, None, None), f"{CORP}/etcdmaint/etcdmaint", PULLED),
    ((f"{CORP}/", None, None), f"{CORP}/etcdmaint/etcdmaint", PULLED),
    *(((None, "a/etcdmaint", host), f"{host}/a/etcdmaint", PULLED)
      for host in ("localhost", "mirror:5000/b")),
    ((None, "mine/etcdmaint", None), "ghcr.io/mine/etcdmaint", PULLED),
    (("", "mine/etcdmaint", None), "mine/etcdmaint", PULLED),
    *(((None, f"{host}/etcdmaint", other), f"{host}/etcdmaint", PULLED)
      for host in (CORP, f"{CORP}:5000/a", "localhost", "mirror:5000", "[::1]:5000", "ghcr.io/mine")
      for other in (None, "other.example")),
    *(((None, path, None), f"ghcr.io/{path}", PULLED)
      for path in ("a/b.c/etcdmaint", "etcd.maint", "localhost-a/etcdmaint", "a-localhost/a", "Acme/a")),
    ((None, "platform/etcdmaint", CORP), f"{CORP}/platform/etcdmaint", PULLED),
    ((None, "platform/etcdmaint", f"{CORP}/"), f"{CORP}/platform/etcdmaint", PULLED),
    (("", "platform/etcdmaint", CORP), f"{CORP}/platform/etcdmaint", PULLED),
    ((None, "platform/etcdmaint", ""), "ghcr.io/platform/etcdmaint", PULLED),
    ((CORP, "platform/etcdmaint", "other.example"), f"{CORP}/platform/etcdmaint", PULLED),
    ((CORP, "my.team/etcdmaint", None), f"{CORP}/my.team/etcdmaint", PULLED),
    ((None, None, CORP), DEFAULT, NEVER),
    ((None, "etcdmaint/operator", CORP), "ghcr.io/etcdmaint/operator", NEVER),
    (("", None, CORP), "etcdmaint/etcdmaint", NEVER),
    ((None, DEFAULT, CORP), DEFAULT, NEVER),
    (("", DEFAULT, None), DEFAULT, NEVER),
    (("ghcr.io/etcdmaint", "etcdmaint", None), DEFAULT, NEVER),
    ((None, "etcdmaint", "ghcr.io/etcdmaint"), DEFAULT, NEVER),
    *(((None, f"{host}/etcdmaint/a", None), f"{host}/etcdmaint/a", NEVER)
      for host in ("ghcr.io:443", "GHCR.IO", "docker.io", "registry-1.docker.io", "registry.hub.docker.com")),
]
OF_A_PUBLISHED_CHART = {
    DEFAULT: [
        ((None, None, None), DEFAULT, PULLED),
        ((None, None, CORP), f"{CORP}/etcdmaint/etcdmaint", PULLED),
        (("", "platform/etcdmaint", CORP), f"{CORP}/platform/etcdmaint", PULLED),
        (("", None, CORP), "etcdmaint/etcdmaint", NEVER),
    ],
    "host.example:5000/my.team/etcdmaint": [
        ((None, None, None), "host.example:5000/my.team/etcdmaint", PULLED),
        ((None, None, CORP), f"{CORP}/my.team/etcdmaint", PULLED),
        ((None, f"{CORP}/etcdmaint", None), f"{CORP}/etcdmaint", PULLED),
        # The reused values of a checkout's chart.
        (("ghcr.io", "etcdmaint/etcdmaint", CORP), DEFAULT, NEVER),
    ],
}
# fmt: on


@pytest.mark.parametrize(
    ("published", "rows"), [("", OF_A_CHECKOUT), *OF_A_PUBLISHED_CHART.items()]
)
def test_the_image_is_the_one_that_was_meant_and_an_unheld_one_is_never_pulled(
    tmp_path, published, rows
):
    """One rendering answers for all rows, from a chart that has only the image's templates."""
    chart = tmp_path / "chart"
    (chart / "templates").mkdir(parents=True)
    shutil.copy(CHART / "templates/_image.tpl", chart / "templates")
    (chart / "templates/ask.yaml").write_text(ASK)
    about = {"apiVersion": "v2", "name": "a", "version": "1.0.0"}
    image = yaml.safe_load((CHART / "values.yaml").read_text())["image"]
    if published:
        about["annotations"] = {"etcdmaint.io/published-image": published}
        image["registry"], image["repository"] = published.split("/", 1)
    (chart / "Chart.yaml").write_text(json.dumps(about))
    (chart / "values.yaml").write_text(json.dumps({"image": image}))

    def values(registry, repository, everywhere):
        given = {"registry": registry, "repository": repository}
        found = {"image": {key: value for key, value in given.items() if value is not None}}
        return found if everywhere is None else found | {"global": {"imageRegistry": everywhere}}

    (chart / "rows.json").write_text(json.dumps([values(*given) for given, _, _ in rows]))
    answers = yaml.safe_load_all(helm("template", str(chart), folder=tmp_path).stdout)
    found = [(row[0], *each.values()) for row, each in zip(rows, answers, strict=True)]
    assert found == rows


@pytest.mark.parametrize(
    ("setting", "name", "policy"),
    [
        ("image.repository=platform/etcdmaint", f"{CORP}/platform/etcdmaint", "Always"),
        ("image.registry=null", "etcdmaint/etcdmaint", NEVER),
    ],
)
def test_every_pod_gets_that_image_and_the_secrets_of_both_lists(tmp_path, setting, name, policy):
    everywhere = {"imageRegistry": CORP, "imagePullSecrets": ["a", {"name": "b"}, "own"], "x": 1}
    flags = (
        f"--set={setting},image.pullPolicy=Always,imagePullSecrets[0].name=own",
        f"--set-json=global={json.dumps(everywhere)}",
    )
    found = [
        (container["image"], container["imagePullPolicy"], pod["imagePullSecrets"])
        for pod in pods(rendered(tmp_path, KUBEADM, *flags))
        for container in pod["containers"]
    ]
    secrets = [{"name": each} for each in ("own", "a", "b")]
    assert found == [(f"{name}:{__version__}", policy, secrets)] * 4


@pytest.mark.parametrize(
    ("value", "secrets"),
    [("{}", None), ('"a"', [{"name": "a"}]), ('[{"name": ""}]', None), ('{"on": false}', None)],
)
def test_pull_secrets_that_another_chart_takes_in_another_form_are_accepted(
    tmp_path, value, secrets
):
    flags = (f"--set-json=global.imagePullSecrets={value}", "-stemplates/deployment.yaml")
    (pod,) = pods(rendered(tmp_path, *flags))
    assert pod.get("imagePullSecrets") == secrets


@pytest.mark.parametrize("value", [".host=a", "=account/team", "=harbor", "=https://a.example"])
def test_a_global_registry_that_is_no_host_is_refused_and_named(tmp_path, value):
    setting = f"--set=image.repository=team/etcdmaint,global.imageRegistry{value}"
    done = template(tmp_path, setting, check=False)
    assert done.returncode
    assert "imageRegistry" in done.stderr


@pytest.mark.parametrize("host", ["ghcr.io", CORP])
def test_make_deploy_runs_the_image_that_it_has_pushed(tmp_path, host):
    options = argparse.Namespace(profile=None, mode=None, pull_secret=None)
    flags = deploy._settings(options, {}, {"registry": host, "repository": "a/b", "tag": "1"})
    (tmp_path / "values.yaml").write_text("global: {imageRegistry: other.example}")
    found = pods(rendered(tmp_path, *flags, f"--values={tmp_path}/values.yaml"))
    assert {pod["containers"][0]["image"] for pod in found} == {f"{host}/a/b:1"}
