// SPDX-License-Identifier: MIT OR Apache-2.0
// Recognizes an event that arrives again, from either stream or from an archive.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <unordered_set>
#include <vector>

#include "varve/jss_event.hpp"
#include "varve/store.hpp"

namespace varve::serve {

struct RowMark {
  std::uint64_t seq = 0;
  std::int64_t witnessed_at = 0;
  std::int64_t display_time = 0;
  std::uint64_t content = 0;  // a hash of the fields that both streams carry unchanged

  static RowMark of(const jss::Event& event);
  // Ignores the seq. One time suffices: v1 carries only the display time, which can be patched.
  bool same_event(const RowMark& other) const {
    return content == other.content &&
           (witnessed_at == other.witnessed_at || display_time == other.display_time);
  }
};

// Whether `time` is later than `other` by more than the clock of one server can step back.
bool is_much_later(std::int64_t time, std::int64_t other);

// The last events of a stream without seqs, whose repeats can only be recognized by content.
class RecentEvents {
 public:
  static constexpr std::size_t k_size = 4096;
  // Returns false if the event is already among them.
  bool insert(const RowMark& mark);

 private:
  std::deque<std::uint64_t> order_;
  std::unordered_set<std::uint64_t> keys_;
};

// Takes the rows of one batch, whose views are valid during the call. False stops the scan.
using EventVisitor = std::function<Result<bool>(std::span<const jss::Event>)>;

// Scans the log of a jss store. The columns of `request` are ignored.
Result<void> scan_events(StoreView& view, ScanRequest request, FindingSink& findings,
                         const EventVisitor& visit);
// The marks of the first `limit` readable rows that match, or with `reverse` of the last ones.
Result<std::vector<RowMark>> scan_marks(StoreView& view, const Predicate& predicate,
                                        std::uint64_t limit, bool reverse = false);

}  // namespace varve::serve
