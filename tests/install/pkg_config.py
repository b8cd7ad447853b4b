#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Links an installation through its pkg-config files, as other languages and build tools do.

    pkg_config.py PREFIX"""
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest

PREFIX = pathlib.Path(sys.argv.pop(1)).resolve()
PACKAGES = ("varve-log", "varve")
APPEND = """#include <varve/log.h>
int append_one(void) {
  varve_wal* log;
  return varve_wal_open("outbox", &log, NULL) || varve_wal_append(log, "x", 1, 0, NULL, NULL) ||
         varve_wal_close(log, NULL);
}
"""
MAIN = "int main(void) { return append_one(); }\n"
WITH_ANY_STORE = """#include <varve.h>
int main(void) {
  varve_store* store;
  return append_one() || varve_open("outbox", NULL, &store, NULL);
}
"""
GO = """package main

// #cgo pkg-config: PACKAGE
// #include <varve/log.h>
import "C"

func main() {
	var log *C.varve_wal
	if C.varve_wal_open(C.CString("outbox"), &log, nil) != 0 || C.varve_wal_close(log, nil) != 0 {
		panic("a call of the log failed")
	}
}
"""
RUST = """use std::ffi::c_void;
unsafe extern "C" {
    fn varve_wal_open(path: *const u8, log: *mut *mut c_void, error: *mut c_void) -> i32;
}
pub fn open() -> i32 {
    let mut log = std::ptr::null_mut();
    unsafe { varve_wal_open(b"outbox\\0".as_ptr(), &mut log, std::ptr::null_mut()) }
}
"""
CMAKE = """cmake_minimum_required(VERSION 4.4)
project(program C)
find_package(PkgConfig REQUIRED)
pkg_check_modules(VARVE REQUIRED IMPORTED_TARGET PACKAGE)
add_executable(program main.c)
target_link_libraries(program PkgConfig::VARVE)
"""


def works(*command):
    """A version manager may have the program's name without any version of it."""
    return shutil.which(command[0]) and not subprocess.run(command, capture_output=True,
                                                           check=False).returncode


class PkgConfig(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (packages,) = PREFIX.glob("lib*/**/pkgconfig")
        self.libraries = packages.parent
        search = os.pathsep.join([str(packages), os.environ.get("PKG_CONFIG_PATH", "")])
        self.environment = os.environ | {
            "PKG_CONFIG_PATH": search, "LD_LIBRARY_PATH": str(self.libraries), "CGO_ENABLED": "1",
            "CGO_LDFLAGS_ALLOW": "", "GOTOOLCHAIN": "local", "GOPROXY": "off"}

    def run_here(self, *command):
        done = subprocess.run(command, cwd=self.directory, env=self.environment, text=True,
                              capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, done)
        return done.stdout

    def write(self, name, text):
        (self.directory / name).write_text(text)

    def flags(self, *packages):
        return shlex.split(self.run_here("pkg-config", "--cflags", "--libs", *packages))

    def expect_a_log_from(self, program):
        self.run_here(self.directory / program)
        self.assertTrue((self.directory / "outbox/varve-standalone").exists())
        shutil.rmtree(self.directory / "outbox")

    def test_the_flags_are_plain(self):
        for package in PACKAGES:
            for flag in self.flags(package):
                self.assertRegex(flag, r"^(-[ILD].*|-l[\w+-]+|-pthread)$")

    def test_a_program_takes_both_packages_in_either_order(self):
        self.write("main.c", APPEND + WITH_ANY_STORE)
        for packages in PACKAGES, PACKAGES[::-1]:
            self.run_here("cc", "main.c", "-o", "program", *self.flags(packages[0]),
                          *self.flags(packages[1]))
            self.expect_a_log_from("program")

    def test_the_log_has_the_version(self):
        self.write("main.c", "#include <varve.h>\nint main(void) { return !varve_version(); }\n")
        self.run_here("cc", "main.c", "-o", "program", *self.flags("varve-log"))
        self.run_here(self.directory / "program")

    def test_a_plugin_exports_only_its_own_function(self):
        self.write("plugin.c", APPEND)
        self.write("main.c", "int append_one(void);\n" + MAIN)
        self.run_here("cc", "-shared", "-fPIC", "-Wl,--no-undefined", "plugin.c", "-o", "plugin.so",
                      *self.flags("varve-log"))
        symbols = self.run_here("nm", "-D", "--defined-only", "--format=just-symbols", "plugin.so")
        self.assertEqual(symbols.split(), ["append_one"])
        self.run_here("cc", "main.c", self.directory / "plugin.so", "-o", "program")
        self.expect_a_log_from("program")

    def test_cmake_links_each_package(self):
        self.write("main.c", APPEND + MAIN)
        for package in PACKAGES:
            self.write("CMakeLists.txt", CMAKE.replace("TARGET PACKAGE", f"TARGET {package}"))
            self.run_here("cmake", "-S", ".", "-B", package, "-G", "Ninja")
            self.run_here("cmake", "--build", package)
            self.expect_a_log_from(f"{package}/program")

    @unittest.skipUnless(works("go", "version"), "Go is not installed")
    def test_go_links_each_package(self):
        self.write("go.mod", "module outbox\ngo 1.27\n")
        # Go's cache would remember the flags of another prefix.
        for package in PACKAGES:
            self.write("main.go", GO.replace("PACKAGE", package) + f"// {self.directory}\n")
            self.run_here("go", "build", "-buildvcs=false", "-o", "program", ".")
            self.expect_a_log_from("program")

    @unittest.skipUnless(works("rustc", "--version"), "Rust is not installed")
    def test_a_rust_crate_bundles_each_package(self):
        """As the crate pkg-config does: only -L and -l, and the archive goes into the crate."""
        self.write("sys.rs", RUST)
        self.write("main.rs", "fn main() { std::process::exit(sys::open()) }\n")
        for package in PACKAGES:
            flags = [f"-lstatic={package}" if flag == f"-l{package}" else flag
                     for flag in self.flags(package) if flag[:2] in ("-L", "-l")]
            self.run_here("rustc", "--edition=2024", "--crate-type=rlib", "sys.rs", *flags)
            self.run_here("rustc", "--edition=2024", "main.rs", "--extern=sys=libsys.rlib", "-o",
                          "program", *(flag for flag in flags if flag.startswith("-L")))
            self.expect_a_log_from("program")


if __name__ == "__main__":
    unittest.main()
