# SPDX-License-Identifier: MIT OR Apache-2.0
"""Says that this wheel lacks the data source for Spark."""
from . import _needs_full_wheel

raise _needs_full_wheel("varve.spark")
