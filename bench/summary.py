#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""One line a piece of work out of the results of benchmarks (JSON of bench/harness.hpp).

    bench/summary.py FILE...

Beside each figure of Varve stands what it was measured with in the same run: the limit, else the
best of the peers. The ratio is the median of the rounds where it is that of the limit."""
import json
import pathlib
import sys


def rate(per_second, unit):
    for scale, prefix in ((1e9, "G"), (1e6, "M"), (1e3, "k")):
        if per_second >= scale:
            per_second, unit = per_second / scale, prefix + ("B" if unit == "bytes" else " " + unit)
            break
    return f"{per_second:.3g} {unit}/s"


def lines(measurement):
    unit, rows = measurement["unit"], measurement["contenders"]
    others = [row for row in rows if row["role"] == "limit"]
    others = others or sorted((row for row in rows if row["role"] == "peer"),
                              key=lambda row: -row["median_per_s"])
    for row in rows:
        if row["role"] != "ours":
            continue
        middle = row["median_per_s"]
        least, most = (100 * row[name] / middle for name in ("least_per_s", "most_per_s"))
        spread = f"{least:.0f}%..{most:.0f}%"
        name = f"{measurement['name']}: {row['contender']}"
        cells = [name, rate(middle, unit), spread, "", "", ""]
        if others:
            ratio = row.get("of_the_limit", middle / others[0]["median_per_s"])
            cells[3:] = [others[0]["contender"], rate(others[0]["median_per_s"], unit),
                         f"{ratio:.2f}"]
        yield "| " + " | ".join(cells) + " |"


def main():
    for name in sys.argv[1:]:
        result = json.loads(pathlib.Path(name).read_text(encoding="utf-8"))
        if not result["measurements"]:
            continue
        print(f"\n### {result['bench']}\n\n"
              "| work | Varve | spread | beside | its figure | ratio |\n"
              "|---|---|---|---|---|---|")
        for measurement in result["measurements"]:
            print("\n".join(lines(measurement)))


if __name__ == "__main__":
    main()
