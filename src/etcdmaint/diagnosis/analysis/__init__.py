"""Interprets the measured facts. Begin with `space_analysis.py`: how full etcd is, and with what. Pure."""
