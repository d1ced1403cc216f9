"""Lets commands reach an etcd that runs in a StatefulSet, through port forwarding.

Begin with `statefulset`, which finds the Pods. `pod` reads etcd's settings from one, `credentials` finds its
certificates and password, and `tunnels` forwards the connections. `host` and `volume` find a Pod's sizes, also
for the operator.
"""
