# SPDX-License-Identifier: MIT OR Apache-2.0
"""Every step of CI and every part of a slow check: its command, its needs and its cost.

Costs are processor minutes on a 2.0 GHz Xeon without any cache. They are estimates, and each run
prints the real ones.
"""

import dataclasses

from checks.mutations import CATALOGUE, mutants_of
from checks.part import Need, Part
from checks.products import PRODUCTS

VARVE = "build/dev/tools/varve/varve"
PYTHON = "python3 -B"
CTEST = "ctest --preset dev -j $(nproc) --no-tests=error"
# The first seed of fresh lives: 28 bits of the commit's hash, unless a failed run is repeated.
FRESH_SEEDS = (
    'export VARVE_LIFE_FIRST="${VARVE_LIFE_FIRST:-$((0x$(git rev-parse HEAD | cut -c 1-7)))}"; '
    'echo "VARVE_LIFE_FIRST=$VARVE_LIFE_FIRST";'
)

DATA_PYTHON = Need("scripts/data-python", 2)
WITH_RCLONE = "PATH=$PWD/build/data-python/rclone/bin:$PATH"
PAGES = Need("scripts/packages pages", 1)
WARM = Need("scripts/warm", 6)
# What each test program adds to a build.
PROGRAM_MINUTES = {"test_life": 3.0, "test_kladde": 2.5, "test_serve": 2.0}
OTHER_PROGRAM_MINUTES = 1.0


def part(name: str, command: str, *needs: Need, minutes: float = 0) -> Part:
    return Part(name, command, needs, minutes)


def built(*targets: str, minutes: float = 0) -> Need:
    build = f"cmake --build --preset dev --parallel $(nproc) --target {' '.join(targets)}"
    return Need(f"cmake --preset dev >/dev/null && {build}", minutes)


TOOL = built("varve_tool", minutes=25)
EVERYTHING = built("all")
SANITIZED_TOOL = Need("scripts/sanitized build varve_tool", 28)


def minutes_to_build(program: str) -> float:
    return PROGRAM_MINUTES.get(program, OTHER_PROGRAM_MINUTES)


def programs(*names: str) -> list[Need]:
    return [TOOL, *(built(name, minutes=minutes_to_build(name)) for name in names)]


def sanitized_programs(*names: str) -> list[Need]:
    needs = (Need(f"scripts/sanitized build {name}", minutes_to_build(name)) for name in names)
    return [SANITIZED_TOOL, *needs]


SUITE = part("suite", "scripts/test", minutes=75)
CLANG = part("clang", "build/sanitized/build/asan/tools/varve/varve --version", SANITIZED_TOOL)
# What CI runs for every change, besides TIDY and FRESH_LIVES.
FIXED = [
    part("format", "scripts/format --check", minutes=0.5),
    part("lint", "scripts/lint", minutes=0.5),
    SUITE,
    CLANG,
    part("corpora", "scripts/fuzz --check --sanitized --seconds 0", SANITIZED_TOOL, minutes=3.5),
]
# clang-tidy is about 15 % faster with its heap in huge pages. The cost is that of all files.
TIDY = part("tidy", "GLIBC_TUNABLES=glibc.malloc.hugetlb=1 scripts/tidy --changed", minutes=40)
FRESH_LIVES = part(
    "fresh-lives",
    f"{FRESH_SEEDS} VARVE_LIFE_SEEDS=2 timeout 900 build/dev/tests/test_life --gtest_brief=1 "
    "--gtest_filter='*.Keep*:ListingLife.Undoes*:*/Life.EveryReader*-*Postgres'",
    built("test_life"),  # it costs nothing after the suite
    minutes=1,
)
# The checks that use a build with a sanitizer.
SANITIZED_CHECKS = ("clang", "corpora", "sanitizers", "mutants")


@dataclasses.dataclass(frozen=True)
class Folder:
    """A folder of tests/."""

    minutes: float
    programs: tuple[str, ...] = ()


SANITIZED_FOLDERS = {
    "base": Folder(0.5, ("test_base",)),
    "io": Folder(0.7, ("test_io",)),
    "sim": Folder(0.5, ("test_io",)),
    "model": Folder(0.3, ("test_model",)),
    "engine": Folder(0.3, ("test_model",)),
    "arena": Folder(6, ("test_arena",)),
    "kladde": Folder(16, ("test_kladde",)),
    "tay": Folder(8, ("test_tay",)),
    "jss": Folder(7, ("test_jss",)),
    "store": Folder(8, ("test_store",)),
    "backup": Folder(5, ("test_store",)),
    "encoders": Folder(1, ("test_store",)),
    "exports": Folder(9, ("test_store", "test_life")),
    "database": Folder(1, ("test_database",)),
    "serve": Folder(3, ("test_serve",)),
    "http": Folder(0.5, ("test_serve",)),
    "remote": Folder(4, ("test_serve",)),
    "mirror": Folder(2, ("test_serve",)),
    "record": Folder(11, ("test_serve",)),
    "accounts": Folder(4, ("test_serve",)),
    "feed": Folder(14, ("test_serve", "test_life")),
    "explorer": Folder(1, ("test_serve",)),
    "cli": Folder(9, ("test_cli",)),
    "damage": Folder(6, ("test_damage",)),
    "repair": Folder(16, ("test_damage",)),
    "exhaustive": Folder(0.3, ("test_exhaustive",)),
    "metamorphic": Folder(0.5, ("test_metamorphic",)),
    "process": Folder(4, ("test_process",)),
    "life": Folder(18, ("test_life",)),
    "docs": Folder(4, ("test_docs",)),
    "queue": Folder(7),
    "aged": Folder(6),
    "capi": Folder(0.5),
    "python": Folder(1),
    "engines": Folder(6),
    "handing_on": Folder(0.3),
}
# Each product has a part of the folder `life`: its share of the time, and the option for ctest.
SANITIZED_LIVES = {
    "log": (0.25, "-R Log"),
    "documents": (0.15, "-R Document"),
    "queue": (0.15, "-R Queue"),
    "feed": (0.45, "-E 'Log|Document|Queue'"),
}


def sanitizers() -> list[Part]:
    parts = [part("sanitizers:threads", "scripts/checks/races --quick", minutes=18)]
    for name, folder in SANITIZED_FOLDERS.items():
        needs = sanitized_programs(*folder.programs) + ([WARM] if name == "engines" else [])
        shares = {name: (1.0, "")}
        if name == "life":
            shares = {f"life-{product}": share for product, share in SANITIZED_LIVES.items()}
        for title, (share, option) in shares.items():
            command = f"scripts/sanitized test {name} {option}"
            minutes = share * folder.minutes
            parts.append(part(f"sanitizers:{title}", command, *needs, minutes=minutes))
    return parts


def mutants() -> list[Part]:
    parts, every_mutant = [], mutants_of(*CATALOGUE)
    for name, product in PRODUCTS.items():
        own = [mutant for mutant in every_mutant if product.has_mutants_of(mutant.file)]
        # A random life may need many seeds.
        minutes = sum(0.7 if mutant.program == "test_life" else 0.12 for mutant in own)
        needs = sanitized_programs(*sorted({mutant.program for mutant in own}))
        parts.append(part(f"mutants:{name}", f"scripts/mutants {name}", *needs, minutes=minutes))
    return parts


def proofs() -> list[Part]:
    return [
        part(
            f"proofs:{name}",
            f"scripts/prove --short {product.format}",
            *programs(f"test_{product.format}", "test_damage", "test_metamorphic"),
            minutes=8,
        )
        for name, product in PRODUCTS.items()
    ]


@dataclasses.dataclass(frozen=True)
class Life:
    tests: str
    unit: str  # STEPS or SEEDS
    full_size: int  # in the release run
    short_size: int  # in a product's tier
    short_minutes: float


LIVES = {
    "feed": Life("FeedLife.Keeps*Sqlite", "SEEDS", 300, 15, 3),
    "log": Life("LogLife.KeepsTheRules*", "STEPS", 100_000, 10_000, 4),
    "archive": Life("*ArchiveLife.Keeps*-*Postgres", "STEPS", 100_000, 12_000, 3),
    "postgres": Life("*Life.Keeps*Postgres", "SEEDS", 30, 3, 2),
    "consumers": Life("LogLife.KeepsThem*", "STEPS", 30_000, 10_000, 4),
    "document": Life("LifeOfADocument.Keeps*", "STEPS", 100_000, 40_000, 3),
    "queue": Life("QueueLives.Keep*", "STEPS", 100_000, 40_000, 3),
    "readers": Life("*/Life.EveryReader*", "SEEDS", 40, 30, 3),
    "listing": Life("ListingLife.Undoes*", "SEEDS", 40, 40, 0.3),
}
# Each of their parts uses one core. LIVES has the longest first, so that they end together.
CONCURRENT_CHECKS = ("lives", "long-lives")


def lives(is_long: bool) -> list[Part]:
    parts = []
    for name, life in LIVES.items():
        run = "build/dev/tests/test_life --gtest_filter="
        if name == "postgres":
            run = f"{PYTHON} tests/life/with_postgres.py build/dev/tests/test_life "
        size = life.full_size if is_long else life.short_size
        command = f"{FRESH_SEEDS} VARVE_LIFE_{life.unit}={size} {run}'{life.tests}'"
        title = f"long-lives:{name}" if is_long else f"lives:{name}"
        minutes = life.short_minutes * size / life.short_size
        parts.append(part(title, command, *programs("test_life"), minutes=minutes))
    return parts


def tools() -> list[Part]:
    def tool(name: str, command: str, *needs: Need, needs_shared: bool = False) -> Part:
        return Part(f"tools:{name}", command, needs, needs_shared=needs_shared)

    extension = "build/dev/bindings/duckdb/varve.duckdb_extension"
    kaitai = f'tests/docs/kaitai/run {VARVE} "$VARVE_SHARED_DIR"'
    return [
        tool("quickstart", "scripts/quickstart", EVERYTHING),
        tool("quick", "scripts/test --quick python -R '^python\\.commands$'"),
        tool("cache", "tests/install/shared_objects.py", TOOL, DATA_PYTHON),
        tool("install", "tests/install/run", EVERYTHING),
        tool("headers", built("header_check").command),
        tool("wheel", f"tests/python/consumers/run {extension}", EVERYTHING, DATA_PYTHON),
        tool("instructions", f"tests/instructions/run {VARVE}", TOOL),
        tool("queue", f"tests/queue/run {VARVE}", TOOL, DATA_PYTHON),
        tool("wagtail", f"tests/queue/wagtail {VARVE}", TOOL),
        tool("browser", f"tests/browser/run {VARVE}", TOOL, PAGES),
        tool(
            "exports",
            f'tests/handing_on/run {VARVE} "$VARVE_SHARED_DIR"',
            built("varve_tool", "varve_duckdb"),
            Need("scripts/packages clickhouse"),
        ),
        tool("kaitai", kaitai, TOOL, needs_shared=True),
        tool("clients", f"tests/clients/run {VARVE}", TOOL),
        tool("validator", f"tests/clients/lexicons/run {VARVE}", TOOL, needs_shared=True),
        tool("changes", f"tests/feed/node/run {VARVE}", TOOL),
        tool("labeler", f"tests/feed/labeler/run {VARVE}", TOOL),
        tool("site", "scripts/site", PAGES),
        tool(
            "warm",
            f"WARM_BIN=$(scripts/warm) {CTEST} -R '^engines\\.|TheEnginesVerifier'",
            EVERYTHING,
            WARM,
        ),
        tool(
            "bucket",
            f"export {WITH_RCLONE}; {PYTHON} tests/remote/buckets.py {VARVE}; "
            f"{PYTHON} tests/docs/examples.py {VARVE} --no-skip docs/guide/share.md; "
            f"{CTEST} -R '^aged\\.'",
            EVERYTHING,
            DATA_PYTHON,
        ),
    ]


def scale() -> list[Part]:
    def large(name: str, command: str, *needs: Need) -> Part:
        command = f"export VARVE=$PWD/{VARVE} VARVE_TEST_FULL=1; {command}"
        return part(f"scale:{name}", command, *needs)

    def gtest(program: str, tests: str) -> str:
        return f"build/dev/tests/test_{program} --gtest_filter='{tests}'"

    return [
        large("suite", f"{CTEST} -L '^scaled$'", EVERYTHING),
        large(
            "queue",
            f"VARVE_TAY_JOBS=10000000 {gtest('tay', 'LongRunningQueue.*')}",
            built("test_tay"),
        ),
        large(
            "consumer",
            f"VARVE_ARENA_LARGE=1 {gtest('arena', 'ArenaConsumer.*')}",
            built("test_arena"),
        ),
        large(
            "bucket",
            f"{WITH_RCLONE} VARVE_TEST_BUCKET_MIB=1024 {PYTHON} tests/remote/buckets.py {VARVE}",
            TOOL,
            DATA_PYTHON,
        ),
        large(
            "databases",
            "VARVE_CHANGE_SEEDS=20 ctest --preset dev --no-tests=error "
            "-R '^exports\\.(sqlite|postgres|changes)$'",
            built("tests_of_exports"),
        ),
        large(
            "engines",
            f"VARVE_ENGINE_MUTATIONS=2000 {PYTHON} tests/engines/mutations_test.py; "
            f"VARVE_ENGINE_STORES=7 VARVE_ENGINE_FLIPS=3 {PYTHON} tests/engines/damage_test.py; "
            f"VARVE_ENGINE_TURNS=5000 {PYTHON} tests/engines/turns_test.py",
            TOOL,
            WARM,
        ),
        large(
            "tasks",
            f"export VARVE_TASKS_FULL=1; {PYTHON} tests/queue/test_tasks.py; "
            f"{PYTHON} tests/queue/test_access.py; tests/queue/web {VARVE}",
            TOOL,
        ),
        large("machines", f"VARVE_TASKS_FULL=1 {PYTHON} tests/queue/test_machines.py", TOOL),
        large(
            "record",
            f"VARVE_RECORD_SEEDS=200 {gtest('serve', 'RecordMonth.*')}; VARVE_RECORD_KILLS=50 "
            f"VARVE_RECORD_EVENTS=1000000 {PYTHON} tests/record/endurance_test.py",
            built("test_serve"),
        ),
        large(
            "repair",
            f"{PYTHON} tests/repair/single_damage_test.py --damages 200",
            built("varve_tool", "aged_clock", "aged_embedder"),
        ),
        large(
            "follow",
            f"PYTHONPATH=build/dev/bindings/python {PYTHON} tests/repair/follow_trial.py",
            built("varve_tool", "varve_python"),
        ),
    ]


def install() -> list[Part]:
    scripts = {name: f"packaging {name}" for name in ("page", "sqlite")}
    scripts |= {name: name for name in ("containers", "guest")}
    for name in ("fresh", "plain", "deploy", "musl", "components"):
        scripts[name] = f"platforms {name}"
    return [part(f"install:{name}", f"tests/install/{script}") for name, script in scripts.items()]


AARCH64 = part("install:aarch64", "tests/install/platforms aarch64")
GUARD = [
    part("released:manual", "tests/released/run", EVERYTHING),
    part("released:mixes", f"tests/queue/mixes {VARVE}", TOOL),
]


def release() -> list[Part]:
    """What every release runs."""
    return [
        *FIXED,
        *GUARD,
        *tools(),
        *sanitizers(),
        part("sanitizers:races", "scripts/checks/races"),
        *lives(is_long=True),
        part("prove", "scripts/prove", EVERYTHING),
        part("fuzz", 'scripts/fuzz --check --seconds "${FUZZ_SECONDS:-60}"'),
        *scale(),
        part("accounts", f"tests/accounts/real/run {VARVE}", TOOL),
        *install(),
    ]


def all_parts() -> list[Part]:
    return [TIDY, *release(), *mutants(), *lives(is_long=False), *proofs(), AARCH64]
