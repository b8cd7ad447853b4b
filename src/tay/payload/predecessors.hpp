// SPDX-License-Identifier: MIT OR Apache-2.0
// How the definition of a *dependent* names its *predecessors*, the jobs that it waits for:
//
//   worker_key  "after:" and the task
//   args        the job's own, "varve:after" with the ids in hex, and any "varve:always": true
//
// A server that knows nothing of this finds no worker for that key, and so cannot start the job
// early. It would ignore a side file. A definition that has only a part of this form is an ordinary
// one.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "tay/payload/event.hpp"
#include "tay/payload/map_fields.hpp"
#include "varve/json.hpp"
#include "varve/result.hpp"

namespace varve::tay {

inline constexpr std::string_view k_dependent_prefix = "after:";
// Their ids take 350 KB of the 512 KiB that a job's arguments may have.
inline constexpr std::size_t k_max_predecessors = 10'000;

struct Predecessors {
  std::vector<Id> ids;  // sorted and distinct; empty for an ordinary job
  bool always = false;  // the job also starts if one of them has failed
};

// The ids in the list `key`, sorted and distinct. Any other value makes `in` bad.
std::vector<Id> read_job_ids(MapFields& in, std::string_view key);
Json job_ids_json(std::span<const Id> ids);

Predecessors predecessors_of(const DefinitionView& definition);

// Appends the definition of a dependent, or an ordinary one if `after` is empty.
// ErrorCode::invalid_argument if it would not be read back as the same.
Result<void> encode_dependent(DefinitionFields fields, const Predecessors& after, Bytes& out);
// The reverse: a dependent's definition as workers and people see it, with its own task and
// arguments.
Bytes plain_definition(const DefinitionView& dependent);

}  // namespace varve::tay
