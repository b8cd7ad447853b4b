# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the package takes from the native module, once a program needs more than `varve.tasks`."""
from ._varve import Error, version

__all__ = ["Error", "__version__"]
__version__ = version()

for _name, _default in {"code": "io", "exit_code": 70, "path": "", "offset": 0, "length": 0,
                        "unit": "", "reason": "", "expected": "", "actual": "", "errno": 0}.items():
    setattr(Error, _name, _default)
