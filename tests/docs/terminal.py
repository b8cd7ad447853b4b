# SPDX-License-Identifier: MIT OR Apache-2.0
"""A bash on a pseudo-terminal, and the text that a reader sees there.

1. The terminal is the shell's controlling terminal, and its stdin, stdout and stderr. Job control
   is on. Commands arrive through a pipe, so the terminal shows neither a prompt nor their echo.
2. After a command, the shell prints the exit code as an escape sequence. It marks the end of the
   command's output.
3. An answer is typed when its question appears. Once no answer is left, an end-of-file character
   waits in the terminal's input. A command that takes it has asked for input that the caller did
   not expect, so it fails at once instead of at the timeout."""
import contextlib
import os
import re
import select
import shlex
import signal
import subprocess
import termios
import threading
import time

ROWS, COLUMNS = 50, 100
TERM = "xterm-256color"
USER_PREFERENCES = re.compile(r"COLUMNS|LINES|NO_COLOR|\w*PAGER")
QUESTION = re.compile(r"(?:.*\[y/N\]|Type yes to accept this:) ?(?P<answer>.*)")
END_OF_FILE = "\x04"
END_OF_COMMAND = re.compile(rb"\x1b\]133;D;(\d+)\x07")
COLOUR = re.compile(r"\x1b\[[\d;]*m")
ERASE_TO_END = "\x1b[K"
POLL_S = 0.05


class Failure(Exception):
    pass


def rendered(data):
    """The text that these bytes leave on a screen, without colours or wrapping.

    Other escape sequences stay in the text, so that no page matches them by accident."""
    lines = []
    for written in COLOUR.sub("", data.decode("utf-8", "replace")).split("\n"):
        line, column = "", 0
        for part in re.split(f"(\r|{re.escape(ERASE_TO_END)})", written):
            if part == "\r":
                column = 0
            elif part == ERASE_TO_END:
                line = line[:column]
            else:
                line = line[:column] + part + line[column + len(part):]
                column += len(part)
        lines.append(line)
    return "\n".join(lines)


def answers_in(lines):
    """What the reader types at the questions in these lines of a page."""
    return [found["answer"] for found in map(QUESTION.fullmatch, lines) if found]


class Terminal:
    """A pseudo-terminal. A thread collects its output, so that no program blocks on it."""

    def __init__(self):
        self.master, self.device = os.openpty()
        self.path = os.ttyname(self.device)
        termios.tcsetwinsize(self.device, (ROWS, COLUMNS))
        self.output = bytearray()  # guarded by `changed`
        self.changed = threading.Condition()
        self.reader = threading.Thread(target=self._collect, daemon=True)
        self.reader.start()

    def close(self):
        """The programs that use the terminal must have ended."""
        os.close(self.device)
        self.reader.join()
        os.close(self.master)

    def text(self):
        with self.changed:
            return rendered(END_OF_COMMAND.sub(b"", self.output))

    def clear(self):
        termios.tcflush(self.device, termios.TCIFLUSH)
        with self.changed:
            self.output.clear()

    def type(self, text):
        os.write(self.master, text.encode())

    def has_unread_input(self):
        return bool(select.select([self.device], [], [], 0)[0])

    def wait_for_exit_code(self, timeout_s):
        """None if the command is still running."""
        with self.changed:
            end = self.changed.wait_for(lambda: END_OF_COMMAND.search(self.output), timeout_s)
            return int(end[1]) if end else None

    def _collect(self):
        with contextlib.suppress(OSError):  # Linux reports the last close of the device as EIO
            while data := os.read(self.master, 1 << 16):
                with self.changed:
                    self.output += data
                    self.changed.notify_all()


class Session:
    """The shell and its terminal. After a Failure, only `close` may be called."""

    def __init__(self, directory, environment):
        self.terminal = Terminal()
        self.is_busy = False
        variables = {name: value for name, value in environment.items()
                     if not USER_PREFERENCES.fullmatch(name)}
        script, self.commands = os.pipe()
        device = self.terminal.device
        self.process = subprocess.Popen(
            ["setsid", "--ctty", "bash", "--norc", "-m", f"/dev/fd/{script}"], cwd=directory,
            env=variables | {"TERM": TERM}, stdin=device, stdout=device, stderr=device,
            pass_fds=[script])
        os.close(script)
        self._send(f"exec {script}<&-")

    def close(self):
        """Ends the shell, with whatever its commands left running."""
        if not self.is_busy:
            with contextlib.suppress(Failure):
                self.run("kill $(jobs -p); wait", 15)
        # Each job has a process group of its own, so only the session identifies them all.
        while members := self._members():
            for pid in members:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            time.sleep(0.002)
        self.process.wait()
        os.close(self.commands)
        self.terminal.close()

    def run(self, command, timeout_s, answers=()):
        """Returns the exit code, and the text that the command has left on the terminal."""
        answers, answered_lines = list(answers), set()
        deadline = time.monotonic() + timeout_s
        self.terminal.clear()
        if not answers:
            self.terminal.type(END_OF_FILE)
        self.is_busy = True
        self._send(f"eval {shlex.quote(command)}; printf '\\e]133;D;%d\\a' $? >/dev/tty")
        while True:
            code = self.terminal.wait_for_exit_code(POLL_S)
            if not answers and not self.terminal.has_unread_input():
                self._fail("the command waits for input that the page does not show")
            if code is not None:
                self.is_busy = False
                return code, self.terminal.text()
            if process_state(self.process.pid) is None:
                self._fail("the command ended the shell")
            if time.monotonic() > deadline:
                self._fail(f"no result after {timeout_s} s")
            if answers:
                *earlier, line = self.terminal.text().split("\n")
                if QUESTION.fullmatch(line) and len(earlier) not in answered_lines:
                    answered_lines.add(len(earlier))
                    answer = answers.pop(0)
                    self.terminal.type(answer + "\n" + ("" if answers else END_OF_FILE))

    def _fail(self, reason):
        raise Failure("\n".join([reason, *self.terminal.text().splitlines()[-20:]]))

    def _send(self, line):
        try:
            os.write(self.commands, f"{line}\n".encode())
        except BrokenPipeError as error:
            raise Failure("the shell has ended") from error

    def _members(self):
        """The living processes of the session. Its id stays reserved until the shell is reaped."""
        members = []
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(ProcessLookupError):
                if os.getsid(pid) == self.process.pid and process_state(pid):
                    members.append(pid)
        return members


def process_state(pid):
    """The letter that `ps` shows, such as T for a stopped process. None if it has ended."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:
            state = file.read().rpartition(b")")[2].split()[0].decode()
    except (FileNotFoundError, ProcessLookupError):
        return None
    return None if state in "ZX" else state
