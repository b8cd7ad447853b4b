// SPDX-License-Identifier: MIT OR Apache-2.0
// What a feed does after one of its parts has failed. The recorder and the exporter wait out the
// faults of their servers by themselves, so those never come here.
#pragma once

#include <cstdint>

#include "varve/result.hpp"

namespace varve::feed {

// Within a day of one run. More would hide a failing disk, or a program that overwrites the files.
inline constexpr unsigned k_max_recent_repairs = 3;

enum class Part : std::uint8_t { preparation, recorder, exporter, check, repair };

enum class ArchiveContent : std::uint8_t {
  rows,        // some can be read, or that is unknown
  no_rows,     // it has segments, but no readable row
  no_segments  // or no directory
};

struct FaultFacts {
  Part part = Part::recorder;
  Error error = {};
  ArchiveContent content = ArchiveContent::rows;
  bool had_archive = true;      // otherwise the recorder has failed before it could create one
  unsigned recent_repairs = 0;  // including the times that the archive was lost
  bool ends_by_itself = false;  // a caller waits for the run
};

enum class Remedy : std::uint8_t {
  stop,             // with the error, for a person
  give_up,          // likewise, although a single such fault would be repaired
  wait_for_space,   // and start again
  repair,           // the archive
  replace_archive,  // set its remains aside, and begin a new one
};

Remedy judge_fault(const FaultFacts& facts);

// Whether the error says that the command does not fit the database or the archive's source.
bool refuses_command(const Error& error);

}  // namespace varve::feed
