# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the services of a Compose file with podman, where there is no Docker engine.

Docker's own Compose reads the file. This module stands in for the rest of `docker compose`: it
builds, orders, starts, checks and stops the services as the file says. All share the caller's
network, on which each service's name is loopback."""

import json
import os
import subprocess
import time

PATIENCE_S = 120
# A key that is not listed would be ignored, so the example could pass without it.
KNOWN_KEYS = {"build", "command", "depends_on", "entrypoint", "environment", "healthcheck", "image",
              "init", "logging", "networks", "ports", "restart", "stop_grace_period", "stop_signal",
              "volumes"}


def wait_until(condition, what):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain: {what}"
        time.sleep(0.2)


def seconds(duration):
    """Compose writes a duration such as 10m0s."""
    minutes, _, rest = duration.rpartition("m")
    return 60 * int(minutes or 0) + int(rest.removesuffix("s"))


class Podman:
    """With its own storage, and with options that also work inside a container or a sandbox."""

    def __init__(self, directory):
        self.command = ["podman", "--root", directory / "storage", "--runroot", directory / "run",
                        "--storage-driver", "vfs", "--cgroup-manager", "cgroupfs",
                        "--events-backend", "file", "--runtime", "runc"]

    def attempt(self, *words):
        return subprocess.run([*self.command, *map(str, words)], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)

    def __call__(self, *words):
        done = self.attempt(*words)
        assert done.returncode == 0, f"podman {words}: {done.stdout[-4000:]}"
        return done.stdout.strip()

    def build(self, *words):
        self("build", "--isolation", "chroot", "--pull=never", "--network", "host", *words)

    def run(self, *words):
        return self("run", "--pull=never", "--network", "host", "--ulimit", "nofile=1024:1024",
                    "--ulimit", "nproc=1024:1024", *words)


class Project:
    """`images` has the stand-in for each image that the file names, and `bases` for each that
    Varve's Dockerfile names in an argument."""

    def __init__(self, podman, reader, directory, bases, images):
        self.podman, self.reader, self.directory = podman, reader, directory
        self.bases, self.images = bases, images
        self.name = directory.name
        self.services = {}

    def read(self, file="compose.yaml", **variables):
        text = subprocess.check_output([self.reader, "--file", file, "config", "--format", "json"],
                                       text=True, cwd=self.directory, env=os.environ | variables)
        self.services = json.loads(text.replace("$$", "$"))["services"]
        for name, service in self.services.items():
            assert service.keys() <= KNOWN_KEYS, name

    def ordered(self):
        return sorted(self.services, key=lambda name: "depends_on" in self.services[name])

    def image(self, name, version):
        service = self.services[name]
        if "build" in service:
            return f"localhost/{self.name}-{name}:{version}"
        return self.images[service["image"]]

    def build(self, version):
        for name in self.ordered():
            if build := self.services[name].get("build"):
                arguments = build.get("args", {}) | self.bases
                words = [f"--build-arg={key}={value}" for key, value in arguments.items()]
                for alias, source in build.get("additional_contexts", {}).items():
                    image = self.image(source.removeprefix("service:"), version)
                    words.append(f"--build-context={alias}=container-image://{image}")
                self.podman.build(*words, "--tag", self.image(name, version), build["context"])

    def container(self, name):
        return f"{self.name}-{name}"

    def exec(self, name, *words):
        return self.podman("exec", self.container(name), *words)

    def is_healthy(self, name):
        kind, *test = self.services[name]["healthcheck"]["test"]
        words = ["sh", "-c", *test] if kind == "CMD-SHELL" else test
        return self.podman.attempt("exec", self.container(name), *words).returncode == 0

    def start(self, name, version):
        service = self.services[name]
        for needed in service.get("depends_on", {}):
            wait_until(lambda needed=needed: self.is_healthy(needed), f"{needed} is healthy")
        words = ["--init"] if service.get("init") else []
        words += [f"--stop-signal={service['stop_signal']}"] if "stop_signal" in service else []
        words += [f"--add-host={other}:127.0.0.1" for other in self.services]
        words += [f"--env={key}={value}" for key, value in service.get("environment", {}).items()]
        for volume in service["volumes"]:
            source = volume["source"]
            source = source if volume["type"] == "bind" else f"{self.name}-{source}"
            mode = "ro" if volume.get("read_only") else "rw"
            words.append(f"--volume={source}:{volume['target']}:{mode}")
        self.podman.run("--detach", "--name", self.container(name), *words,
                        self.image(name, version), *service.get("command") or [])

    def run_to_end(self, name, version):
        """Runs a service that is expected to end. Returns its exit code and its output."""
        self.start(name, version)
        container = self.container(name)
        state = ("inspect", "--format", "{{.State.Running}}", container)
        wait_until(lambda: self.podman(*state) == "false", f"{name} has ended")
        result = int(self.podman("wait", container)), self.podman("logs", container)
        self.podman("rm", container)
        return result

    def stop(self, name):
        """The service must end within its grace period, without being killed."""
        grace = seconds(self.services[name].get("stop_grace_period", "10s"))
        self.podman("stop", "--time", grace, self.container(name))
        code = self.podman("inspect", "--format", "{{.State.ExitCode}}", self.container(name))
        assert code in ("0", "143"), f"{name} ended with {code}"
        self.podman("rm", self.container(name))

    def up(self, version, only=None):
        """Replaces the running services one after the other, and waits until they are healthy."""
        for name in only or self.ordered():
            if self.podman.attempt("container", "exists", self.container(name)).returncode == 0:
                self.stop(name)
            self.start(name, version)
        for name in only or self.services:
            wait_until(lambda name=name: self.is_healthy(name), f"{name} is healthy")

    def down(self):
        for name in reversed(self.ordered()):
            self.stop(name)

    def logs(self):
        return "\n".join(f"--- {name}\n{self.podman.attempt('logs', self.container(name)).stdout}"
                         for name in self.services)
