#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Uses what Varve's build makes in a root that has Debian's own C++ runtime, and no compiler.

    plain.py ROOT PACKAGES

`tests/install/platforms plain` prepares ROOT. PACKAGES is a directory with the wheel and the two
Debian packages. The root starts without Varve's dependencies, so the order of the steps matters."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "tests/docs"))
import pages  # noqa: E402

ROOT, PACKAGES = map(Path, sys.argv[1:])
WORK = "/srv/plain"
HOST_WORK = Path(f"{ROOT}{WORK}")
EVENTS = 600
INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends"
DEPLOYMENT = "Deploy a program"

# DuckDB is imported first, so that Debian's runtime is in the process before Varve's own.
QUERIES = """import duckdb, sqlite3, varve

print(len(list(varve.open("archive").log())))
try:
    varve.open("missing")
except (varve.Error, FileNotFoundError):
    print("refused")
lite = sqlite3.connect(":memory:")
lite.enable_load_extension(True)
lite.load_extension(str(varve.extension_path("sqlite")))
lite.execute("create virtual table events using varve('archive', 'log')")
print(*lite.execute("select count(*) from events").fetchone())
duck = duckdb.connect(config={"allow_unsigned_extensions": True})
duck.load_extension(str(varve.extension_path("duckdb")))
print(*duck.execute("select count(*) from varve_log('archive')").fetchone())
"""
PACKAGED_DUCKDB_EXTENSION = """import duckdb

duck = duckdb.connect(config={"allow_unsigned_extensions": True})
duck.load_extension("/usr/lib/varve/varve.duckdb_extension")
print(*duck.execute("select count(*) from varve_log('archive')").fetchone())
"""
# Three programs, each of which appends the name of its language to the log `outbox`.
PROGRAMS = {
    "app.c": """#include <varve/log.h>
int main(void) {
  varve_wal* log;
  return varve_wal_open("outbox", &log, NULL) ||
         varve_wal_append(log, "C", 1, VARVE_WAL_ANY_NUMBER, NULL, NULL) ||
         varve_wal_close(log, NULL);
}
""",
    "go/go.mod": "module app\ngo 1.27\n",
    "go/main.go": """package main

// #cgo pkg-config: varve-log
// #include <varve/log.h>
import "C"

func main() {
	var log *C.varve_wal
	if C.varve_wal_open(C.CString("outbox"), &log, nil) != 0 ||
		C.varve_wal_append(log, C.CBytes([]byte("Go")), 2, 1, nil, nil) != 0 ||
		C.varve_wal_close(log, nil) != 0 {
		panic("a call of the log failed")
	}
}
""",
    "rust/Cargo.toml": """[package]
name = "app"
edition = "2024"

[build-dependencies]
pkg-config = "0.3"
""",
    "rust/build.rs": 'fn main() {\n    pkg_config::probe_library("varve-log").unwrap();\n}\n',
    "rust/src/main.rs": """use std::ffi::{c_char, c_void};
use std::ptr::null_mut;

type Pointer = *mut c_void;
unsafe extern "C" {
    fn varve_wal_open(path: *const c_char, log: *mut Pointer, error: Pointer) -> i32;
    fn varve_wal_append(log: Pointer, data: *const u8, size: usize, expected: u64,
                        number: *mut u64, error: Pointer) -> i32;
    fn varve_wal_close(log: Pointer, error: Pointer) -> i32;
}

fn main() {
    let mut log = null_mut();
    unsafe {
        assert_eq!(varve_wal_open(c"outbox".as_ptr(), &mut log, null_mut()), 0);
        assert_eq!(varve_wal_append(log, b"Rust".as_ptr(), 4, 2, null_mut(), null_mut()), 0);
        assert_eq!(varve_wal_close(log, null_mut()), 0);
    }
}
""",
}


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def inside(script: str) -> str:
    command = [SOURCE / "tests/install/in-root", ROOT, "bash", "-ec", f"cd {WORK}\n{script}"]
    return subprocess.check_output(command, text=True)


def expect(script: str, *lines: object) -> None:
    printed = inside(script).splitlines()
    if printed != list(map(str, lines)):
        sys.exit(f"plain: {script}\nprinted {printed}, not {list(lines)}")


def check_program(varve: str) -> None:
    expect(f"{varve} verify archive | head -n 1 | cut -d ' ' -f 1", "clean")
    for engine in "sqlite", "duckdb":
        expect(f"{varve} sql archive --engine {engine} --csv 'select count(*) as n from log'",
               "n", EVENTS)
    expect(f"{varve} export archive --force -o rows.parquet; head -c 4 rows.parquet", "PAR1")


def check_wheel() -> None:
    run(sys.executable, "-m", "pip", "download", "--dest", HOST_WORK / "packages", "duckdb")
    inside("python3 -m venv venv\n"
           "venv/bin/pip install --no-compile --no-index --find-links packages varve duckdb")
    check_program("venv/bin/varve")
    (job,) = (one.text for one in pages.Page("README.md").blocks if "App(" in one.text)
    (HOST_WORK / "hello.py").write_text(job)
    expect("venv/bin/python -m varve.tasks hello >&2 &\nvenv/bin/python hello.py\nkill $!; wait $!",
           "Hello, Ada")
    (HOST_WORK / "queries.py").write_text(QUERIES)
    expect("venv/bin/python queries.py", EVENTS, "refused", EVENTS, EVENTS)
    print("the wheel verifies a store, and runs a job and queries with both extensions", flush=True)


def build_programs(scratch: Path) -> None:
    """Builds on this machine, against the files of libvarve-dev."""
    (development,) = PACKAGES.glob("libvarve-dev_*.deb")
    run("dpkg-deb", "--extract", development, scratch)
    for name, text in PROGRAMS.items():
        (scratch / name).parent.mkdir(parents=True, exist_ok=True)
        (scratch / name).write_text(text)
    *preparation, c, go, rust = pages.block("docs/guide/logs.md", DEPLOYMENT, "sh").splitlines()
    dynamic = "cc app.c -o dynamic $(pkg-config --cflags --libs varve-log)"
    script = "\n".join([*preparation, c, dynamic, "cd go", go, "cd ../rust", rust])
    (descriptions,) = scratch.glob("usr/lib*/**/pkgconfig")
    subprocess.run(["bash", "-ec", script], cwd=scratch, check=True,
                   env=os.environ | {"PKG_CONFIG_PATH": str(descriptions), "GOTOOLCHAIN": "local"})
    built = {"a.out": "c", "go/app": "go", "rust/target/release/app": "rust", "dynamic": "dynamic"}
    for path, name in built.items():
        shutil.copy(scratch / path, HOST_WORK / name)


def check_linked_programs() -> None:
    with tempfile.TemporaryDirectory() as scratch:
        build_programs(Path(scratch))
    inside(f"{INSTALL} libisal2 liblz4-1 libxxhash0")
    # If this one loaded, a newer runtime would have found its way into the root.
    expect("./dynamic 2>&1 | grep -c -m 1 'libstdc++.*version .* not found'", 1)
    inside("./c; ./go; ./rust")
    expect("for n in 0 1 2; do venv/bin/varve get outbox --number $n -o -; done", "CGoRust")
    print("programs in C, Go and Rust append to a log", flush=True)


def check_debian_packages() -> None:
    inside(f"{INSTALL} ./packages/varve_*.deb")
    check_program("/usr/bin/varve")
    inside(f"{INSTALL} ./packages/libvarve-dev_*.deb sqlite3 pkg-config\n"
           "pkg-config --print-errors --exists varve varve-log")
    expect("""sqlite3 :memory: '.load /usr/lib/varve/varve_sqlite' \\
           "create virtual table events using varve('archive', 'log')" \\
           'select count(*) from events'""", EVENTS)
    (HOST_WORK / "extension.py").write_text(PACKAGED_DUCKDB_EXTENSION)
    expect("venv/bin/python extension.py", EVENTS)
    inside("apt-get remove -y -qq varve libvarve-dev; test ! -e /usr/bin/varve")
    print("the Debian packages install, their program and extensions work, and they can be removed")


def main() -> None:
    (HOST_WORK / "packages").mkdir(parents=True)
    for package in *PACKAGES.glob("*.deb"), *PACKAGES.glob("varve-*.whl"):
        shutil.copy(package, HOST_WORK / "packages")
    run(sys.executable, "-B", SOURCE / "tests/oracle/make_jss.py", "--out", HOST_WORK / "archive",
        "--events", str(EVENTS))
    inside("apt-get update -qq")
    check_wheel()
    check_linked_programs()
    check_debian_packages()


if __name__ == "__main__":
    main()
