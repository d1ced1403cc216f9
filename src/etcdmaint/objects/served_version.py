"""Converts the two kinds that are stored in a version which no API server has served since 1.22.

kube-apiserver still stores CustomResourceDefinitions and APIServices as v1beta1. Source: conversion.go in
k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1.
"""

from __future__ import annotations

from etcdmaint.objects.paths import Document, part, take


def convert(document: Document) -> None:
    """Change an object to the version that API servers accept."""
    match document.get("apiVersion"):
        case "apiregistration.k8s.io/v1beta1":
            document["apiVersion"] = "apiregistration.k8s.io/v1"
        case "apiextensions.k8s.io/v1beta1":
            document["apiVersion"] = "apiextensions.k8s.io/v1"
            _definition(part(document, "spec"))


def _definition(spec: Document) -> None:
    # v1beta1 stores once what all versions have in common.
    shared = take(spec, "subresources", "additionalPrinterColumns", "selectableFields")
    if "validation" in spec:
        shared["schema"] = spec.pop("validation")
    only = {"name": spec.pop("version", ""), "served": True, "storage": True}
    spec["versions"] = [version | shared for version in spec.get("versions") or [only]]
    for version in spec["versions"]:
        for column in version.get("additionalPrinterColumns", ()):
            if "JSONPath" in column:
                column["jsonPath"] = column.pop("JSONPath")
    conversion = part(spec, "conversion")
    webhook = take(conversion, "conversionReviewVersions")
    if "webhookClientConfig" in conversion:
        webhook["clientConfig"] = conversion.pop("webhookClientConfig")
    if webhook:
        conversion["webhook"] = webhook
    if not spec.get("preserveUnknownFields"):
        take(spec, "preserveUnknownFields")
