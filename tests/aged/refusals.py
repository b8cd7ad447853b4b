# SPDX-License-Identifier: MIT OR Apache-2.0
"""The cells that are refused, with the message and the reason. The first match counts."""

import dataclasses
import fnmatch
import functools
import re

# The commands that take no store.
NO_STORE = ("torture", "help", "completions", "man")

REMOTE = "served web bucket offsite"
LOCAL = "closed running read-only backup"
JOB_CHANGES = ("job.add job.retry job.cancel job.release job.pause job.resume job.unschedule "
               "job.reschedule job.policy.set")
QUEUE_OWNERS = "job.serve python.jobs c.jobs"
LOG_CALLS = "*.reader *.consumer *.log"
# These need the store's lock.
OWNERS = ("append seal compact recover *.seal *.compact *.recover *.replace *.writer *.log "
          f"repair repair.restore *.repair {QUEUE_OWNERS}")
CHANGES = f"{OWNERS} {JOB_CHANGES} recover.re* index feed record mirror *.consumer"
COPIES = "backup backup.into salvage restore convert *.backup *.salvage *.restore"
NO_ARCHIVE = "no jss archive at this address|a jss store|formats: jss|404|remote archive|local"


@dataclasses.dataclass
class Refusal:
    """`ways`, `stores` and `places` are lists of patterns, and a store may be `not-KIND`."""

    ways: str
    stores: str
    places: str
    codes: tuple
    message: str
    why: str

    def covers(self, way, kind, place):
        def has(patterns, name):
            return any(fnmatch.fnmatch(name, pattern) for pattern in patterns.split())

        other = self.stores.startswith("not-") and self.stores != f"not-{kind}"
        return has(self.ways, way) and (other or has(self.stores, kind)) and has(self.places, place)

    def explains(self, refused):
        return refused.code in (None, *self.codes) and re.search(self.message, refused.message)


OF_STORES = [
    ("init init.as", "*", LOCAL, (73,), "exists", "init never replaces a store"),
    ("state", "log", "*", (3,), "the log has no state", "a log's records are opaque bytes"),
    ("compact *.compact", "log", LOCAL, (3,), "drop_consumed",
     "only its writer knows what a log can drop"),
    ("cat.seq", "log document", "*", (64,), "no sequence numbers", "the format has no seq"),
    ("seal *.seal", "log document", LOCAL, (64,), "does not support `seal`",
     "the format has no footers"),
    ("cat.numbers cat.text export.number recover.re*", "not-log", "*", (64,),
     "only to: arena", "only a log has record numbers and consumers"),
    ("*.number sql.number.*", "not-log", "*", (64,), "number", "only a log has record numbers"),
    (LOG_CALLS, "not-log", LOCAL, (66,), "no log|neither a segment|Not a directory",
     "these calls are for a log"),
    ("get.root", "not-document", "*", (64,), "only to: kladde", "only a document has a root"),
    ("get.uri python.value", "log", "*", (3,), "no state", "a log has no keys but its numbers"),
    ("get.uri", "queue document", "*", (64,), "expected a job id|not an allocation",
     "only an archive has URIs"),
    ("python.value", "queue recording", "*", (64,), "expected a job id|not a seq",
     "only a document has a root"),
    ("sql.posts.* python.table", "not-recording", "*", (64,),
     "posts.*(tables are|has) log", "only an archive has typed tables"),
    ("explorer.table explorer.tables explorer.accounts explorer.activity explorer.fate",
     "not-recording", "*", (), "not an archive", "only an archive has typed tables"),
    ("explorer.outline", "not-document", "*", (), "expected a job id|not a seq|no state",
     "only a document has a root"),
    ("plan", "not-recording", "*", (64,), "does not support `plan`", "only an archive has plans"),
    ("gaps", "not-recording", "*", (64,), "not a local archive", "only an archive lists gaps"),
    ("index", "not-recording", "*", (64,), "only a local jss archive", "only an archive has one"),
    ("feed record mirror", "not-recording", LOCAL, (73,), "this is an? \\w+ store",
     "they write only archives"),
    ("record.from mirror.from feed.from feed.postgres", "*", LOCAL, (64,), "the first operand",
     "they need a server"),
    (QUEUE_OWNERS, "not-queue", LOCAL, (66, 73), "not empty|not a directory|"
     "data directory", "these calls are for a queue"),
    ("job.* explorer.jobs", "not-queue", "*", (64,), "for job stores", "only a queue has jobs"),
    ("convert", "not-document", "*", (64,), "already a Store v2|for job stores",
     "the guides create the latest revision"),
    ("python.client", "*", "closed read-only backup", (66, 75), "no process serves|Not a directory",
     "a client needs a job server"),
    ("python.client", "not-queue", "running", (66, 75), "no process serves|Not a directory",
     "a client needs a job server"),
    ("restore python.restore", "*", "closed running read-only", (66,), "no valid backup.json",
     "a store is not a backup"),
]
OF_ADDRESSES = [
    ("job.* python.client c.jobs python.jobs", "*", REMOTE, (64, 66, 73),
     "local|for job stores|No such file|data directory", "a queue's own calls need a directory"),
    (f"{CHANGES} {COPIES} {LOG_CALLS} init init.as gaps", "*", REMOTE, (64, 66, 73),
     "can only be read|local|at a URL|only a part|only to: arena|this is an? \\w+ store",
     "an address can only be read, and only by the calls that take every format"),
    ("*", "not-recording", "served", (64, 66), NO_ARCHIVE, "a server offers only archives"),
    ("*", "log queue", "web", (64, 66), NO_ARCHIVE, "a web server cannot list a directory"),
    ("follow python.follow", "*", REMOTE, (64,),
     "cannot be followed|local archive|no such table", "nothing reports changes at an address"),
    ("verify.receipt", "*", REMOTE, (64,), "receipts", "nothing reports changes at an address"),
    ("mirror.from record.from feed.from feed.postgres", "*", "web bucket offsite", (64, 66),
     "first operand|404|address", "they need an archive's server"),
]
OF_LOCAL_PLACES = [
    ("repair repair.restore *.repair", "*", "backup", (64,), "this is a backup",
     "a backup stays as it was made"),
    (CHANGES, "*", "read-only", (77,), "Read-only file system", "nothing can be written"),
    (f"{OWNERS} feed record", "*", "running", (75,), "another process", "a store has one writer"),
    ("feed record mirror", "*", "backup", (73,), "this is a backup", "they would hide the backup"),
    (f"*.consumer {QUEUE_OWNERS}", "*", "backup", (66, 73), "neither a segment|not empty|data dir",
     "a service must not use up a backup"),
    ("c.reader c.log", "log", "backup", (66,), "neither a segment|no log",
     "varve/log.h links nothing of backups, and takes the log's own directory"),
]
REFUSALS = [Refusal(*row) for row in OF_ADDRESSES + OF_STORES + OF_LOCAL_PLACES]


# These write nothing to a healthy document, and need no lock file.
IDLE = Refusal("recover *.recover salvage.replace", "document", "read-only", (), "", "")
# A repair writes nothing to a healthy store.
HEALTHY = Refusal("repair *.repair", "*", "read-only", (), "", "")


@functools.cache
def refusal_of(way, kind, place):
    if IDLE.covers(way, kind, place) or HEALTHY.covers(way, kind, place):
        return None
    return next((one for one in REFUSALS if one.covers(way, kind, place)), None)
