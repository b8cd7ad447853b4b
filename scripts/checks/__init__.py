# SPDX-License-Identifier: MIT OR Apache-2.0
"""The code behind .ci/run, scripts/slow-checks, scripts/sanitized and scripts/mutants."""
