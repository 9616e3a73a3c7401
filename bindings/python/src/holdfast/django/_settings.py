# SPDX-License-Identifier: MIT
"""Reads the project's settings for Holdfast."""

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

import holdfast

from .._guards.schema import silence_s


def configure_store() -> None:
    arguments = getattr(settings, "HOLDFAST_DEFAULT_STORE", None)
    if arguments is None:
        return
    try:
        holdfast.configure(**arguments)
    except (TypeError, ValueError) as error:
        text = 'HOLDFAST_DEFAULT_STORE takes the arguments of holdfast.configure(), such as {"url": "redis://cache"}'
        raise ImproperlyConfigured(f"{text}: {error}") from error


def take_over() -> int | None:
    silence = getattr(settings, "HOLDFAST_TAKE_OVER", None)
    try:
        return None if silence is None else silence_s(silence)
    except (TypeError, ValueError) as error:
        raise ImproperlyConfigured(f"HOLDFAST_TAKE_OVER is wrong: {error}") from error
