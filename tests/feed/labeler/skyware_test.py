# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve feed --labeler` against @skyware/labeler. `run` starts it."""

import json
import os
import subprocess
import unittest

from evolving import OnPostgres
from moderated import AnyLabeler, Moderated
from recording import Proxy


class Skyware(Proxy):
    """Its address outlasts the server's process."""

    def __init__(self, did, directory):
        self.did, self.database = did, directory / "labels.db"
        self.child = None
        super().__init__(None)
        self.start()

    def start(self, is_empty=False):
        if is_empty:
            self.database = self.database.with_name("new-" + self.database.name)
        self.child = subprocess.Popen(["node", os.environ["SERVER"], self.did, self.database],
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.target = int(self.child.stdout.readline())

    def handle(self, client):
        if self.child:
            super().handle(client)

    def stop(self):
        child, self.child = self.child, None
        if child:
            child.kill()
            child.communicate()

    def label(self, uri, val="!takedown", **more):
        print(json.dumps({"uri": uri, "val": val} | more), file=self.child.stdin, flush=True)
        assert int(self.child.stdout.readline()) > 0

    def close(self):
        self.stop()
        super().close()


class Real(AnyLabeler):
    def new_labeler(self, did):
        return self.listen(Skyware(did, self.directory))


class Sqlite(Real, Moderated):
    pass


class Postgres(OnPostgres, Real, Moderated):
    pass


if __name__ == "__main__":
    unittest.main()
