// SPDX-License-Identifier: MIT OR Apache-2.0
// The readers of a life that reach an archive through its server.
#pragma once

#include <format>
#include <semaphore>
#include <thread>

#include "mirror/mirror.hpp"
#include "record/record.hpp"
#include "record/record_world.hpp"
#include "tests/life/readers/oracle.hpp"
#include "tests/life/readers/server.hpp"

namespace varve::test {

// A client of the stream that stays connected while it pauses, and reconnects after a gap.
class PausedSubscriber final : public LifeReader, private serve::WebSocket {
 public:
  using LifeReader::LifeReader;
  ~PausedSubscriber() override {
    open_ = false;
    resume_.release();
  }
  bool catch_up() override {
    for (int connections = 0; connections < 100; ++connections) {
      if (thread_.joinable()) {
        resume_.release();
      } else if (!connect()) {
        if (is_unreadable()) {
          return oracle.wait_for_repair({}, false);
        }
        continue;
      }
      idle_.acquire();
      if (open_) {
        is_new_ = false;
        got_.by_payload = true;
        oracle.judge(std::exchange(got_, {}));
        return true;
      }
      thread_.join();
      if (is_unreadable() && replacements_ == store_.done("restore salvage")) {
        return oracle.wait_for_repair({}, false);
      }
      // A paused stream may still have the file open that was corrupted before its salvage.
      if (last_frame_.contains("the archive was replaced") ||
          last_frame_.contains("the archive cannot be read")) {
        oracle.note("refused");
        VARVE_RULE(model, replacements_ != store_.done("restore salvage"), last_frame_);
        return false;
      }
      VARVE_RULE(model, last_frame_.contains(R"("error":"CursorTooOld")"), last_frame_);
      pass(gap_in(last_frame_));
    }
    break_rule(Rule::model, "the stream does not advance: " + last_frame_);
  }

 private:
  bool is_unreadable() const {
    return store_.is_damaged() && last_frame_.contains("the archive cannot be read");
  }
  static model::Gap gap_in(const std::string& frame) {
    std::istringstream words(frame.substr(frame.find("\"record")));
    std::string word;
    model::Gap gap;
    if (frame.contains("records from")) {
      words >> word >> word >> gap.first.emplace();
    } else if (words >> word >> gap.first.emplace() >> word; word == "to") {
      words >> gap.last.emplace();
    } else {
      gap.last = gap.first;
    }
    return gap;
  }
  void pass(const model::Gap& gap) {
    if (!is_new_ || !got_.lines.empty()) {
      got_.breaks.push_back({BreakKind::missing, gap});
    }
    cursor_ = gap.last.value_or(store_.log.records.back().number) + 1;
  }
  bool connect() {
    serve::HttpRequest request;
    request.method = "GET";
    request.parameters.emplace("cursor", std::to_string(cursor_));
    auto accepted = server_.streams->routes().front().accept(request);
    if (const auto* refusal = std::get_if<serve::HttpResponse>(&accepted)) {
      last_frame_ = std::get<std::string>(refusal->body.at(0));
      if (!is_unreadable()) {
        const std::size_t at = last_frame_.find("replayed is ");
        VARVE_RULE(model, at != std::string::npos, last_frame_);
        pass({cursor_, std::stoull(last_frame_.substr(at + 12)) - 1});
      }
      return false;
    }
    open_ = true;
    replacements_ = store_.done("restore salvage");
    thread_ = std::jthread([this, session = std::get<serve::WebSocketSession>(accepted)] {
      session(*this);
      open_ = false;
      idle_.release();
    });
    return true;
  }

  Result<void> send(std::string_view data, bool) override {
    last_frame_ = data;
    if (data.contains("{\"id\":")) {
      got_.lines.push_back(last_frame_);
      cursor_ = std::stoull(last_frame_.substr(data.find("\"seq\":") + 6)) + 1;
    }
    return {};
  }
  Result<std::optional<Message>> receive(std::chrono::milliseconds) override {
    idle_.release();
    resume_.acquire();
    return std::nullopt;
  }
  void close(std::uint16_t, std::string_view) override {}
  bool open() const override { return open_; }

  CaughtUp got_;
  std::string last_frame_;
  std::uint64_t cursor_ = 1;
  bool is_new_ = true;
  int replacements_ = 0;  // when it connected
  std::atomic<bool> open_ = false;
  std::counting_semaphore<> resume_{0};
  std::counting_semaphore<> idle_{0};
  std::jthread thread_;  // last: it uses the rest
};

// Keeps an archive of its own. Runs first without --allow-gap and then, if that fails, with it.
class CopyingReader : public LifeReader {
 public:
  using LifeReader::LifeReader;

 protected:
  static serve::RemoteOptions remote_options() {
    serve::RemoteOptions options;
    options.first_pause = std::chrono::milliseconds(2);
    options.longest_pause = std::chrono::milliseconds(50);
    return options;
  }
  // The gaps that the copy has recorded since the last call.
  std::vector<model::Continuity> new_gaps() {
    const auto gaps = jss::read_gaps(*store_.files.open_directory(path_).value()).value();
    std::vector<model::Continuity> breaks;
    for (; gaps_ < gaps.size(); ++gaps_) {
      breaks.push_back({BreakKind::missing, gaps[gaps_]});
    }
    return breaks;
  }

 private:
  std::size_t gaps_ = 0;
};

class PausedMirror final : public CopyingReader {
 public:
  using CopyingReader::CopyingReader;
  bool catch_up() override {
    const std::size_t end = store_.sealed_end();
    if (end == 0) {
      return true;  // the server lists nothing
    }
    const Result<void> first = round(false);
    if (has_met_damage(!first)) {
      check_copy_is_intact();
      return oracle.wait_for_repair({}, false);
    }
    if (!first && first.error().reason != model::k_gap_reason) {
      // After a restore, a segment that the copy has can be active again.
      oracle.note("refused");
      if (!jss::read_gaps(*store_.files.open_directory(path_).value()).value().empty() ||
          std::ranges::count(store_.log.records, LifeRecord::Fate::lost, &LifeRecord::fate) != 0) {
        oracle.note("went back among gaps");
      }
      VARVE_RULE(model,
                 (first.error().reason == model::k_went_back_reason ||
                  first.error().system_errno == EEXIST) &&
                     replacements_ != store_.done("restore salvage"),
                 first.error().text());
      return false;
    }
    if (!first) {
      must(round(true), "mirror --allow-gap");
    }
    CaughtUp got{.breaks = new_gaps(), .end = end};
    VARVE_RULE(loss_is_told, first.has_value() == got.breaks.empty() || (first && last_seq_ == 0),
               "the gaps of a mirror are not what stopped it");
    // A restore can bring back segments from before the copy's first, with their gaps.
    std::erase_if(got.breaks, [&](const model::Continuity& how) {
      return store_.done("restore") != 0 && how.gap.last < first_seq_;
    });
    std::set<std::string> payloads;
    for (const std::string& line : store_.read(path_)) {
      payloads.insert(ReaderOracle::payload_of(line));
      if (LifeStore::seq_of(line) > last_seq_) {
        got.lines.push_back(line);
      }
    }
    for (const LifeRecord& record : store_.log.records) {
      const std::string payload = ReaderOracle::payload_of(record.line);
      VARVE_RULE(copy_is_honest,
                 payloads.contains(payload) || !payloads_.contains(payload) || record.was_compacted,
                 "the copy has lost " + record.line);
    }
    oracle.judge(std::move(got));
    payloads_ = std::move(payloads);
    if (last_seq_ == 0) {
      first_seq_ = model::read_extent(*store_.format.open(store_.files, path_, {}).value())->first;
    }
    // The copy keeps a last segment that the server has lost.
    last_seq_ = std::max(last_seq_, store_.log.records[end - 1].number);
    replacements_ = store_.done("restore salvage");
    return true;
  }

 private:
  // A segment that fails its check stays out of the copy, which may then have a hole.
  void check_copy_is_intact() const {
    const auto view = store_.format.open(store_.files, path_, {});
    FindingList findings;
    if (view && (*view)->verify({}, findings)) {
      for (const Finding& finding : findings.findings()) {
        VARVE_RULE(copy_is_honest,
                   finding.severity != Severity::error || finding.code == model::k_hole_reason,
                   "the mirror has taken damage: " + to_error(finding).text());
      }
    }
  }

  Result<void> round(bool allow_gap) {
    serve::MirrorOptions options;
    options.allow_gap = allow_gap;
    options.parts_at_once = options.threads = 1;
    VARVE_ASSIGN(const auto mirror,
                 serve::Mirror::open(store_.files, io::system_environment(), server_.url(), path_,
                                     remote_options(), std::move(options)));
    VARVE_ASSIGN(const serve::MirrorReport report, mirror->round());
    for (const serve::MirroredSegment& segment : report.changes) {
      if (segment.error && !report.error) {
        return std::unexpected(*segment.error);
      }
    }
    return report.error ? Result<void>(std::unexpected(*report.error)) : Result<void>();
  }

  std::set<std::string> payloads_;
  std::uint64_t first_seq_ = 0;
  std::uint64_t last_seq_ = 0;
  int replacements_ = 0;
};

// Each run ends at the number of rows that the model expects, so none depends on a timeout.
class PausedRecorder final : public CopyingReader {
 public:
  using CopyingReader::CopyingReader;
  bool catch_up() override {
    if (store_.is_damaged()) {
      return true;  // it would try again and again, until the repair
    }
    const std::vector<LifeRecord>& records = store_.log.records;
    CaughtUp got{.by_payload = true, .end = 0};
    std::size_t wanted = rows_;
    // A recorder waits before a loss in the active segment until that is sealed.
    const std::size_t sealed = store_.sealed_end();
    for (std::size_t at = 0; at < records.size(); ++at) {
      if (at >= sealed && records[at].fate == LifeRecord::Fate::lost) {
        break;
      }
      if (records[at].fate == LifeRecord::Fate::present && !oracle.has_passed(records[at])) {
        ++wanted;
        got.end = at + 1;
      }
    }
    // It also waits for a server that has not yet reached its cursor.
    if (wanted == rows_ || records[got.end - 1].number <= last_seq_) {
      return true;
    }
    const Result<void> first = record(wanted - rows_, false);
    if (!first && first.error().reason == model::k_another_store_reason) {
      oracle.note("refused");
      VARVE_RULE(model, !oracle.continues(), first.error().text());
      return false;
    }
    if (!first) {
      VARVE_RULE(model, first.error().reason == model::k_gap_reason, first.error().text());
      must(record(wanted - store_.read(path_).size(), true), "record --allow-gap");
    }
    const std::vector<std::string> lines = store_.read(path_);
    got.lines.assign(lines.begin() + static_cast<std::ptrdiff_t>(rows_), lines.end());
    got.breaks = new_gaps();
    // A new copy records the losses that its source lists.
    VARVE_RULE(loss_is_told, first.has_value() == got.breaks.empty() || (first && rows_ == 0),
               "the gaps of a recorder are not what stopped it");
    if (!oracle.continues()) {
      return expect_merged(got, std::span(lines).first(rows_));
    }
    rows_ = lines.size();
    last_seq_ = records[got.end - 1].number;
    oracle.judge(std::move(got));
    return true;
  }

 private:
  // After a restore, the recorder finds its place by content, and its seqs are no longer the
  // server's.
  bool expect_merged(const CaughtUp& got, std::span<const std::string> earlier) {
    oracle.note("went back");
    const auto was_recorded = [&](const LifeRecord& record) {
      return record.fate == LifeRecord::Fate::present &&
             std::ranges::any_of(earlier, [&](const std::string& line) {
               return ReaderOracle::payload_of(line) == ReaderOracle::payload_of(record.line);
             });
    };
    if (std::ranges::none_of(store_.log.records, was_recorded)) {
      oracle.note("went back to nothing in common");
    }
    std::vector<std::string> expected;
    for (const LifeRecord& record : std::span(store_.log.records).first(got.end)) {
      if (record.fate == LifeRecord::Fate::present && !oracle.has_passed(record)) {
        expected.push_back(ReaderOracle::payload_of(record.line));
      }
    }
    std::vector<std::string> payloads;
    std::ranges::transform(got.lines, std::back_inserter(payloads), ReaderOracle::payload_of);
    // The restore may have brought back records of a gap. They count towards the run's limit.
    const std::size_t revived = std::erase_if(payloads, [&](const std::string& payload) {
      const auto is_it = [&](const std::string& line) {
        return ReaderOracle::payload_of(line) == payload;
      };
      const auto record = std::ranges::find_if(store_.log.records, is_it, &LifeRecord::line);
      return record != store_.log.records.end() && oracle.has_passed(*record) &&
             std::ranges::none_of(earlier, is_it);
    });
    expected.resize(expected.size() - std::min(revived, expected.size()));
    VARVE_RULE(one_meaning, payloads == expected,
               std::format("the recorder adds {} instead of {}", payloads, expected));
    return false;
  }

  Result<void> record(std::size_t rows, bool allow_gap) {
    serve::RecordWorld world(store_.files, io::system_environment());
    serve::RecordOptions options;
    options.from.seq = 1;
    options.allow_gap = allow_gap;
    options.limit = rows;
    options.threads = 1;
    std::mutex mutex;
    std::string notes;
    options.notify = [&](const std::string& note) {
      const std::lock_guard lock(mutex);
      notes += note + '\n';
    };
    serve::RecordCounters counters;
    serve::RemoteOptions remote = remote_options();
    // Only a recorder that has skipped rows waits for so long.
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    remote.interrupted = [&] { return std::chrono::steady_clock::now() > deadline; };
    auto done = serve::record(world, {server_.url()}, path_, remote, options, counters);
    VARVE_RULE(loss_is_told, !done || counters.recorded == rows, notes);
    return done;
  }

  std::size_t rows_ = 0;
  std::uint64_t last_seq_ = 0;
};

}  // namespace varve::test
