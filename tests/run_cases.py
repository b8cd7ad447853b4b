# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the cases of a unittest script concurrently, each in a process of its own.

    run_cases.py SCRIPT CASE...

A case is named without "test_". This is for scripts that mostly wait for the program's timers. As
separate ctest entries, their cases would each occupy one of ctest's jobs while the processors are
idle."""

import concurrent.futures
import subprocess
import sys

# More would start enough processes at once to delay the tests that run next to them.
MAX_CONCURRENT_CASES = 5


def run_case(script: str, name: str) -> bool:
    done = subprocess.run([sys.executable, "-B", script, "-k", f"*.test_{name}"], check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace")
    print(f"{name}\n{done.stdout}\n", end="", flush=True)
    return done.returncode == 0 and "Ran 0 tests" not in done.stdout


def main(script: str, names: list[str]) -> int:
    with concurrent.futures.ThreadPoolExecutor(MAX_CONCURRENT_CASES) as pool:
        results = pool.map(lambda name: run_case(script, name), names)
        failed = [name for name, passed in zip(names, results, strict=True) if not passed]
    for name in failed:
        print(f"FAILED: {name}")
    print(f"{len(names)} cases, {len(failed)} failed")
    return 1 if failed or not names else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
