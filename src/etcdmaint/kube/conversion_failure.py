"""Extracts the failure of a conversion webhook from the API server's error message."""

from __future__ import annotations


def conversion_failure(error: Exception) -> str:
    """Return the webhook's failure alone, or "" for another error.

    The API server begins its answer with "corrupt object", although the stored value is intact.
    """
    _, marker, rest = str(error).partition("conversion webhook for ")
    return f"the {marker}{rest}" if marker else ""
