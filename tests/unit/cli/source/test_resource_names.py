"""Resources by the names that kubectl takes."""

import pytest

from etcdmaint.cli.source.resource_names import resource_named
from etcdmaint.errors import InvalidInput


@pytest.mark.parametrize(
    ("texts", "found"),
    [
        ("pods pod po Pod", ("", "pods")),
        ("services svc service", ("", "services")),
        ("nodes no", ("", "nodes")),
        ("deployments.apps deployments deployment.apps deploy", ("apps", "deployments")),
        ("ingresses ingress ing ingresses.extensions", ("networking.k8s.io", "ingresses")),
        ("networkpolicy netpol", ("networking.k8s.io", "networkpolicies")),
        ("events ev events.events.k8s.io", ("", "events")),
        ("widgets.example.com", ("example.com", "widgets")),
    ],
)
def test_a_resource_has_the_names_that_kubectl_knows(texts: str, found: tuple[str, str]) -> None:
    for text in texts.split():
        assert resource_named(text) == found


@pytest.mark.parametrize("text", ["", "nonsense", "pods.apps", "widgets.example", "."])
def test_what_is_no_resource_is_refused(text: str) -> None:
    with pytest.raises(InvalidInput, match="is no resource of Kubernetes"):
        resource_named(text)
