"""Reads and shows one stored value."""
