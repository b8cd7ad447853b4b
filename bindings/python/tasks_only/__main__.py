# SPDX-License-Identifier: MIT OR Apache-2.0
"""Says that this wheel lacks the program."""
import sys

from . import _needs_full_wheel

if __name__ == "__main__":
    sys.exit(f"varve: {_needs_full_wheel('the command')}")
