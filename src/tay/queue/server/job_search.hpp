// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds the jobs that a filter selects, and hands them out in order.
//
// 1. A *pass* checks each job of the table once. It can be made in steps, between which jobs may
//    be added and changed. A removal moves a job, so the caller then begins a new pass.
// 2. The matches wait in a heap, so no step has to sort them all.
// 3. Each match is checked again when it is taken. A job that begins to match after the pass has
//    come by is not found.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tay/payload/map_fields.hpp"
#include "tay/queue/files/error_log.hpp"
#include "tay/queue/files/hold_file.hpp"
#include "tay/state/job_table.hpp"
#include "varve/json.hpp"

namespace varve::tay {

// Ascending in the order of a listing.
using JobRank = std::array<std::uint64_t, 3>;

// An empty member admits all jobs.
struct JobQuery {
  unsigned states = 0;  // a bit for each JobState
  bool only_held = false;
  std::vector<std::string> queues;
  std::optional<std::string> task;
  std::optional<JobId> id;
  std::string error;    // in the message of the last error
  std::string search;   // see job_mentions()
  bool newest = false;  // first, instead of sorted by id
  JobRank after{};

  bool operator==(const JobQuery&) const = default;
};
// From the members of a request; see job_pages.cpp. Errors: invalid_argument, reason `filter`.
Result<JobQuery> read_job_query(MapFields& in);

// Whether the job's arguments, its last error or that error's traceback contain `text`.
bool job_mentions(std::string_view text, const Job& job, ByteSpan args, const ErrorLog& errors);

// What a search reads. Only a query with `search` needs `definition`.
struct JobSource {
  const JobTable& table;
  const ErrorLog& errors;
  const Holds& holds;
  std::function<Result<ByteSpan>(std::uint32_t index)> definition = {};
};

// Every call gets the same source. An error is that of a definition which cannot be read.
class JobSearch {
 public:
  using Index = std::uint32_t;

  // Only the first `wanted` matches are sure to be kept. Once it has them, the pass reads the texts
  // of no later job.
  JobSearch(JobQuery query, const JobTable& table, std::uint64_t wanted);

  // Continues the pass, and returns whether it is complete. The unit of `work` is the check of a
  // job in memory. If there is a `count`, it gets the matches, and none is kept.
  Result<bool> advance(const JobSource& source, std::uint64_t work,
                       const std::function<void(Index)>& count = {});

  // The rest is for a complete pass.

  // Takes the next match. Unset if it has since been removed, or has ceased to match.
  Result<std::optional<Index>> take(const JobSource& source);
  bool is_empty() const { return kept_.empty(); }
  // Whether there are more matches, and all of them can still be taken.
  bool can_continue() const { return !is_empty() && !first_dropped_; }
  // Its `after` is the last match that was taken.
  const JobQuery& query() const { return query_; }
  // `newest`, `next`, and `matches`, which also counts the `taken` ones of this page, and the jobs
  // whose texts were not read.
  Json page_members(std::uint64_t taken) const;

 private:
  // The keys of the query's names, which are valid until a job is added or removed.
  struct Keys {
    std::vector<std::uint32_t> queues;
    std::optional<std::uint32_t> task;
  };
  Keys keys_in(const JobTable& table) const;
  bool has_wanted_fields(const JobSource& source, const Keys& keys, const Job& job) const;
  // Adds the cost of its reads to `spent`.
  Result<bool> has_wanted_texts(const JobSource& source, Index index, std::uint64_t& spent) const;
  void keep(const JobRank& rank);

  JobQuery query_;
  std::uint64_t wanted_;
  Index first_ = 0;  // the pass has yet to check these jobs
  Index end_ = 0;
  std::vector<JobRank> kept_;  // a heap with the lowest rank on top
  std::optional<JobRank> first_dropped_;
  std::uint64_t matches_ = 0;  // that have not been taken
};

// The searches that have more pages. Clients may ask for each page on a new connection, so a search
// is found by its query, whose `after` the client has from the last page. A search that is not
// found only costs another pass.
class PausedSearches {
 public:
  void put(JobSearch search, std::uint64_t now_ms);
  std::optional<JobSearch> take(const JobQuery& query);
  // Drops those that their clients have abandoned.
  void expire(std::uint64_t now_ms);

 private:
  struct Paused {
    JobSearch search;
    std::uint64_t since_ms = 0;
  };
  std::vector<Paused> paused_;  // the oldest first
};

}  // namespace varve::tay
