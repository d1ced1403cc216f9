"""Checks that what each release offered and stored keeps working."""
