# SPDX-License-Identifier: MIT OR Apache-2.0
"""The `varve` command of a pip installation: replaces this process with the program."""

import os
import sys


def main() -> None:
    program = os.path.join(os.path.dirname(__file__), "bin", "varve")
    os.execv(program, ["varve", *sys.argv[1:]])


if __name__ == "__main__":
    main()
