// SPDX-License-Identifier: MIT OR Apache-2.0
// The sealed segments of the server that is being recorded, as they were listed at one moment.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "remote/record/row_mark.hpp"
#include "remote/remote_archive.hpp"

namespace varve::serve {

class SourceArchive {
 public:
  // Segments with consecutive numbers.
  struct Run {
    std::uint64_t first_seq = 0;
    std::uint64_t last_seq = 0;
    bool after_hole = false;  // segments are missing between the previous run and this one
  };

  static Result<SourceArchive> open(const RemoteAddress& server, const RemoteOptions& options);

  // Whether no sealed segment has ever had rows. first_seq() is 0 then.
  bool empty() const { return segments_.empty(); }
  std::uint64_t first_seq() const { return empty() ? 0 : segments_.front().bounds.min_seq; }
  // The first run that ends after `seq`.
  std::optional<Run> run_after(std::uint64_t seq) const;
  bool has_rows_since(std::int64_t time_us) const;

  // The seq of the first row that was witnessed at or after the time; nullopt if none is sealed.
  Result<std::optional<std::uint64_t>> seq_at(std::int64_t time_us);
  // The row with this seq or, if there is none, a row close to it.
  Result<std::optional<RowMark>> row_near(std::uint64_t seq);

  // Visits the matching rows in order. A block that cannot be fetched ends the scan with its error.
  // So does a damaged one, unless `skipped` is set; it is then told of the damage.
  Result<void> read(const Predicate& predicate, const EventVisitor& visit,
                    const std::function<void(const Error&)>& skipped = {});

 private:
  Result<StoreView*> view();

  std::string url_;
  RemoteOptions options_;
  std::vector<RemoteSegment> segments_;  // those with bounds
  std::vector<Run> runs_;
  std::unique_ptr<StoreView> view_;  // opened on first use
};

}  // namespace varve::serve
