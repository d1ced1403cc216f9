"""The package kube.api_servers."""
