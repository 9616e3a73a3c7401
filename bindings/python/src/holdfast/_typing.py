# SPDX-License-Identifier: MIT
"""The forms of typing that Python 3.9 and 3.10 lack. typing.get_type_hints() needs them at run time."""

import sys
from typing import TYPE_CHECKING, Generic, TypeVar

__all__ = ["ParamSpec", "Self", "Unpack"]

if sys.version_info >= (3, 11):
    from typing import ParamSpec, Self, Unpack
elif TYPE_CHECKING:
    from typing_extensions import ParamSpec, Self, Unpack
else:
    ParamSpec = TypeVar
    Self = TypeVar("Self")

    class Unpack(Generic[TypeVar("Options")]):
        pass
