# SPDX-License-Identifier: MIT OR Apache-2.0
"""The prompt of `varve sql`, as a person uses it on a terminal."""

import ctypes.util
import os
import pty
import re
import select
import signal
import termios
import time
import unittest

from query_support import ENGINES, VARVE, archive, commit, scratch

PATH = archive([commit(0, 0, text="Élection"), commit(0, 1, text="b")])
UP, CTRL_C, CTRL_D = "\x1b[A", "\x03", "\x04"
ENDLESS = {
    "sqlite": "with recursive n(i) as (select 1 union all select i + 1 from n) "
    "select count(*) from n;",
    "duckdb": "select sum(hash(range)) from range(10000000000000);",
}


class Terminal:
    def __init__(self, case, *words, history=""):
        self.pid, self.screen = pty.fork()
        if self.pid == 0:
            settings = {"TERM": "xterm", "LC_ALL": "C", "VARVE_SQL_HISTORY": str(history)}
            command = [VARVE, "sql", "--csv", "--progress=never", PATH, *words]
            os.execve(VARVE, command, os.environ | settings)
        termios.tcsetwinsize(self.screen, (24, 200))
        case.addCleanup(self.close)
        self.unread = ""
        self.until("sql> ")

    def close(self):
        if self.pid:
            os.kill(self.pid, signal.SIGKILL)
            os.waitpid(self.pid, 0)
        os.close(self.screen)

    def read(self, seconds):
        if select.select([self.screen], [], [], seconds)[0]:
            self.unread += os.read(self.screen, 65536).decode(errors="replace").replace("\r", "")

    def until(self, pattern):
        deadline = time.monotonic() + 120
        while not (found := re.search(pattern, self.unread)):
            assert time.monotonic() < deadline, f"no {pattern!r} in {self.unread!r}"
            self.read(0.1)
        shown, self.unread = self.unread[: found.end()], self.unread[found.end() :]
        return shown

    def type(self, keys):
        # A key that arrives while a statement runs is not the editor's.
        while termios.tcgetattr(self.screen)[3] & termios.ICANON:
            self.read(0.01)
        os.write(self.screen, keys.encode())

    def ask(self, keys):
        self.type(keys)
        return self.until(r"\n(sql|\.\.\.)> ")

    def await_state(self, wanted):
        """Waits until the program sleeps ("S"), or has worked for half a second ("R")."""
        first = None
        while True:
            with open(f"/proc/{self.pid}/stat", encoding="ascii") as file:
                fields = file.read().split()
            first = int(fields[13]) if first is None else first
            if fields[2] == "S" if wanted == "S" else int(fields[13]) > first + 50:
                return
            self.read(0.01)

    def exit_code(self):
        pid, self.pid = self.pid, 0
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


@unittest.skipUnless(ctypes.util.find_library("edit"), "libedit is absent")
class Prompt(unittest.TestCase):
    def test_a_pause_prints_nothing_and_up_repeats(self):
        terminal = Terminal(self)
        terminal.type("select count(*) as n from posts")
        terminal.until("posts")
        time.sleep(2.2)
        terminal.read(0)
        self.assertEqual(terminal.unread, "")
        self.assertIn("\nn\n1\n", terminal.ask(" where text = 'Élection';\n"))
        self.assertIn("\nn\n2\n", terminal.ask(UP + "\x7f or true;\n"))
        terminal.type(CTRL_D)
        self.assertEqual(terminal.exit_code(), 0)

    def test_a_line_can_have_several_statements_and_the_start_of_another(self):
        terminal = Terminal(self)
        shown = terminal.ask("select ';' as a; select absent;; select 2 as b; select /* ;\n")
        self.assertRegex(shown, r'\na\n";"\n.*no such column: absent.*\nb\n2\n\.\.\.> $')
        self.assertRegex(terminal.ask("*/ 3 as c; -- done\n"), r"\nc\n3\nsql> $")
        for _ in range(2):
            self.assertIn("warning", terminal.ask("select 1 from log where kind = 'commit';\n"))
        terminal.type("quit\n")
        self.assertEqual(terminal.exit_code(), 0)

    def test_tab_completes_tables_and_columns(self):
        terminal = Terminal(self)
        shown = terminal.ask("select count(p.reply_r\t)\tfrom pos\t p where witn\t > 0;\n")
        self.assertIn("\ncount(p.reply_root_uri)\n0\n", shown)
        terminal.type("select 1 from likes where s\t")
        terminal.until("\nsegments  seq  state  subject_uri")

    def test_ctrl_and_alt_move_by_words(self):
        terminal = Terminal(self)
        for modifier in "53":
            left, right = f"\x1b[1;{modifier}D", f"\x1b[1;{modifier}C"
            shown = terminal.ask(f"select 22 as a;{left * 3}1{right}3\x1b[5~\n")
            self.assertIn("\na\n1223\n", shown)

    def test_pasted_tabs_stay(self):
        terminal = Terminal(self)
        shown = terminal.ask("select\thex('pos\t\t') as a from posts\twhere seq\tis 1;\n")
        self.assertIn("\na\n706F730909\n", shown)
        self.assertIn("\npos\n1\n", terminal.ask("\x1b[200~select 1 pos\tlimit 1;\x1b[201~\n"))
        self.assertIn("\nn\n2\n", terminal.ask("select count(*) n from pos\t;\n"))
        terminal.type(CTRL_D)
        terminal.until(r"\x1b\[\?2004l")

    def test_a_view_lasts_until_it_is_dropped(self):
        for engine in ENGINES:
            terminal = Terminal(self, "--engine", engine)
            for statement, shown in [
                ("create temp view Mine as select * from posts where seq = 2 -- b\n", "> $"),
                (";\n", r"\A[^:]*\Z"),
                ("create view outer_one(t) as select text from mine;\n", r"\A[^:]*\Z"),
                ("select t from outer_\t;\n", "\nt\nb\n"),
                ("with posts as (select 7 n) select n, t from posts, outer_one;\n", "\n7,b\n"),
                ("create view mine as select 1;\n", "the view mine exists"),
                ("create view posts as select 1;\n", "posts is a table"),
                ("create or replace view mine as select * from outer_one;\n", "varve: "),
                ("create or replace view mine as select 'c' as text;\n", r"\A[^:]*\Z"),
                ("select t from outer_one;\n", "\nt\nc\n"),
                ("describe outer_one;\n", "\nselect text from mine\n|\nt,VARCHAR"),
                ("drop view outer_one; .tables\n", "\nmine\nsql> "),
                ("select t from outer_one;\n", "the tables are"),
            ]:
                self.assertRegex(terminal.ask(statement), shown, engine)

    def test_ctrl_c_ends_the_statement_and_not_the_program(self):
        for engine in ENGINES:
            terminal = Terminal(self, "--engine", engine)
            terminal.ask("select 'never ended\n")
            terminal.type("")
            terminal.await_state("S")
            self.assertRegex(terminal.ask(CTRL_C), "sql> $")
            terminal.type(ENDLESS[engine] + " select 6 * 7;\n")
            terminal.await_state("R")
            os.write(terminal.screen, CTRL_C.encode())
            self.assertNotIn("42", terminal.until("interrupted\n"))
            self.assertNotIn("42", terminal.until("sql> "))
            self.assertIn("\nn\n2\n", terminal.ask("select count(*) as n from posts;\n"))
            terminal.type("")
            terminal.await_state("S")
            os.kill(terminal.pid, signal.SIGTERM)
            self.assertEqual(terminal.exit_code(), 143)

    def test_ctrl_c_during_a_completion_drops_the_line(self):
        terminal = Terminal(self, "--engine", ENGINES[-1])
        terminal.type("select lang" + "\t" * 40)
        terminal.until("select lang")
        os.kill(terminal.pid, signal.SIGINT)
        terminal.until(r"\nsql> (?!select)")
        self.assertIn("\na\n1\n", terminal.ask("select 1 as a;\n"))

    def test_the_history_is_shared_and_private(self):
        history = scratch() / "state" / "history"
        first, second = Terminal(self, history=history), Terminal(self, history=history)
        first.ask("select 'é'\n")
        first.ask("as a;\n")
        second.ask("select 2 as b;\n")
        self.assertIn("\na\né\n", Terminal(self, history=history).ask(UP + UP + "\n"))
        self.assertEqual(history.stat().st_mode & 0o077, 0)

    def test_up_works_where_no_history_can_be_saved(self):
        terminal = Terminal(self, history=scratch())
        terminal.ask("select 1 as a;\n")
        self.assertIn("\na\n1\n", terminal.ask(UP + "\n"))

    def test_csv_does_not_steer_the_terminal(self):
        shown = Terminal(self).ask("select char(27) || '[2J' as a;\n")
        self.assertIn("\na\n\\x1B[2J\n", shown)


if __name__ == "__main__":
    unittest.main()
