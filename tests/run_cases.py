# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the cases of a unittest script concurrently, each in a process of its own.

    run_cases.py SCRIPT CASE...

A case is named without "test_". This is for scripts that mostly wait for the program's timers. As
separate ctest entries, their cases would each occupy one of ctest's jobs while the processors are
idle."""

import concurrent.futures
import subprocess
import sys
import time

# More would start enough processes at once to delay the tests that run next to them.
MAX_CONCURRENT_CASES = 5
# The cases of these scripts use a processor for less than a tenth of their time.
IDLE_SCRIPTS = ("record/history_test.py", "record/refetch_test.py")
MAX_CONCURRENT_IDLE_CASES = 12
START_INTERVAL_S = 0.3


def run_case(script: str, name: str) -> bool:
    done = subprocess.run([sys.executable, "-B", script, "-k", f"*.test_{name}"], check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace")
    print(f"{name}\n{done.stdout}\n", end="", flush=True)
    return done.returncode == 0 and "Ran 0 tests" not in done.stdout


def main(script: str, names: list[str]) -> int:
    limit = MAX_CONCURRENT_IDLE_CASES if script.endswith(IDLE_SCRIPTS) else MAX_CONCURRENT_CASES
    with concurrent.futures.ThreadPoolExecutor(limit) as pool:
        results = []
        for name in names:
            if MAX_CONCURRENT_CASES <= len(results) < limit:
                time.sleep(START_INTERVAL_S)
            results.append(pool.submit(run_case, script, name))
        failed = [name for name, passed in zip(names, results, strict=True) if not passed.result()]
    for name in failed:
        print(f"FAILED: {name}")
    print(f"{len(names)} cases, {len(failed)} failed")
    return 1 if failed or not names else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
