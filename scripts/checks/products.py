# SPDX-License-Identifier: MIT OR Apache-2.0
"""What `scripts/slow-checks PRODUCT` runs, and which files belong to each product.

A change to the code that the products share needs all four tiers. So each shared test and mutant
is in only one of them, wherever there is time for it.
"""

import dataclasses

# Processor minutes of one tier, with its builds. Two slow cores must be done within 90 minutes.
BUDGET_MINUTES = 170
# The code of storage and recovery. The program and the bindings are left to CI.
LIBRARY = ("src/", "include/")


@dataclasses.dataclass(frozen=True)
class Product:
    format: str
    sources: tuple[str, ...]  # how the names of its own files begin
    shared_mutants: tuple[str, ...]  # the same for the shared files whose mutants it has
    folders: str  # of its sanitized tests
    lives: str

    def has_mutants_of(self, file: str) -> bool:
        return file.startswith(self.sources + self.shared_mutants)


PRODUCTS = {
    "log": Product(
        format="arena",
        sources=("src/arena/", "include/varve/arena", "include/varve/log."),
        shared_mutants=(),
        folders="arena engines capi aged cli",
        lives="log consumers",
    ),
    "documents": Product(
        format="kladde",
        sources=("src/kladde/", "include/varve/kladde"),
        shared_mutants=("src/store/", "src/exports/", "src/encoders/"),
        folders="kladde store backup exports encoders handing_on docs serve http remote explorer",
        lives="document readers",
    ),
    "queue": Product(
        format="tay",
        sources=("src/tay/", "src/gateway/", "include/varve/tay"),
        shared_mutants=("src/base/", "src/io/", "src/model/", "src/engine/", "src/serve/"),
        folders="tay queue repair damage base io sim model engine exhaustive metamorphic process",
        lives="queue readers",
    ),
    "feed": Product(
        format="jss",
        sources=("src/jss/", "src/record/", "src/feed/", "src/database/", "include/varve/jss"),
        shared_mutants=("src/mirror/",),
        folders="jss record accounts feed database mirror python",
        lives="feed archive postgres listing",
    ),
}


def tier_of(name: str) -> list[str]:
    """The names of a product's parts."""
    product = PRODUCTS[name]
    return [
        *(f"sanitizers:{folder}" for folder in (*product.folders.split(), f"life-{name}")),
        f"mutants:{name}",
        *(f"lives:{life}" for life in product.lives.split()),
        f"proofs:{name}",
    ]


def affected_by(files: set[str]) -> set[str]:
    affected: set[str] = set()
    for file in files:
        if file.startswith(LIBRARY) and not file.endswith(".md"):
            owners = [name for name, one in PRODUCTS.items() if file.startswith(one.sources)]
            affected.update(owners or PRODUCTS)
    return affected
