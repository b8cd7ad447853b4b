// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/archive/takedown_watch.hpp"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "base/bytes.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/payload/row_identity.hpp"
#include "jss/read/gap_notes.hpp"
#include "record/stream/row_mark.hpp"

namespace varve::serve {

namespace {

// About 10 MiB, or a day of the whole network.
constexpr std::size_t k_max_watched_takedowns = 32'768;

// Whether the list of gaps or the segments' names and headers show that the archive has lost rows
// between these two.
bool has_loss_between(const jss::Archive& archive, std::uint64_t first, std::uint64_t last) {
  const jss::Member* previous = nullptr;
  for (const jss::Member& segment : archive.members()) {
    if (segment.head.fault) {
      continue;  // it counts as missing
    }
    const bool is_sealed = segment.head.state == jss::SegmentState::sealed;
    const std::uint64_t max_seq = is_sealed ? segment.head.header.max_seq : UINT64_MAX;
    if (previous != nullptr && jss::missing_between(*previous, segment)) {
      return true;
    }
    if (max_seq >= last) {
      break;
    }
    if (previous != nullptr || max_seq >= first) {
      previous = &segment;
    }
  }
  return std::ranges::any_of(archive.gaps(), [&](const model::Gap& gap) {
    return jss::is_own_loss(gap) && gap.overlaps(first, last);
  });
}

// A reader may have seen the account return in rows that are now lost, and a repeated takedown
// would hide it again. A relay passes on no new commit of a hidden account, so such a commit shows
// the return. A record that was fetched or resynced shows nothing, and the takedown then stands.
Result<bool> has_ended_in_lost_rows(StoreView& view, const jss::Archive& archive,
                                    const TakedownWatch::Takedown& takedown) {
  if (!has_loss_between(archive, takedown.seq, takedown.record_seq)) {
    return false;
  }
  const auto is_new_commit = [&](const jss::Event& row) {
    return !is_kind(row.kind, jss::Kind::create_resync) && row.indexed_at == 0 &&
           jss::tid_time_us(row.rev) > takedown.time_us;
  };
  Predicate record;
  record.seq_first = record.seq_last = takedown.record_seq;
  bool has_ended = false;
  VARVE_TRY(scan_readable(view, record, 1, false, [&](std::span<const jss::Event> rows) {
    has_ended = has_ended || std::ranges::any_of(rows, is_new_commit);
    return true;
  }));
  return has_ended;
}

}  // namespace

jss::Event TakedownWatch::Takedown::event() const {
  jss::Event row;
  row.witnessed_at = time_us;
  row.kind = static_cast<std::uint8_t>(jss::Kind::account);
  row.did = did;
  row.payload = base::as_bytes(payload);
  return row;
}

void TakedownWatch::add(const jss::Event& row) {
  const bool is_status = is_kind(row.kind, jss::Kind::account);
  if (!is_status && !jss::is_materialization(row.kind)) {
    return;
  }
  const auto known = hidden_.find(row.did);
  if (known != hidden_.end() && row.seq <= known->second.seq) {
    return;  // it is being read a second time
  }
  if (!is_status) {
    if (known != hidden_.end()) {
      known->second.record_seq = std::max(known->second.record_seq, row.seq);
    }
    return;
  }
  const jss::MarkerBody body = jss::MarkerBody::read(row.payload);
  if (body.active.has_value() && known != hidden_.end()) {
    hidden_.erase(known);
  }
  if (body.is_hidden() && row.seq <= admitted_seq_) {
    const std::string did(row.did);
    hidden_[did] = {did, std::string(base::as_text(row.payload)), row.display_time(), row.seq};
  }
}

// Reads within one segment. Without `through`, that is the active one.
Result<void> TakedownWatch::read(StoreView& view, std::optional<std::uint64_t> through) {
  Predicate rows;
  rows.seq_first = read_seq_ + 1;
  rows.seq_last = through;
  if (hidden_.empty()) {
    rows.terms.push_back({"kind", "account"});  // a record in the same segment expires with it
  }
  std::uint64_t reached = through.value_or(read_seq_);
  VARVE_TRY(scan_readable(view, rows, UINT64_MAX, false, [&](std::span<const jss::Event> events) {
    for (const jss::Event& row : events) {
      add(row);
      reached = std::max(reached, row.seq);
    }
    return true;
  }));
  read_seq_ = reached;
  if (hidden_.size() >= k_max_watched_takedowns && read_seq_ >= last_seq_) {
    admitted_seq_ = std::min(admitted_seq_, read_seq_);
  }
  return {};
}

bool TakedownWatch::has_expiring() const {
  return std::ranges::any_of(hidden_, [&](const auto& one) { return one.second.seq <= last_seq_; });
}

Result<bool> TakedownWatch::prepare(StoreView& view, const jss::Archive& archive,
                                    std::uint64_t last_seq, std::uint64_t max_bytes) {
  last_seq_ = std::max(last_seq_, last_seq);
  if (last_seq_ > admitted_seq_) {
    read_seq_ = std::exchange(admitted_seq_, UINT64_MAX);
  }
  const auto is_settled = [this] { return read_seq_ >= last_seq_ && !has_expiring(); };
  std::uint64_t bytes = 0;
  for (const jss::Member& segment : archive.members()) {
    const jss::SegmentHead& head = segment.head;
    if (head.fault || head.state != jss::SegmentState::sealed || head.header.max_seq <= read_seq_) {
      continue;
    }
    if (is_settled() || bytes >= max_bytes) {
      return is_settled();
    }
    VARVE_TRY(read(view, head.header.max_seq));
    bytes += segment.identity.size_bytes;
  }
  if (!is_settled()) {
    VARVE_TRY(read(view, std::nullopt));
  }
  for (const Takedown& takedown : endangered()) {
    VARVE_ASSIGN(const bool has_ended, has_ended_in_lost_rows(view, archive, takedown));
    if (has_ended) {
      hidden_.erase(takedown.did);
    }
  }
  return true;
}

std::vector<TakedownWatch::Takedown> TakedownWatch::endangered() const {
  std::vector<Takedown> found;
  for (const auto& [did, takedown] : hidden_) {
    if (takedown.seq <= last_seq_ && takedown.record_seq > last_seq_) {
      found.push_back(takedown);
    }
  }
  return found;
}

void TakedownWatch::forget_removed() {
  std::erase_if(hidden_, [this](const auto& one) {
    return one.second.seq <= last_seq_ && one.second.record_seq <= last_seq_;
  });
}

}  // namespace varve::serve
