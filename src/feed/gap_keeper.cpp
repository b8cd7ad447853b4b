// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/gap_keeper.hpp"

#include <algorithm>
#include <map>
#include <ranges>
#include <tuple>
#include <utility>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "jss/format.hpp"
#include "jss/read/gap_notes.hpp"
#include "model/gap_list.hpp"
#include "record/stream/stream_address.hpp"

namespace varve::feed {

namespace {

using database::MissedTime;

constexpr std::int64_t k_first_order_retry_us = serve::in_us(std::chrono::minutes(10));
constexpr std::int64_t k_longest_order_retry_us = serve::in_us(std::chrono::hours(24));

// Whether a loss has taken rows that some fetch had appended.
bool takes_fetched_rows(const model::LogGap& gap, const jss::RecordNote& recorded) {
  return gap.origin == model::GapOrigin::own_loss &&
         std::ranges::any_of(recorded.unplaced, [&](const jss::SeqRange& rows) {
           return gap.overlaps(rows.first, rows.last);
         });
}

bool may_take_listed_rows(const model::LogGap& gap, const jss::RecordNote& recorded) {
  return gap.origin == model::GapOrigin::own_loss &&
         (gap.first <= recorded.history_seq || !recorded.reaches_back_to(gap.first.value_or(0)));
}

auto ask_until(const std::function<bool()>& stop, const auto& ask) -> decltype(ask()) {
  try {
    const base::InterruptScope scope(stop);
    const base::Interruptible allowed(true);
    return ask();
  } catch (const base::Interrupted&) {
    return fail(ErrorCode::io, reasons::k_interrupted, "interrupted");
  }
}

}  // namespace

GapKeeper::GapKeeper(serve::RecordWorld& world, ArchiveHome& home, const FeedOptions& options,
                     SegmentCheck& check, FeedCounters& counters)
    : world_(world),
      home_(home),
      database_(options.database),
      notify_(options.record.notify),
      accepts_gaps_(options.accepts_gaps),
      check_(check),
      counters_(counters),
      inherited_seq_(home.note().inherited_seq),
      doubted_(options.record),
      has_switched_(home.note().settings.has_switched) {}

Result<std::vector<GapKeeper::OpenGap>> GapKeeper::find_open_gaps() {
  VARVE_ASSIGN(const auto view, home_.open_view());
  VARVE_ASSIGN(const auto listed, model::list_gaps(*view));
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*view));
  VARVE_ASSIGN(const auto first, serve::scan_marks(*view, {}, listed.empty() ? 0 : 1));
  VARVE_ASSIGN(const jss::RecordNote recorded, jss::read_record_note(home_.directory()));
  const Note note = home_.note();
  std::map<std::string, std::uint64_t> fetched = note.fetched_gaps;
  for (const model::LogGap& gap : listed) {
    if (!note.fetched_gaps.contains(gap.id()) && takes_fetched_rows(gap, recorded)) {
      std::erase_if(fetched, [&](const auto& one) { return gap.first <= one.second; });
    }
  }
  if (fetched != note.fetched_gaps) {
    // The next order may close the loss, and not reach the gaps whose corrections it took.
    std::ignore = home_.change_note([&](Note& stored) {
      std::erase_if(stored.fetched_gaps, [&](const auto& one) {
        return note.fetched_gaps.contains(one.first) && !fetched.contains(one.first);
      });
    });
  }
  std::int64_t start_us = recorded.from_time_us.value_or(INT64_MIN);
  if (const auto age = note.settings.keep.age) {
    start_us = std::max(start_us, world_.environment.now_us() - age->count());
  }
  std::vector<OpenGap> open;
  // A later table would lack the rows of the first segments.
  const std::string start_key = base::format("start {}", extent.first_segment.value_or(0));
  if (!fetched.contains(start_key)) {
    VARVE_ASSIGN(const auto lines, jss::read_gaps(home_.directory()));
    VARVE_ASSIGN(const bool is_lost, jss::has_lost_start(home_.directory(), extent, lines));
    if (is_lost) {
      const std::int64_t first_us = std::min(first_row_us(), world_.environment.now_us());
      const std::int64_t since_us = note.settings.has_history ? INT64_MIN : start_us;
      if (note.settings.has_listings) {  // a listing needs no time of the stream
        open.push_back({start_key, {first_us, first_us}, true});
      } else if (since_us < first_us) {
        open.push_back({start_key, {since_us, first_us, 0, true}, false});
      }
      if (!open.empty() && !std::exchange(has_reported_lost_start_, true)) {
        notify_("warning: the archive's first segments are missing; their time counts as a gap");
      }
    }
  }
  for (const model::LogGap& gap : listed) {
    // The check of the segments has a missing one repaired first.
    if (gap.origin == model::GapOrigin::missing_segment || fetched.contains(gap.id()) ||
        gap.state == model::Gap::State::accepted) {
      continue;
    }
    VARVE_ASSIGN(const model::GapPlace place, model::place_gap(gap, jss::format(), *view));
    if (model::awaits_recorder(gap, place) ||
        serve::has_expired(gap, place.until_us.value_or(INT64_MAX), extent,
                           first.empty() ? INT64_MIN : first.front().time_us)) {
      continue;
    }
    serve::TimeSpan span{place.since_us.value_or(start_us), place.until_us.value_or(INT64_MAX)};
    span.is_at_start = !place.since_us;
    const bool needs_listing = note.settings.has_listings && may_take_listed_rows(gap, recorded);
    if (!gap.first && !gap.since_us && !gap.until_us) {
      span = {start_us, INT64_MAX, 0, true};  // its line is damaged
    } else if (!needs_listing && takes_fetched_rows(gap, recorded) &&
               gap.first <= std::max(recorded.history_seq, inherited_seq_)) {
      // The rows of a history can be of any time, and those of a refetch of any recorded one.
      span = {note.settings.has_history ? INT64_MIN : start_us, INT64_MAX, 0, true};
    }
    open.push_back({gap.id(), span, needs_listing});
  }
  return open;
}

void GapKeeper::read_gaps_if_changed() {
  const io::FileIdentity list =
      home_.directory().identity_of(jss::k_gaps_note_name).value_or(io::FileIdentity());
  // Retention ends a gap too.
  const std::array version{static_cast<std::int64_t>(list.inode),
                           static_cast<std::int64_t>(list.size_bytes), list.modified_ns,
                           static_cast<std::int64_t>(counters_.record.segments_removed.load())};
  if (version == list_version_) {
    return;
  }
  auto open = find_open_gaps();
  if (!open) {
    return;  // the recorder or the check reports a fault that lasts
  }
  list_version_ = version;
  const base::MutexLock lock(mutex_);
  gaps_.clear();
  for (OpenGap& gap : *open) {
    // The reading may have begun before an order closed it.
    if (!closed_gaps_.contains(gap.key)) {
      gaps_.push_back(std::move(gap));
    }
  }
  count_open_gaps();
}

// A time that both lack counts once.
void GapKeeper::count_open_gaps() {
  std::uint64_t count = missed_.size() + (lacking_histories_ ? lacking_histories_->size() : 0);
  for (const OpenGap& gap : gaps_) {
    const auto overlaps = [&](const MissedTime& time) {
      return time.since_us <= gap.span.until_us && gap.span.since_us <= time.until_us;
    };
    count += std::ranges::any_of(missed_, overlaps) ? 0U : 1U;
  }
  counters_.open_gaps = count;
}

// Readers may not see a row before it is durable.
void GapKeeper::watch_recorder() {
  const bool has_caught_up = counters_.record.caught_up != 0;
  const base::MutexLock lock(mutex_);
  if (!has_caught_up) {
    rows_at_live_end_.reset();
    complete_us_.reset();
    complete_seq_ = 0;
    return;
  }
  if (!rows_at_live_end_) {
    rows_at_live_end_ = counters_.record.recorded;
    // Until the recorder has appended a row, its last seq may be that of a lost one.
    complete_seq_ = rows_at_live_end_ > earlier_rows_ ? counters_.record.last_seq.load() : 0;
  }
  if (!complete_us_ && counters_.record.durable >= *rows_at_live_end_) {
    complete_us_ = std::max(world_.environment.now_us(), counters_.record.last_time_us.load());
  }
}

void GapKeeper::recorder_has_ended() {
  const base::MutexLock lock(mutex_);
  complete_us_ = std::max(world_.environment.now_us(), counters_.record.last_time_us.load());
}

std::optional<std::int64_t> GapKeeper::complete_us() {
  const base::MutexLock lock(mutex_);
  return complete_us_;
}

void GapKeeper::lacks(const std::vector<MissedTime>& missed, bool is_new) {
  const base::MutexLock lock(mutex_);
  if (is_new || missed != missed_) {
    missed_ = missed;
    taken_.missed.reset();
    fetched_.reset();
    count_open_gaps();
  }
}

std::optional<std::int64_t> GapKeeper::recorded_since_us() {
  return jss::read_record_note(home_.directory()).value_or(jss::RecordNote()).from_time_us;
}

std::uint64_t GapKeeper::history_seq() {
  return std::max(counters_.record.history_seq.load(), inherited_seq_);
}

bool GapKeeper::records(std::string_view collection) {
  return home_.note().settings.collections.includes(collection);
}

std::optional<MissedTime> GapKeeper::pause_of(std::string_view collection) {
  const Note note = home_.note();
  const auto pause = note.pauses.find(std::string(collection));
  // Retention may have removed the records from before it.
  if (pause == note.pauses.end() || first_row_us() > pause->second.since_us) {
    return std::nullopt;
  }
  return pause->second;
}

std::optional<MissedTime> GapKeeper::account_pause() {
  const Note note = home_.note();
  return note.settings.lists_accounts ? std::nullopt : note.account_pause;
}

// A margin lets in the rows that the application deleted just before a gap, so it needs a reason.
std::chrono::microseconds GapKeeper::time_margin() {
  return has_switched_ ? serve::RecordOptions().rewind : std::chrono::microseconds(0);
}

// A range begins with the recording, or else with the rewind after a switch or a lost note.
std::chrono::microseconds GapKeeper::rewind_within(std::uint64_t first, std::uint64_t last) {
  const auto recorded = jss::read_record_note(home_.directory()).value_or(jss::RecordNote());
  const bool knows_start = recorded.from_seq || recorded.from_time_us;
  const bool has_rewind = std::ranges::any_of(
      recorded.ranges | std::views::drop(knows_start ? 1 : 0), [&](const jss::SourceRange& range) {
        return first <= range.first_seq && range.first_seq <= last;
      });
  return has_rewind ? serve::RecordOptions().rewind : std::chrono::microseconds(0);
}

void GapKeeper::watch_source(const std::string& first_url) {
  const std::array version{counters_.record.switches.load(), counters_.record.caught_up.load()};
  if (has_switched_ || std::exchange(source_version_, version) == version) {
    return;
  }
  serve::RecordOptions unused;
  const auto first = serve::StreamAddress::parse(first_url, unused);
  const auto recorded = jss::read_record_note(home_.directory());
  if (first && recorded &&
      std::ranges::any_of(recorded->ranges, [&](const jss::SourceRange& range) {
        return range.source != first->server.archive_url();
      })) {
    has_switched_ = true;
    std::ignore = home_.change_note([](Note& note) { note.settings.has_switched = true; });
  }
}

std::optional<database::FetchedTimes> GapKeeper::fetched() {
  const base::MutexLock lock(mutex_);
  return fetched_;
}

Result<database::FetchedRows> GapKeeper::fetched_rows() {
  // The recorder writes its note before the rows that it explains.
  VARVE_ASSIGN(const jss::RecordNote recorded, jss::read_record_note(home_.directory()));
  database::FetchedRows rows;
  for (const jss::SeqRange& range : recorded.unplaced) {
    rows.last_by_first[range.first] = range.last;
  }
  return rows;
}

std::optional<database::Collections> GapKeeper::lacking_histories() {
  const base::MutexLock lock(mutex_);
  return lacking_histories_;
}

void GapKeeper::lacks_history(const database::Collections& collections) {
  const database::Collections known = lacking_histories().value_or(database::Collections());
  database::Collections open;
  for (const std::string& name : collections) {
    const std::string key = "history " + name;
    if (accepts_gaps_) {
      // If the note cannot be written, the next start lists the gap again.
      std::ignore = home_.change_note([&](Note& note) { note.fetched_gaps[key] = 0; });
    }
    if (home_.note().fetched_gaps.contains(key)) {
      continue;
    }
    open.insert(name);
    if (!known.contains(name)) {
      notify_(base::format(
          "warning: {} has more accounts than --max-accounts allows, so its table has no history, "
          "which counts as a gap; raise that limit, or to give up, run the command once with "
          "--accept-gaps --catch-up",
          name));
    }
  }
  const base::MutexLock lock(mutex_);
  lacking_histories_ = std::move(open);
  count_open_gaps();
}

bool GapKeeper::is_due(const OpenGap& gap) const { return !tried_gaps_.contains(gap.key); }

bool GapKeeper::is_due(const MissedTime& time) const {
  return !fetched_ && time.until_us > tried_until_us_;
}

bool GapKeeper::has_order() {
  const base::MutexLock lock(mutex_);
  if (retry_us_ && world_.steady_us() >= *retry_us_) {
    retry_us_.reset();
    tried_gaps_.clear();
    tried_until_us_ = INT64_MIN;
    fetched_.reset();
  }
  const auto due = [this](const auto& one) {
    mutex_.assume_held();
    return is_due(one);
  };
  return std::ranges::any_of(gaps_, due) || std::ranges::any_of(missed_, due);
}

bool GapKeeper::has_unread_order() {
  const base::MutexLock lock(mutex_);
  return std::ranges::any_of(missed_, [this](const MissedTime& time) {
    mutex_.assume_held();
    return is_due(time);
  });
}

// INT64_MAX if there is none, or it cannot be read.
std::int64_t GapKeeper::first_row_us() const { return home_.first_row_us().value_or(INT64_MAX); }

serve::RepairOrder GapKeeper::take_order() {
  // Nothing shows which rows an archive had before its first one.
  const std::optional<std::int64_t> unknown_until_us =
      home_.note().settings.has_listings ? std::optional(first_row_us()) : std::nullopt;
  const base::MutexLock lock(mutex_);
  serve::RepairOrder order;
  taken_ = {};
  for (const MissedTime& time : missed_) {
    if (is_due(time)) {
      order.unread.push_back({time.since_us, time.until_us});
      order.needs_listing |= time.since_us <= unknown_until_us;
      taken_.missed = missed_;
    } else {
      taken_.since_us = std::max(taken_.since_us, time.until_us);
    }
  }
  order.spans = order.unread;
  for (const OpenGap& gap : gaps_) {
    if (is_due(gap)) {
      order.spans.push_back(gap.span);
      order.needs_listing |= gap.needs_listing;
      taken_.gaps.push_back(gap);
    }
  }
  for (const serve::TimeSpan& span : order.spans) {
    taken_.until_us = std::max(taken_.until_us, span.until_us);
  }
  taken_.needs_listing = order.needs_listing;
  return order;
}

void GapKeeper::finish_order(const serve::RepairResult& result) {
  if (result.met_damage) {
    check_.suspect_damage();
  }
  std::vector<std::string> closed;
  std::vector<MissedTime> complete;  // of the database's times
  std::map<std::string, model::Gap::State> states;
  {
    const base::MutexLock lock(mutex_);
    std::int64_t complete_since_us =
        taken_.needs_listing && !result.was_listed ? INT64_MAX : result.complete_since_us;
    // A gap opens again if a later loss has taken its corrections, and they cannot be fetched.
    const auto unfetched = accepts_gaps_ ? model::Gap::State::accepted : model::Gap::State::open;
    for (const OpenGap& gap : taken_.gaps) {
      states[gap.key] =
          gap.span.since_us >= complete_since_us ? model::Gap::State::refetched : unfetched;
    }
    if (accepts_gaps_) {
      complete_since_us = INT64_MIN;
    }
    for (const OpenGap& gap : taken_.gaps) {
      tried_gaps_.insert(gap.key);
      if (gap.span.since_us >= complete_since_us) {
        closed.push_back(gap.key);
        closed_gaps_.insert(gap.key);
      }
    }
    std::erase_if(gaps_, [&](const OpenGap& gap) { return std::ranges::count(closed, gap.key); });
    bool is_complete = closed.size() == taken_.gaps.size();
    if (taken_.missed) {
      fetched_ = {*taken_.missed, std::max(complete_since_us, taken_.since_us), result.last_seq};
      for (const MissedTime& time : *taken_.missed) {
        complete.push_back({std::max(time.since_us, fetched_->complete_since_us), time.until_us});
      }
      if (taken_.missed->front().since_us < complete_since_us) {
        is_complete = false;
        tried_until_us_ = std::max(tried_until_us_, std::min(complete_since_us, taken_.until_us));
      }
    }
    if (!is_complete && !retry_us_) {
      retry_pause_us_ =
          std::clamp(2 * retry_pause_us_, k_first_order_retry_us, k_longest_order_retry_us);
      retry_us_ = world_.steady_us() + retry_pause_us_;
    }
    count_open_gaps();
  }
  // If the list or the note cannot be written, the next start merely fetches them again.
  if (!jss::set_gap_states(home_.directory(), states, result.last_seq)) {
    return;
  }
  std::ignore = home_.change_note([&](Note& note) {
    for (const std::string& key : closed) {
      note.fetched_gaps[key] = result.last_seq;
    }
    for (const MissedTime& time : complete) {
      std::erase_if(note.pauses, [&](const auto& one) {
        const auto& [name, pause] = one;
        return note.settings.collections.includes(name) && time.since_us <= pause.since_us &&
               pause.until_us <= time.until_us;
      });
      // The database has had all of this pause, and an earlier order may have fetched its end.
      if (note.account_pause && !note.settings.lists_accounts &&
          time.since_us <= note.account_pause->since_us &&
          note.account_pause->since_us <= time.until_us) {
        note.account_pause.reset();
      }
    }
  });
}

Result<void> GapKeeper::records_before(const serve::AccountTimes& cuts,
                                       const serve::UriVisitor& visit,
                                       const std::function<bool()>& stop) {
  std::vector<database::AccountCut> accounts;
  for (const auto& [did, time_us] : cuts) {
    accounts.push_back({did, time_us});
  }
  return ask_until(
      stop, [&] { return database::records_before(world_.files, database_, accounts, visit); });
}

Result<std::vector<std::string>> GapKeeper::stored_accounts(const serve::NameSet& collections,
                                                            const std::function<bool()>& stop) {
  const auto is_wanted = [&](std::string_view name) { return collections.includes(name); };
  return ask_until(stop,
                   [&] { return database::stored_accounts(world_.files, database_, is_wanted); });
}

Result<std::vector<serve::ReadAccount>> GapKeeper::read_accounts(
    const std::vector<std::string>& dids, const std::function<bool()>& stop) {
  const auto ask = [&] { return database::account_states(world_.files, database_, dids); };
  VARVE_ASSIGN(const auto states, ask_until(stop, ask));
  std::vector<serve::ReadAccount> accounts;
  accounts.reserve(states.size());
  for (const auto& [did, state] : states) {
    accounts.push_back({did, state.rev, state.hiding, state.collections, state.optimistic});
  }
  return accounts;
}

}  // namespace varve::feed
