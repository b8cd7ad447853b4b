# SPDX-License-Identifier: MIT OR Apache-2.0
"""A type that a document would store incompletely is an error, and no other type draws a warning.

Each error names the type and VARVE_KLADDE_ALLOW, without -Werror and for installed headers too.
Without VARVE_TEST_FULL=1, only installed headers are tried.

Usage: compile_lossy_types.py COMPILER INCLUDE_DIRECTORY
"""

import os
import re
import subprocess
import sys

FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0"
PROGRAM = """
#include <cstdint>
#include <strings.h>
#include <varve/kladde_document.hpp>
using std::string;
using Uuid = std::array<std::uint8_t, 16>;

struct User { string name; VARVE_KLADDE_CHECKED_STRUCT(User, name) };
struct Padded { string name; bool open = false; VARVE_KLADDE_CHECKED_STRUCT(Padded, name, open) };
struct Nothing { VARVE_KLADDE_CHECKED_STRUCT(Nothing) };
struct Extra { int extra = 0; };

struct Customer : User { int credit = 0; };
struct InPadding : Padded { bool hidden = false; };
struct OnNothing : Nothing { char mark = 0; };
struct TwoBases : User, Extra {};
struct Constructed final : User { Constructed() {} int credit = 0; };
struct Alternative : User { int credit = 0; };
struct Coloured : std::vector<int> { int colour = 0; };
struct Counted : std::map<int, int> { int hits = 0; };
struct Pasted { string name; int credit = 0; VARVE_KLADDE_CHECKED_STRUCT(User, name) };
template <class T>
struct Leaky { T kept; std::optional<string> lost; VARVE_KLADDE_CHECKED_STRUCT(Leaky, kept) };
template <class T>
struct Built { Built() {} T kept; string lost; VARVE_KLADDE_CHECKED_STRUCT(Built, kept) };
template <int N>
struct Sized { int kept; int lost; VARVE_KLADDE_CHECKED_STRUCT(Sized, kept) };
struct NoCase {
  bool operator()(const string& a, const string& b) const {
    return strcasecmp(a.c_str(), b.c_str()) < 0;
  }
};
struct ByTens { bool operator()(int a, int b) const { return a / 10 < b / 10; } };
struct SameTens { bool operator()(int a, int b) const { return a / 10 == b / 10; } };
struct SameSign { bool operator()(int a, int b) const { return (a < 0) == (b < 0); } };
struct Hash { template <class K> std::size_t operator()(const K&) const { return 0; } };
enum class Progress { open, paid, refunded };
VARVE_KLADDE_ENUM(Progress, open, paid)
struct Foreign { int kept[2]; int lost; };
VARVE_KLADDE_DECLARE(Foreign, kept)
using Lossy = std::tuple<
    Progress, Foreign,
    std::vector<Customer>, InPadding, OnNothing, TwoBases, std::optional<Constructed>,
    std::variant<int, Alternative>, Coloured, Counted, Pasted, Leaky<int>, Built<int>, Sized<3>,
    std::map<string, int, NoCase>, std::set<int, ByTens>,
    std::unordered_map<int, int, Hash, SameTens>, std::unordered_set<int, Hash, SameSign>,
    std::map<std::int64_t, int, std::less<short>>, std::multimap<int, int>,
    std::unordered_multimap<int, int>>;

struct Alias : Padded { bool is_open() const { return open; } };
struct Virtual : Padded { virtual ~Virtual() = default; };
struct Cached { int kept = 0; int cache = 0; VARVE_KLADDE_STRUCT(Cached, kept) };
struct Partial : User { int cache = 0; VARVE_KLADDE_STRUCT(Partial, name) };
struct Later;
struct Listed : User {
  std::optional<string> note;
  std::variant<std::monostate, int, string> tag;
  std::tuple<int> single;
  std::vector<Later> later;
  VARVE_KLADDE_CHECKED_STRUCT(Listed, name, note, tag, single, later)
};
struct Early { std::optional<std::vector<Later>> later; VARVE_KLADDE_CHECKED_STRUCT(Early, later) };
struct Elsewhere;  // never complete in this file
struct Declared {
  std::tuple<std::vector<Elsewhere>, int> first;
  std::vector<Elsewhere> second;
  VARVE_KLADDE_CHECKED_STRUCT(Declared, first, second)
};
extern "C" {
struct FromC { int x; VARVE_KLADDE_CHECKED_STRUCT(FromC, x) };
}
int kept = 0;  // shadowed by the macro
class Private {
  int secret = 0;
 public:
  VARVE_KLADDE_CHECKED_STRUCT(Private, secret)
};
struct Later : Padded { Uuid id{}; VARVE_KLADDE_CHECKED_STRUCT(Later, id, name, open) };
template <class T>
struct Box { T value; bool full; VARVE_KLADDE_CHECKED_STRUCT(Box, value, full) };
template <class T>
struct Roomy {
  virtual ~Roomy() = default;
  bool a; T b; bool c; T d; bool e;
  VARVE_KLADDE_CHECKED_STRUCT(Roomy, b, d, a, c, e)
};
struct Path : std::vector<int> { using vector::vector; };
struct Index : std::unordered_map<int, int> {};
struct Shortest {
  bool operator()(const string& a, const string& b) const {
    return a.size() != b.size() ? a.size() < b.size() : a < b;
  }
};
struct Accepted : User { int cache = 0; };
enum Sides { left, right, side_count };
VARVE_KLADDE_ENUM(Sides, left, right,)
extern "C" {
enum Light { off, on };
VARVE_KLADDE_ENUM(Light, off, on)
}
struct Outer {
  struct Inner {
    int kept;
    VARVE_KLADDE_RENAMED(first, second, kept)
    VARVE_KLADDE_CHECKED_STRUCT(Inner, kept)
    VARVE_KLADDE_REMOVED(third, fourth)
  } kept;
  VARVE_KLADDE_CHECKED_STRUCT(Outer, kept)
  VARVE_KLADDE_RENAMED(first, kept)
};
struct Arrays : User {
  char serial[12];
  User owners[2][3];
  VARVE_KLADDE_CHECKED_STRUCT(Arrays, name, serial, owners)
};
struct Memory { char bytes[5000]; int used; };
VARVE_KLADDE_DECLARE(Memory, bytes, used)
VARVE_KLADDE_ALLOW(Sides)
VARVE_KLADDE_ALLOW(Shortest)
VARVE_KLADDE_ALLOW(Accepted)
VARVE_KLADDE_ALLOW(std::multimap<int, bool>)
using Complete = std::tuple<
    Alias, Virtual, Cached, Partial, Listed, Early, Private, Box<std::optional<int>>, Box<User>,
    Path, Index, Accepted, std::multimap<int, bool>, std::map<string, int, Shortest>,
    std::map<string, int, std::less<>>, std::set<int, std::greater<int>>,
    std::set<string, std::ranges::less>, std::unordered_map<Uuid, int, Hash>,
    std::unordered_set<string, Hash, std::equal_to<>>, varve::kladde::PackedVector<int>,
    std::deque<bool>, Roomy<string>, Roomy<bool>, Roomy<short>, Sides, Light, Outer,
    Arrays, Memory>;

int main() {
  const auto complete = varve::kladde::Migrations<Complete>();
  using Multimap = varve::kladde::Ref<std::multimap<int, bool>>;
  [[maybe_unused]] const auto read = [](const Multimap& map) { return map.get(); };
  return varve::kladde::Document<Lossy>::types().empty();
}
"""
EXPECTED = {
    "undeclared_derived_struct": [
        "Alternative",
        "Constructed",
        "Customer",
        "InPadding",
        "OnNothing",
        "TwoBases",
    ],
    "unlisted_member": ["Built", "Leaky", "Pasted", "Sized"],
    "undeclared_member": ["Foreign"],
    "container_with_members": ["Coloured", "Counted"],
    "own_key_comparison": ["ByTens", "NoCase", "SameSign", "SameTens", "std::less"],
    "repeated_keys": ["std::multimap", "std::unordered_multimap"],
    "switch": ["refunded"],
}
# The function that has the assertion, and its type, as g++ and clang print them.
NAMED = re.compile(
    r"instantiation of .*?detail::(?P<kind>\w+)(?:\(\) \[with T = |<)(?P<name>[\w:]+)"
)
ADVICE = re.compile(r"error: static assertion failed.*VARVE_KLADDE_ALLOW\(type\)")
FORGOTTEN = re.compile(r"error: enumeration value .(?P<name>\w+). not handled in (?P<kind>switch)")
FLAGS = (
    "-std=c++23 -fsyntax-only -fno-exceptions -fno-rtti "
    "-Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wno-sign-conversion"
)


def refused_types(said: str) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for match in [*NAMED.finditer(said), *FORGOTTEN.finditer(said)]:
        kind, name = match.group("kind", "name")
        if kind in EXPECTED:
            found[kind] = sorted([*found.get(kind, []), name])
    return found


def main() -> None:
    compiler, include = sys.argv[1:]
    no_limit = "-ferror-limit=0" if "clang" in os.path.basename(compiler) else "-fmax-errors=0"
    errors = sum(len(names) for names in EXPECTED.values())
    for option in ("-I", "-isystem") if FULL else ("-isystem",):
        command = [compiler, *FLAGS.split(), no_limit, option, include, "-xc++", "-"]
        done = subprocess.run(command, input=PROGRAM, capture_output=True, text=True, check=False)
        said = done.stderr
        checks = {
            "the types": refused_types(said) == EXPECTED,
            "one error each": said.count("error: ") == errors and "warning: " not in said,
            "the advice": len(ADVICE.findall(said)) == errors - len(EXPECTED["switch"]),
            "the advice for an enum": "list_every_enumerator_or_write_VARVE_KLADDE_ALLOW" in said,
        }
        if wrong := [name for name, passed in checks.items() if not passed]:
            sys.exit(f"{said}\nwith {option}, wrong: {wrong}; refused: {refused_types(said)}")


if __name__ == "__main__":
    main()
