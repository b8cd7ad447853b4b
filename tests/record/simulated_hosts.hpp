// SPDX-License-Identifier: MIT OR Apache-2.0
// A network of events, and Jetstream servers that each see it with their own seqs and clock.
#pragma once

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <format>
#include <map>
#include <print>
#include <random>
#include <string>
#include <vector>

#include "base/json_writer.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/stream_line.hpp"
#include "record/record.hpp"
#include "record/record_world.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/jss.hpp"

namespace varve::serve::test {

inline constexpr std::int64_t k_minute = 60'000'000;
inline constexpr std::int64_t k_hour = 60 * k_minute;
inline constexpr std::int64_t k_day = 24 * k_hour;

// An event is named by its index, which is also its revision or the "time" of its body.
struct TrueEvent {
  enum class Kind : std::uint8_t { create, update, remove, identity, account_deletion };
  enum class Oddity : std::uint8_t { none, fraction, wrong_cid };

  std::int64_t time_us = 0;
  Kind kind = Kind::create;
  std::size_t account = 0;
  std::size_t path = 0;  // the index of the create
  Oddity oddity = Oddity::none;
  std::optional<std::size_t> superseded_by = {};
  bool was_missed = false;  // by a host
  bool was_sent = false;    // to the recorder

  bool is_commit() const { return kind <= Kind::remove; }
  bool has_record() const { return kind <= Kind::update; }
};
using Truth = std::vector<TrueEvent>;

// Hosts miss commits of these accounts, and resync them.
inline constexpr std::size_t k_first_drifting = 50;
inline constexpr std::size_t k_drifting_accounts = 3;
inline bool is_drifting(std::size_t account) {
  return account >= k_first_drifting && account < k_first_drifting + k_drifting_accounts;
}

inline std::string tid_of(std::int64_t time_us) {
  std::string text;
  for (int shift = 60; shift >= 0; shift -= 5) {
    text += "234567abcdefghijklmnopqrstuvwxyz"[((time_us << 10) >> shift) & 31];
  }
  return text;
}

// The members that both streams put into the object of the event's kind.
inline std::string members_of(const TrueEvent& event, std::size_t index, const std::string& rev,
                              bool with_cid) {
  if (!event.is_commit()) {
    return std::format(R"("time":"{}",{})", index,
                       event.kind == TrueEvent::Kind::identity
                           ? R"("handle":"someone.example.org")"
                           : R"("active":false,"status":"deleted")");
  }
  constexpr std::array k_operations{"create", "update", "delete"};
  std::string text =
      std::format(R"("operation":"{}","collection":"org.example.post","rkey":"k{}","rev":"{}")",
                  k_operations.at(static_cast<std::size_t>(event.kind)), event.path, rev);
  if (event.has_record()) {
    text += std::format(R"(,"record":{{"n":{}{}}})", index,
                        event.oddity == TrueEvent::Oddity::fraction ? ".5" : "");
  }
  return text + (with_cid && event.oddity == TrueEvent::Oddity::wrong_cid ? R"(,"cid":"b")" : "");
}

class SimulatedHost {
 public:
  enum class Version : std::uint8_t { v2_with_archive, v2, legacy };
  enum class Trouble : std::uint8_t { none, outage, stall, proxy, jumps };
  struct Row {
    std::size_t index = 0;
    std::int64_t time_us = 0;
    std::optional<std::size_t> resync_rev = {};  // of a sync, or of a row that restates the event
    bool is_sync = false;
    unsigned pause_steps = 0;  // the host does nothing else for so long after this row

    bool is_downloaded = false;

    bool restates() const { return resync_rev && !is_sync && !is_downloaded; }
  };
  static constexpr std::int64_t k_look_back_us = 36 * k_hour;
  static constexpr std::size_t k_archived_days = 3;

  SimulatedHost(Truth& events, Version kind, std::uint64_t first, std::int64_t skew)
      : version(kind), first_seq(first), skew_us(skew), truth_(events) {}

  // Reads from the relay. After an outage it catches up slowly, and the events get late times.
  void step(std::int64_t now_us) {
    constexpr std::size_t k_events_per_step = 8;
    now_us_ = now_us + skew_us;
    trouble = now_us < trouble_until_us ? trouble : Trouble::none;
    for (; next_ < truth_.size(); ++next_) {
      read_event(next_);
    }
    if (!diverged_.empty() && dice() % 2 == 0) {
      for (const auto& [account, rev] : std::exchange(diverged_, {})) {
        resync(account, rev);
      }
    }
    pause_steps_ -= pause_steps_ != 0 ? 1 : 0;
    for (std::size_t n = 0; !unread_.empty() && (n < k_events_per_step || is_resyncing()) &&
                            is_up() && pause_steps_ == 0;
         unread_.pop_front()) {
      Row row = unread_.front();
      row.time_us = row.restates() ? log.back().time_us : now_us_ + static_cast<std::int64_t>(n++);
      pause_steps_ = row.pause_steps;
      log.push_back(row);
    }
  }
  bool is_resyncing() const { return !unread_.empty() && unread_.front().restates(); }
  void note_sent(std::size_t at) { truth_[log[at].index].was_sent |= !log[at].resync_rev; }

  // Before the first step(): stores the account's records under its revision, without a sync.
  void download(std::size_t account, std::int64_t now_us) {
    downloaded_[account] = truth_.size();
    const std::size_t rev = revision(account);
    for (std::size_t index = 0; index <= rev; ++index) {
      if (const TrueEvent& event = truth_[index];
          event.account == account && event.has_record() && !event.superseded_by) {
        log.push_back({index, now_us + skew_us, rev, false, 0, true});
      }
    }
  }
  // Directly after step().
  void resync(std::size_t account) { resync(account, revision(account)); }

  // Loses the rows that were not durable, and reads them again in another order. A resync that it
  // has lost in part begins again.
  void crash(std::size_t rows) {
    std::ptrdiff_t lost = std::ranges::find_if_not(unread_, &Row::restates) - unread_.begin();
    for (std::size_t n = 0; (n < rows || is_resyncing()) && log.size() > sealed_; ++n, ++lost) {
      unread_.push_front(log.back());
      log.pop_back();
    }
    std::ranges::stable_sort(std::ranges::find_if_not(unread_, &Row::restates),
                             unread_.begin() + lost, {},
                             [&](const Row& row) { return truth_[row.index].account; });
    ++boots;
  }

  Result<void> seal() {
    if (version != Version::v2_with_archive || sealed_ == log.size()) {
      return {};
    }
    if (sealed_ == 0) {
      VARVE_TRY(jss::Writer::create(disk_, "/archive"));
    }
    VARVE_ASSIGN(const auto writer, jss::Writer::open(disk_, "/archive", {.threads = 1}));
    RemoteSegment segment;
    segment.index = segments.empty() ? 0 : segments.back().index + 1;
    segment.bounds = {first_seq + sealed_, first_seq + log.size() - 1, log[sealed_].time_us,
                      log.back().time_us};
    jss::StreamLineParser parser(jss::StreamLineParser::UnknownKeys::refuse, jss::OddValues::store);
    for (; sealed_ < log.size(); ++sealed_) {
      parser.recognizes(line(sealed_, false));
      VARVE_ASSIGN(const auto event, parser.take());
      VARVE_TRY(writer->append(*event));
    }
    VARVE_ASSIGN(const auto name, writer->seal());
    segment.name = *name;
    segments.push_back(segment);
    if (segments.size() > k_archived_days && downloaded_.empty()) {
      VARVE_TRY(disk_.erase("/archive/" + segments.front().name));
      segments.erase(segments.begin());
    }
    return {};
  }
  Result<std::unique_ptr<StoreView>> archive() { return jss::format().open(disk_, "/archive", {}); }

  bool is_up() const { return trouble != Trouble::outage; }
  std::size_t first_since(std::int64_t time_us) const {
    return static_cast<std::size_t>(std::ranges::lower_bound(log, time_us, {}, &Row::time_us) -
                                    log.begin());
  }
  // The first row that the stream replays, and the first that the host has at all.
  std::size_t floor() const { return first_since(now_us_ - k_look_back_us); }
  std::size_t oldest() const {
    return segments.empty()
               ? floor()
               : std::min<std::size_t>(floor(), segments[0].bounds.min_seq - first_seq);
  }

  std::string line(std::size_t at, bool with_cid = true) const {
    const Row& row = log[at];
    TrueEvent event = truth_[row.index];
    event.kind = row.resync_rev ? TrueEvent::Kind::create : event.kind;
    // Only TIDs show that a record is old.
    const std::size_t commit = row.resync_rev.value_or(row.index);
    const std::string rev =
        downloaded_.empty() ? std::format("{:013}", commit)
                            : tid_of(truth_[commit].time_us + static_cast<std::int64_t>(commit));
    const std::string members = row.is_sync ? std::format(R"("rev":"{}")", rev)
                                            : members_of(event, row.index, rev, with_cid);
    const char* const kind = row.is_sync                               ? "sync"
                             : event.is_commit()                       ? "commit"
                             : event.kind == TrueEvent::Kind::identity ? "identity"
                                                                       : "account";
    const std::string did = std::format(R"("did":"did:plc:u{}")", event.account);
    const std::string body = std::format(R"("{}":{{{}}})", kind, members);
    if (version == Version::legacy) {
      return std::format(R"({{{},"time_us":{},"kind":"{}",{}}})", did, log[at].time_us, kind, body);
    }
    std::string time;
    base::append_rfc3339(time, log[at].time_us);
    std::erase(time, '"');
    return std::format(R"({{"$type":"message","payload":{{"$type":"network.bsky.jetstream.)"
                       R"(subscribeEvents#{}",{},"seq":{},"time":"{}",{}}}}})",
                       kind, did, first_seq + at, time,
                       event.is_commit() && !row.is_sync ? members : body);
  }

  std::size_t account_at(std::size_t at) const { return truth_[log[at].index].account; }

  const Version version;
  const std::uint64_t first_seq;
  const std::int64_t skew_us;
  std::vector<Row> log;
  std::vector<RemoteSegment> segments;
  Trouble trouble = Trouble::none;
  std::int64_t trouble_until_us = 0;
  unsigned boots = 0;
  bool limits_replays = false;
  unsigned dropped_replays = 0;
  std::mt19937_64 dice;

 private:
  std::size_t revision(std::size_t account) const {
    std::size_t index = truth_.size() - 1;
    while (truth_[index].account != account || !truth_[index].is_commit()) {
      --index;
    }
    return index;
  }

  // A host that has missed a commit ignores the account until it has resynced it.
  void read_event(std::size_t index) {
    TrueEvent& event = truth_[index];
    if (downloaded_.contains(event.account) && index < downloaded_[event.account]) {
      return;
    }
    if (version == Version::legacy || !is_drifting(event.account) ||
        (!diverged_.contains(event.account) && dice() % 6 != 0)) {
      unread_.push_back({index});
      return;
    }
    event.was_missed = true;
    diverged_[event.account] = index;
  }

  void resync(std::size_t account, std::size_t rev) {
    const std::size_t first = unread_.size();
    unread_.push_back({rev, 0, rev, true});
    for (std::size_t index = 0; index <= rev; ++index) {
      const TrueEvent& event = truth_[index];
      if (event.account == account && event.has_record() && !event.superseded_by) {
        unread_.push_back({index, 0, rev});
      }
    }
    if (dice() % 5 == 0) {
      unread_[first + dice() % (unread_.size() - first)].pause_steps = 8;  // 40 minutes
    }
  }

  Truth& truth_;
  std::map<std::size_t, std::size_t> diverged_;    // the revision of each such account
  std::map<std::size_t, std::size_t> downloaded_;  // the first event that each download lacks
  unsigned pause_steps_ = 0;
  std::int64_t now_us_ = 0;
  std::size_t next_ = 0;
  std::deque<Row> unread_;
  std::size_t sealed_ = 0;
  io::SimulatedFileSystem disk_{{.record = false}};
};

// Sends a few messages at a time, and lets time pass when it has none.
class SimulatedStream final : public MessageStream {
 public:
  SimulatedStream(RecordWorld& world, SimulatedHost& host, std::size_t from, bool outdated,
                  unsigned& jumps, const std::string& target)
      : world_(world),
        host_(host),
        boot_(host.boots),
        at_(from),
        outdated_(outdated),
        jumps_(jumps),
        target_(target + '&') {}

  Result<void> receive(SocketMessages& out, std::chrono::milliseconds wait) override {
    using Trouble = SimulatedHost::Trouble;
    const std::size_t most = host_.trouble == Trouble::jumps ? 3 : 16;
    const auto send = [&](const std::string& text) {
      out.entries.push_back({out.bytes.size(), text.size()});
      out.bytes += text;
      if (std::getenv("VARVE_RECORD_EVENTS") != nullptr) {
        std::print("{}\n", text);
      }
    };
    if (!host_.is_up() || host_.boots != boot_ || host_.trouble == Trouble::proxy || has_jumped_) {
      return fail(ErrorCode::io, "network", "the server closed the connection");
    }
    if (std::exchange(outdated_, false)) {
      send(R"({"$type":"message","payload":{"$type":"network.bsky.jetstream.subscribeEvents#info",)"
           R"("name":"OutdatedCursor"}})");
    }
    if (host_.limits_replays && std::exchange(was_full_, false)) {
      world_.nap(wait);
      if (host_.dice() % 4 == 0) {
        ++host_.dropped_replays;
        return fail(ErrorCode::io, "network", "the server closed the connection");
      }
      return receive(out, wait);
    }
    while (host_.trouble != Trouble::stall && at_ < host_.log.size() && out.entries.size() < most) {
      if (target_.contains("dids=") &&
          !target_.contains(std::format("u{}&", host_.account_at(at_)))) {
        ++at_;
        continue;
      }
      host_.note_sent(at_);
      send(host_.line(at_++));
    }
    was_full_ = out.entries.size() == most;
    if (host_.trouble == Trouble::jumps && at_ + 1 < host_.log.size()) {
      send(host_.line(host_.log.size() - 1));  // a live event overtakes the replay
      has_jumped_ = true;
      ++jumps_;
    }
    if (out.entries.empty()) {
      world_.nap(wait);
    }
    return {};
  }

 private:
  RecordWorld& world_;
  SimulatedHost& host_;
  unsigned boot_;
  std::size_t at_;
  bool outdated_;
  bool was_full_ = false;
  bool has_jumped_ = false;
  unsigned& jumps_;
  std::string target_;
};

}  // namespace varve::serve::test
