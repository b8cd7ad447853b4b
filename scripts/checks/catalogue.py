# SPDX-License-Identifier: MIT OR Apache-2.0
"""Every step of CI and every part of a slow check: its command, its files and its cost.

Costs are processor minutes on a 2.0 GHz Xeon without any cache. They are estimates, and each run
prints the real ones.
"""

import dataclasses
import sys

from baseline import ROOT

from checks.mutations import CATALOGUE, Mutant, mutants_of
from checks.part import Need, Part

VARVE = "build/dev/tools/varve/varve"
PYTHON = "python3 -B"
FORMATS = "src/arena src/kladde src/tay src/jss"
CORE = "src/base src/io src/model src/engine"
PRODUCT = "src include tools bindings"
MODULES = " ".join(sorted(str(path.relative_to(ROOT)) for path in ROOT.glob("*/*/modules.cmake")))
BUILD_FILES = f"CMakeLists.txt CMakePresets.json cmake pyproject.toml src/CMakeLists.txt {MODULES}"
# The folders that start threads or guard state with locks.
THREADED = (
    "src/base src/io src/arena/write src/arena/log src/jss/read src/kladde/read src/tay/queue "
    "src/store src/http src/serve src/explorer src/remote src/mirror src/record src/feed "
    "src/encoders/parquet src/encoders/clickhouse tools/varve/cli tools/varve/terminal "
    "tools/varve/verbs/write src/gateway"
)
# The first seed of fresh lives: 28 bits of the commit's hash, unless a failed run is repeated.
FRESH_SEEDS = (
    'export VARVE_LIFE_FIRST="${VARVE_LIFE_FIRST:-$((0x$(git rev-parse HEAD | cut -c 1-7)))}"; '
    'echo "VARVE_LIFE_FIRST=$VARVE_LIFE_FIRST";'
)

DATA_PYTHON = Need("scripts/data-python", 2)
WITH_RCLONE = "PATH=$PWD/build/data-python/rclone/bin:$PATH"
PAGES = Need("scripts/packages pages", 1)
WARM = Need("scripts/warm", 6)
# What each test program adds to the sanitized library.
SANITIZED_PROGRAM_MINUTES = {"test_life": 3.0, "test_kladde": 2.0, "test_serve": 2.0}
OTHER_PROGRAM_MINUTES = 1.0


def part(name: str, command: str, paths: str, minutes: float | None, *needs: Need) -> Part:
    return Part(name, command, tuple(paths.split()), minutes, needs)


def built(*targets: str) -> Need:
    """Costs nothing in CI, where the suite has built it."""
    build = f"cmake --build --preset dev --parallel $(nproc) --target {' '.join(targets)}"
    return Need(f"cmake --preset dev >/dev/null && {build}")


TOOL = built("varve_tool")
EVERYTHING = built("all")
SANITIZED_TOOL = Need("scripts/sanitized build varve_tool", 26)


def sanitized_programs(programs: set[str]) -> list[Need]:
    needs = [SANITIZED_TOOL]
    for program in sorted(programs):
        minutes = SANITIZED_PROGRAM_MINUTES.get(program, OTHER_PROGRAM_MINUTES)
        needs.append(Need(f"scripts/sanitized build {program}", minutes))
    return needs


SUITE = part("suite", "scripts/test", "", 70)
CLANG = part(
    "clang", "build/sanitized/build/asan/tools/varve/varve --version", "", 0, SANITIZED_TOOL
)
FRESH_LIVES = part(
    "fresh-lives",
    f"{FRESH_SEEDS} VARVE_LIFE_SEEDS=2 timeout 900 build/dev/tests/test_life --gtest_brief=1 "
    "--gtest_filter='*.Keep*:ListingLife.Undoes*:*/Life.EveryReader*-*Postgres'",
    "",
    1,
    built("test_life"),
)
FIXED = [
    part("format", "scripts/format --check", "", 0.5),
    part("lint", "scripts/lint", "", 0.5),
    SUITE,
    FRESH_LIVES,
    CLANG,
    part("corpora", "scripts/fuzz --check --sanitized --seconds 0", "", 3.5, SANITIZED_TOOL),
]
# A change to one of these makes clang-tidy read all files again.
TIDY_SETTINGS = {".clang-tidy", "scripts/tidy", "scripts/baseline.py"}
# clang-tidy is about 15 % faster with its heap in huge pages.
TIDY = part(
    "tidy",
    "GLIBC_TUNABLES=glibc.malloc.hugetlb=1 scripts/tidy --changed",
    f"{PRODUCT} tests bench fuzz examples {' '.join(sorted(TIDY_SETTINGS))}",
    28,
)
# The checks that use a build with a sanitizer.
SANITIZED_CHECKS = ("corpora", "sanitizers", "mutants")


@dataclasses.dataclass(frozen=True)
class Folder:
    """A folder of tests/. Its part covers that folder, its namesake in src/, and `also`."""

    minutes: float
    programs: tuple[str, ...] = ()
    also: str = ""


SANITIZED_FOLDERS = {
    "base": Folder(0.3, ("test_base",)),
    "io": Folder(0.3, ("test_io",)),
    "sim": Folder(0.4, ("test_io",)),
    "model": Folder(0.2, ("test_model",), "include"),
    "engine": Folder(0.2, ("test_model",)),
    "arena": Folder(4.5, ("test_arena",)),
    "kladde": Folder(10, ("test_kladde",), "include"),
    "tay": Folder(4, ("test_tay",)),
    "jss": Folder(4.5, ("test_jss",)),
    "store": Folder(5, ("test_store",), "src/absent src/detect"),
    "backup": Folder(2.5, ("test_store",), "src/store/backup src/engine/backup"),
    "encoders": Folder(1, ("test_store",)),
    "exports": Folder(4, ("test_store", "test_life"), "src/database"),
    "database": Folder(1, ("test_database",)),
    "serve": Folder(2, ("test_serve",)),
    "http": Folder(0.5, ("test_serve",)),
    "remote": Folder(2, ("test_serve",)),
    "mirror": Folder(2, ("test_serve",)),
    "record": Folder(8, ("test_serve",)),
    "accounts": Folder(2, ("test_serve",), "src/record"),
    "feed": Folder(4, ("test_serve", "test_life")),
    "explorer": Folder(1, ("test_serve",)),
    "cli": Folder(8, ("test_cli",), "tools/varve src/query"),
    "damage": Folder(4, ("test_damage",), f"src/engine {FORMATS}"),
    "repair": Folder(12, ("test_damage",), "src/store/repair src/engine/replace src/engine/fill"),
    "exhaustive": Folder(0.3, ("test_exhaustive",), "tests/sim"),
    "metamorphic": Folder(0.5, ("test_metamorphic",), "src/store"),
    "process": Folder(2, ("test_process",), "src/base src/io include"),
    "life": Folder(16, ("test_life",), "src/store src/record src/feed"),
    "docs": Folder(4, ("test_docs",), "tools/varve"),
    "queue": Folder(3.5, (), "src/tay/queue src/gateway"),
    "aged": Folder(3.5, (), "tools/varve"),
    "capi": Folder(0.5, (), "bindings/c"),
    "python": Folder(1, (), "tools/varve/terminal"),
    "engines": Folder(5),
    "handing_on": Folder(0.3, (), "src/encoders/clickhouse"),
}


def sanitizers() -> list[Part]:
    parts = []
    for name, folder in SANITIZED_FOLDERS.items():
        own = f"src/{name}" if (ROOT / "src" / name).is_dir() else ""
        paths = f"tests/{name} {own} {folder.also}"
        command = f"scripts/sanitized test {name}"
        needs = sanitized_programs(set(folder.programs)) + ([WARM] if name == "engines" else [])
        parts.append(part(f"sanitizers:{name}", command, paths, folder.minutes, *needs))
    threaded = f"{THREADED} scripts/checks/races"
    return [
        part("sanitizers:threads", "scripts/checks/races --quick", threaded, 16),
        *parts,
        part("sanitizers:races", "scripts/checks/races", threaded, None),
    ]


def minutes_to_kill(mutant: Mutant) -> float:
    """A random life may need many seeds, and one of an archive is slow."""
    if mutant.killer.startswith("test_life:ArchiveLife"):
        return 2
    return 0.8 if mutant.program == "test_life" else 0.2


def mutants() -> list[Part]:
    parts = []
    for file in CATALOGUE:
        own = mutants_of(file)
        name = file.relative_to(ROOT).as_posix()
        paths = " ".join([name, *sorted({mutant.file for mutant in own})])
        minutes = sum(map(minutes_to_kill, own))
        needs = sanitized_programs({mutant.program for mutant in own})
        command = f"scripts/mutants {name}"
        parts.append(part(f"mutants:{file.stem}", command, paths, minutes, *needs))
    return parts


def tools() -> list[Part]:
    def tool(name: str, command: str, paths: str, minutes: float, *needs: Need) -> Part:
        return part(f"tools:{name}", command, paths, minutes, *needs)

    ctest = "ctest --preset dev -j $(nproc) --no-tests=error"
    kaitai = tool(
        "kaitai",
        f'tests/docs/kaitai/run {VARVE} "$VARVE_SHARED_DIR"',
        "tests/docs/kaitai docs/formats",
        1,
        TOOL,
    )
    return [
        tool(
            "quickstart",
            "scripts/quickstart",
            f"scripts/quickstart scripts/demonstrate {BUILD_FILES}",
            1,
            EVERYTHING,
        ),
        tool(
            "quick",
            "scripts/test --quick python -R '^python\\.commands$'",
            f"scripts/test bindings {BUILD_FILES}",
            10,
        ),
        tool(
            "cache",
            "tests/install/shared_objects.py",
            f"tests/install/shared_objects.py {BUILD_FILES}",
            1,
            TOOL,
            DATA_PYTHON,
        ),
        tool("install", "tests/install/run", f"tests/install include {BUILD_FILES}", 5, EVERYTHING),
        tool("headers", built("header_check").command, "include", 2),
        tool(
            "wheel",
            "tests/python/consumers/run build/dev/bindings/duckdb/varve.duckdb_extension",
            "tests/python/consumers bindings/python bindings/duckdb src/encoders/arrow "
            "scripts/dist pyproject.toml",
            8,
            EVERYTHING,
            DATA_PYTHON,
        ),
        tool(
            "instructions",
            f"tests/instructions/run {VARVE}",
            f"tests/instructions {CORE} {FORMATS}",
            2,
            TOOL,
        ),
        tool(
            "queue",
            f"tests/queue/run {VARVE}",
            "tests/queue src/tay/queue src/gateway bindings/python/varve/tasks",
            7,
            TOOL,
            DATA_PYTHON,
        ),
        tool(
            "wagtail",
            f"tests/queue/wagtail {VARVE}",
            "tests/queue/wagtail tests/queue/environment tests/queue/test_wagtail.py "
            "bindings/python/varve/tasks docs/guide/web.md",
            3,
            TOOL,
        ),
        tool("browser", f"tests/browser/run {VARVE}", "tests/browser src/explorer", 3, TOOL, PAGES),
        tool(
            "exports",
            f'tests/handing_on/run {VARVE} "$VARVE_SHARED_DIR"',
            "tests/handing_on src/encoders src/exports bindings/duckdb",
            3,
            built("varve_tool", "varve_duckdb"),
            Need("scripts/packages clickhouse", 0.5),
        ),
        dataclasses.replace(kaitai, needs_shared=True),
        tool("clients", f"tests/clients/run {VARVE}", "tests/clients src/serve src/http", 1, TOOL),
        dataclasses.replace(
            tool(
                "validator",
                f"tests/clients/lexicons/run {VARVE}",
                "tests/clients/lexicons src/jss/lexicon",
                1,
                TOOL,
            ),
            needs_shared=True,
        ),
        tool(
            "changes",
            f"tests/feed/node/run {VARVE}",
            "tests/feed/node examples/notify_likes.mjs src/database/rows",
            4,
            TOOL,
        ),
        tool("site", "scripts/site", "scripts/site docs include", 0.5, PAGES),
        tool(
            "warm",
            f"WARM_BIN=$(scripts/warm) {ctest} -R '^engines\\.|TheEnginesVerifier'",
            "tests/engines src/arena",
            3,
            EVERYTHING,
            WARM,
        ),
        tool(
            "bucket",
            f"export {WITH_RCLONE}; {PYTHON} tests/remote/buckets.py {VARVE}; "
            f"{PYTHON} tests/docs/examples.py {VARVE} --no-skip docs/guide/share.md; "
            f"{ctest} -R '^aged\\.'",
            "tests/remote tests/aged src/remote src/store/backup docs/guide/share.md "
            "docs/guide/backup.md",
            5,
            EVERYTHING,
            DATA_PYTHON,
        ),
    ]


def lives() -> list[Part]:
    def life(name: str, size: str, tests: str, paths: str) -> Part:
        run = "build/dev/tests/test_life --gtest_filter="
        if name == "postgres":
            run = f"{PYTHON} tests/life/with_postgres.py build/dev/tests/test_life "
        command = f"{FRESH_SEEDS} {size} {run}'{tests}'"
        paths = f"tests/life src/engine src/store {paths}"
        return part(f"lives:{name}", command, paths, None, built("test_life"))

    steps = "VARVE_LIFE_STEPS=100000"
    archive = "src/jss src/record src/database"
    readers = f"{FORMATS} src/exports src/database"
    return [
        life("log", steps, "LogLife.KeepsTheRules*", "src/arena"),
        life("consumers", "VARVE_LIFE_STEPS=30000", "LogLife.KeepsThem*", "src/arena"),
        life("queue", steps, "QueueLives.Keep*", "src/tay"),
        life("document", steps, "LifeOfADocument.Keeps*", "src/kladde"),
        life("archive", steps, "*ArchiveLife.Keeps*-*Postgres", archive),
        life("listing", "VARVE_LIFE_SEEDS=40", "ListingLife.Undoes*", archive),
        life("readers", "VARVE_LIFE_SEEDS=40", "*/Life.EveryReader*", readers),
        life("feed", "VARVE_LIFE_SEEDS=300", "FeedLife.Keeps*Sqlite", f"{archive} src/feed"),
        life("postgres", "VARVE_LIFE_SEEDS=30", "*Life.Keeps*Postgres", f"{archive} src/feed"),
    ]


def scale() -> list[Part]:
    def large(name: str, command: str, paths: str, *needs: Need) -> Part:
        command = f"export VARVE=$PWD/{VARVE} VARVE_TEST_FULL=1; {command}"
        return part(f"scale:{name}", command, paths, None, *needs)

    def gtest(program: str, tests: str) -> str:
        return f"build/dev/tests/test_{program} --gtest_filter='{tests}'"

    return [
        large(
            "suite",
            "ctest --preset dev -j $(nproc) --no-tests=error -L '^scaled$'",
            f"{PRODUCT} tests",
            EVERYTHING,
        ),
        large(
            "queue",
            f"VARVE_TAY_JOBS=10000000 {gtest('tay', 'LongRunningQueue.*')}",
            "tests/tay src/tay",
            built("test_tay"),
        ),
        large(
            "consumer",
            f"VARVE_ARENA_LARGE=1 {gtest('arena', 'ArenaConsumer.*')}",
            "tests/arena src/arena",
            built("test_arena"),
        ),
        large(
            "bucket",
            f"{WITH_RCLONE} VARVE_TEST_BUCKET_MIB=1024 {PYTHON} tests/remote/buckets.py {VARVE}",
            "tests/remote src/remote",
            TOOL,
            DATA_PYTHON,
        ),
        large(
            "databases",
            "VARVE_CHANGE_SEEDS=20 ctest --preset dev --no-tests=error "
            "-R '^exports\\.(sqlite|postgres|changes)$'",
            "tests/exports src/exports src/database",
            built("tests_of_exports"),
        ),
        large(
            "engines",
            f"VARVE_ENGINE_MUTATIONS=2000 {PYTHON} tests/engines/mutations_test.py; "
            f"VARVE_ENGINE_STORES=7 VARVE_ENGINE_FLIPS=3 {PYTHON} tests/engines/damage_test.py; "
            f"VARVE_ENGINE_TURNS=5000 {PYTHON} tests/engines/turns_test.py",
            "tests/engines src/arena",
            TOOL,
            WARM,
        ),
        large(
            "tasks",
            f"export VARVE_TASKS_FULL=1; {PYTHON} tests/queue/test_tasks.py; "
            f"{PYTHON} tests/queue/test_access.py; tests/queue/web {VARVE}",
            "tests/queue src/tay/queue bindings/python/varve/tasks",
            TOOL,
        ),
        large(
            "machines",
            f"VARVE_TASKS_FULL=1 {PYTHON} tests/queue/test_machines.py",
            "tests/queue src/tay/queue bindings/python/varve/tasks",
            TOOL,
        ),
        large(
            "record",
            f"VARVE_RECORD_SEEDS=200 {gtest('serve', 'RecordMonth.*')}; VARVE_RECORD_KILLS=50 "
            f"VARVE_RECORD_EVENTS=1000000 {PYTHON} tests/record/endurance_test.py",
            "tests/record src/record",
            built("test_serve"),
        ),
        large(
            "repair",
            f"{PYTHON} tests/repair/single_damage_test.py --damages 200",
            f"tests/repair src/engine src/store {FORMATS}",
            built("varve_tool", "aged_clock", "aged_embedder"),
        ),
    ]


def install() -> list[Part]:
    scripts = {name: f"packaging {name}" for name in ("page", "git", "gcc", "sqlite")}
    scripts["products"] = "products"
    scripts["containers"] = "containers"
    scripts["debian12"] = "platforms debian12-root-duckdb"
    scripts["debian13"] = "platforms debian13-sudo-plain"
    for name in ("deploy", "aarch64", "musl", "components", "wheels"):
        scripts[name] = f"platforms {name}"
    for compiler in ("gcc", "clang"):
        scripts[f"guest-{compiler}"] = f"guest {compiler}"
    paths = f"tests/install scripts/packages Dockerfile examples {BUILD_FILES} {PRODUCT}"
    return [
        part(f"install:{name}", f"tests/install/{script}", paths, None)
        for name, script in scripts.items()
    ]


def released() -> list[Part]:
    commits = (ROOT / "tests/released/commits.txt").read_text(encoding="utf-8").split()
    paths = f"tests/released {PRODUCT}"
    return [
        *(part(f"released:{one}", f"tests/released/run {one}", paths, None) for one in commits),
        part("released:mixes", f"tests/queue/mixes {VARVE}", f"tests/queue {PRODUCT}", None, TOOL),
    ]


def prove() -> list[Part]:
    groups = {name: f"tests/{name} src/{name}" for name in ("arena", "kladde", "tay", "jss")}
    groups["writers"] = f"{FORMATS} src/store src/mirror src/record src/exports src/database"
    groups["damage"] = f"tests/damage tests/exhaustive {FORMATS}"
    groups["machine"] = FORMATS
    return [
        part(f"prove:{name}", f"scripts/prove --group {name}", f"{CORE} {paths}", None)
        for name, paths in groups.items()
    ]


def fuzz() -> list[Part]:
    """A target's name begins with the folder that it reads with; `other` has the remaining ones."""
    folders = {name: f"src/{name}" for name in ("base", "arena", "kladde", "tay", "jss")}
    folders["serve"] = "src/serve src/http src/remote src/record"
    folders["other"] = "tools/varve src/store src/record src/kladde/document bindings/c"
    targets: dict[str, list[str]] = {name: [] for name in folders}
    for source in sorted(ROOT.glob("fuzz/*.cpp")):
        if source.stem != "canary":  # every run has it
            targets.get(source.stem.partition("_")[0], targets["other"]).append(source.stem)
    command = 'scripts/fuzz --check --seconds "${FUZZ_SECONDS:-60}"'
    return [
        part(f"fuzz:{name}", f"{command} {' '.join(targets[name])}", f"fuzz {paths}", None)
        for name, paths in folders.items()
    ]


def recorded_parts() -> list[Part]:
    accounts = part(
        "accounts",
        f"tests/accounts/real/run {VARVE}",
        "tests/accounts src/record src/feed",
        None,
        TOOL,
    )
    # Among the parts that one commit has changed, CI prefers the earlier ones.
    checks = (sanitizers, tools, mutants, fuzz, lives, scale, prove, released, install)
    return [*(part for check in checks for part in check()), accounts, TIDY]


# Names that stand for other parts. Any other part of `scale` can be named alone too.
OTHER_NAMES = {
    "races": "sanitizers:races",
    "life": "lives",
    "feed": "lives:feed lives:postgres",
    "packaging": "install:page install:git install:gcc install:sqlite",
    "platforms": "install:debian12 install:debian13 install:deploy install:aarch64 install:musl "
    "install:components install:wheels",
}


def named(parts: list[Part], names: list[str]) -> list[Part]:
    """All of `parts` if there are no names. Exits with 64 if a name is unknown."""
    found: list[Part] = []
    for name in " ".join(OTHER_NAMES.get(name, name) for name in names).split():
        matching = [part for part in parts if name in (part.name, part.check)]
        matching = matching or [part for part in parts if part.name == f"scale:{name}"]
        if not matching:
            similar = [part.name for part in parts if part.check == name.partition(":")[0]]
            choices = ", ".join(similar or dict.fromkeys(part.check for part in parts))
            print(f"This command has no check {name}. Choose among: {choices}.", file=sys.stderr)
            sys.exit(64)
        found += [part for part in matching if part not in found]
    return found if names else parts


def runnable(parts: list[Part]) -> list[Part]:
    """Leaves out, with a message, the parts that need the optional fixtures if those are absent."""
    for part in parts:
        if part.lacks_shared:
            print(f"{part.name} is skipped: the shared fixtures are absent")
    return [part for part in parts if not part.lacks_shared]
