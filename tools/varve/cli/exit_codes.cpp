// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/exit_codes.hpp"

#include <algorithm>
#include <array>

namespace varve::cli {

namespace {

constexpr std::array k_table{
    ExitCode{0, "success; any store that was read is clean"},
    ExitCode{1,
             "torn: the log ends in an incomplete or unverifiable unit; everything before it is "
             "verified"},
    ExitCode{
        2,
        "damaged: committed data is corrupt or breaks a format rule; for `cat`, `export`, `sql`: "
        "some data could not be read (see stderr); for `state`: the format rejects the log"},
    ExitCode{3, "unknown: unsupported version, dialect or encryption, or a limit was reached"},
    ExitCode{4, "`diff` found differences"},
    ExitCode{64, "usage error"},
    ExitCode{66,
             "the path does not exist or is not a store of a known format; or the log does not "
             "continue where a reader stopped"},
    ExitCode{70, "a bug in Varve"},
    ExitCode{
        73,
        "the output cannot be created or already exists (nothing is overwritten without --force)"},
    ExitCode{74, "I/O error"},
    ExitCode{75, "the store is locked or changing too fast; try again later"},
    ExitCode{77, "permission denied"},
    ExitCode{130, "interrupted by Ctrl-C (143: by SIGTERM, 129: by SIGHUP)"},
};

// 20, 30 and 10 are 2, 3 and 1 in the scheme of `verify --exit-codes hms`.
constexpr std::array k_precedence{70, 74, 77, 66, 73, 75, 64, 2, 20, 3, 30, 1, 10, 0};

}  // namespace

std::span<const ExitCode> exit_codes() { return k_table; }

int combined_exit_code(int so_far, int next) {
  const auto rank = [](int code) {
    return std::find(k_precedence.begin(), k_precedence.end(), code) - k_precedence.begin();
  };
  return rank(next) < rank(so_far) ? next : so_far;
}

}  // namespace varve::cli
