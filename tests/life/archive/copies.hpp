// SPDX-License-Identifier: MIT OR Apache-2.0
// The oracle for a table that a reader keeps from the archive:
//
// - Each row is a true version of its record, and never returns to an earlier one.
// - It is at least the version that the reader has passed in the archive.
// - Once the recorder and the reader have caught up, it is the latest version, unless the reader
//   has told of a gap since that version came about.
#pragma once

#include <format>

#include "jss/payload/marker_body.hpp"
#include "jss/read/scan_events.hpp"
#include "model/cursor.hpp"
#include "tests/life/archive/network.hpp"

namespace varve::test {

struct ArchiveRow {
  std::uint64_t seq = 0;
  std::int64_t time_us = 0;
  std::string subject;  // empty for a sync
  std::string value;
  std::string ended_did;  // all of whose records end here
  // Retention repeats a takedown in a row of the present, which has the first time in `indexed_at`.
  // Such a row says nothing about the statuses between the two times.
  std::int64_t stated_us = time_us;

  // It is the same in every numbering.
  std::string identity() const {
    return std::format("{} {} {} {}", time_us, subject, value, ended_did);
  }
};
using ArchiveRows = std::map<std::uint64_t, ArchiveRow>;
using TableValues = std::map<std::string, std::string>;  // by subject

// The rows that can be read, from the start or from `first_seq` on.
inline ArchiveRows read_archive(io::FileSystem& files, const std::string& path,
                                std::optional<std::uint64_t> first_seq = {}) {
  ArchiveRows rows;
  const auto view = jss::format().open(files, path, {.threads = 1, .options = {}});
  const auto take = [&](std::span<const jss::Event> events) {
    for (const jss::Event& event : events) {
      ArchiveRow row{event.seq, event.witnessed_at, {}, {}, {}};
      const std::string payload(reinterpret_cast<const char*>(event.payload.data()),
                                event.payload.size());
      if (event.kind == static_cast<std::uint8_t>(jss::Kind::sync)) {
        row.ended_did = event.did;
      } else if (event.kind == static_cast<std::uint8_t>(jss::Kind::account)) {
        const auto body = jss::MarkerBody::read(event.payload);
        row.subject = event.did;
        row.value = body.active == true ? "active" : std::string(body.status);
        row.ended_did = body.is_deleted() ? event.did : "";
        row.stated_us = event.indexed_at != 0 ? event.indexed_at : event.witnessed_at;
      } else {
        row.subject = std::format("at://{}/{}/{}", event.did, event.collection, event.rkey);
        const std::size_t at = std::min(payload.find('<'), payload.size());
        row.value = payload.substr(at, payload.find('>') + 1 - at);
      }
      VARVE_RULE(one_meaning, rows.emplace(row.seq, row).second,
                 std::format("two rows have seq {}", row.seq));
    }
    return true;
  };
  ScanRequest request;
  request.predicate.seq_first = first_seq;
  request.threads = 1;
  FindingList ignored(0);
  std::ignore = view ? jss::scan_events(**view, request, ignored, take) : Result<void>();
  return rows;
}

// The last seq of each sealed segment.
inline std::set<std::uint64_t> read_sealed_ends(io::FileSystem& files, const std::string& path) {
  std::set<std::uint64_t> ends;
  if (const auto view = jss::format().open(files, path, {.threads = 1, .options = {}})) {
    const model::LogExtent extent = model::read_extent(**view).value_or(model::LogExtent());
    for (const model::SegmentBounds& segment : extent.segments) {
      ends.insert(segment.last);
    }
  }
  return ends;
}

class KeptTable {
 public:
  // It has the subjects that start with "did:" if `part` is that, or else those that contain it.
  KeptTable(std::string name, const Repositories& truth, std::string part)
      : name_(std::move(name)), truth_(truth), part_(std::move(part)) {}

  bool has(const std::string& subject) const {
    return part_ == "did:" ? subject.starts_with(part_) : subject.contains(part_);
  }
  // The table is loaded from these rows alone.
  void start(const ArchiveRows& rows) {
    allow_return();
    limits_until_us_.clear();
    start_us_ = rows.empty() ? INT64_MAX : rows.begin()->second.time_us;
  }
  // A command has said that it undoes changes.
  void allow_return() {
    reached_.clear();
    passed_.clear();
    before_unlisted_.clear();
  }
  // A command has applied the archive's versions again. It cannot know that it undoes the changes
  // whose gap the list has lost.
  void expect_return_of_unlisted() {
    for (const auto& [subject, versions] : truth_.versions) {
      if (std::ranges::any_of(versions, [this](const auto& one) { return is_unlisted(one); })) {
        forget_reached(subject);
      }
    }
    passed_.clear();
  }
  // Because of this entry of limits.txt, the table may lack the versions up to that time.
  void expect_stale_until(std::int64_t time_us, const std::string& limit) {
    limits_until_us_[limit] = std::max(limits_until_us_[limit], time_us);
  }
  // What such a command has left of the later changes is undone when the reader meets their
  // predecessors again. INT64_MAX once it has caught up.
  void allow_return_after(std::int64_t time_us) { settled_us_ = time_us; }
  void pass(const ArchiveRows& rows, std::uint64_t after, std::uint64_t last) {
    if (last > after && last_row_.seq == after) {
      expect_unnoticed_restore(rows);
      expect_reopened_segment(rows);
    }
    if (last != after) {
      restores_ = truth_.restores;
      last_row_ = rows.contains(last) ? rows.at(last) : ArchiveRow();
    }
    for (auto row = rows.upper_bound(after); row != rows.end() && row->first <= last; ++row) {
      expect_stale_refetch(row->second, rows);
      passed_.push_back(row->second);
    }
  }

  // `gaps`: how many the reader has told of so far. A run that stopped early may leave a resync
  // open, so what it has passed counts only once a run `has_finished`.
  void judge(const TableValues& values, std::size_t gaps, bool has_finished, bool is_current,
             const Printed& run) {
    gaps_before_.resize(truth_.events.size(), gaps_);
    gaps_ = gaps;
    const std::map<std::string, std::size_t> earlier = reached_;
    for (const ArchiveRow& row :
         has_finished ? std::exchange(passed_, {}) : std::vector<ArchiveRow>()) {
      raise(row.subject, row.value, row.stated_us);
      for (const std::string& uri : truth_.records_of(row.ended_did)) {
        raise(uri, "", row.time_us);
      }
    }
    for (const auto& [subject, value] : values) {
      VARVE_RULE(one_meaning, truth_.versions.contains(subject), name_ + " invents " + subject);
    }
    for (const auto& [subject, versions] : truth_.versions) {
      if (!has(subject)) {
        continue;
      }
      const std::string value = values.contains(subject) ? values.at(subject) : "";
      const auto from = [&](std::size_t first) {
        while (first < versions.size() && versions[first].value != value) {
          ++first;
        }
        return first;
      };
      const auto what = [&](const char* fault, std::size_t version) {
        return std::format("{} has '{}' for {}, {} '{}' of event {}\n{}", name_, value, subject,
                           fault, versions[version].value, versions[version].event + 1, run.text());
      };
      const auto is_at_least = [&](std::size_t version) {
        return from(version) < versions.size() || excuse_incomplete(subject, versions[version]);
      };
      if (const auto before = before_unlisted_.find(subject);
          before != before_unlisted_.end() && from(before->second) == versions.size()) {
        VARVE_RULE(told_beforehand, truth_.life().excuse("lines lost from the list of gaps"),
                   what("although it had", before->second));
        before_unlisted_.erase(before);
      }
      const std::size_t had = earlier.contains(subject) ? earlier.at(subject) : 0;
      VARVE_RULE(told_beforehand, is_at_least(had), what("although it had", had));
      std::size_t& reached = reached_[subject];
      VARVE_RULE(model, is_at_least(reached), what("although it has passed", reached));
      if (from(reached) < versions.size() && versions[from(reached)].time_us <= settled_us_) {
        reached = from(reached);
      }
      const Repositories::Version& latest = versions.back();
      VARVE_RULE(loss_is_told,
                 !is_current || !has_finished || value == latest.value ||
                     latest.time_us <= start_us_ || gaps > gaps_before_[latest.event] ||
                     may_lack(subject, latest),
                 what("and has told of no gap that hid", versions.size() - 1));
    }
  }

 private:
  bool is_unlisted(const Repositories::Version& version) const {
    return truth_.unlisted_us.contains(version.time_us);
  }
  void forget_reached(const std::string& subject) {
    if (const auto reached = reached_.extract(subject)) {
      before_unlisted_[subject] = std::max(before_unlisted_[subject], reached.mapped());
    }
  }

  bool excuse_incomplete(const std::string& subject, const Repositories::Version& version) const {
    const auto until = truth_.incomplete_until_us.find(Repositories::did_of(subject));
    return until != truth_.incomplete_until_us.end() && version.time_us <= until->second &&
           truth_.life().excuse("incomplete account");
  }
  // Whether a limit or a known failure explains that the table lacks this version without a word.
  bool may_lack(const std::string& subject, const Repositories::Version& version) const {
    for (const auto& [limit, until_us] : limits_until_us_) {
      if (version.time_us <= until_us) {
        return truth_.life().excuse(limit);
      }
    }
    return excuse_incomplete(subject, version) ||
           (is_unlisted(version) && truth_.life().excuse("lines lost from the list of gaps"));
  }

  // Newer events have taken the seqs that the reader had passed, and neither its last row nor the
  // one that took its seq is left. Times need not ascend, so they are no evidence for the reader.
  void expect_unnoticed_restore(const ArchiveRows& rows) {
    const auto is_witness = [this](const auto& row) {
      return row.first == last_row_.seq || row.second.identity() == last_row_.identity();
    };
    const auto next = rows.upper_bound(last_row_.seq);
    std::int64_t taken_us = next != rows.begin() ? std::prev(next)->second.time_us : 0;
    if (truth_.time_of_seq.contains(last_row_.seq)) {
      taken_us = std::max(taken_us, truth_.time_of_seq.at(last_row_.seq));
    }
    if (taken_us > last_row_.time_us && std::ranges::none_of(rows, is_witness)) {
      expect_stale_until(taken_us, "unnoticed restore");
    }
  }

  // The reader had finished a sealed segment. A restore has made it active again, and it has left
  // the archive with further rows.
  void expect_reopened_segment(const ArchiveRows& rows) {
    if (restores_ != truth_.restores && truth_.sealed_ends.contains(last_row_.seq) &&
        !rows.empty() && rows.begin()->first > last_row_.seq + 1) {
      expect_stale_until(rows.begin()->second.time_us - 1, "unnoticed restore");
    }
  }

  // The archive has lost the reader's version, and then its gap too. A refetch of an earlier time
  // cannot know that it appends an older version.
  void expect_stale_refetch(const ArchiveRow& row, const ArchiveRows& rows) {
    const auto reached = reached_.find(row.subject);
    if (reached == reached_.end()) {
      return;
    }
    const auto& versions = truth_.versions.at(row.subject);
    const Repositories::Version& had = versions[reached->second];
    const auto is_older = [&row](const auto& version) { return version.value == row.value; };
    const auto has_it = [&](const auto& other) {
      return other.first < row.seq && other.second.subject == row.subject &&
             other.second.value == had.value;
    };
    if (is_unlisted(had) && std::ranges::none_of(rows, has_it) &&
        std::ranges::any_of(std::span(versions).first(reached->second), is_older)) {
      forget_reached(row.subject);
    }
  }

  // To the last version with this value that the row can state.
  void raise(const std::string& subject, const std::string& value, std::int64_t time_us) {
    if (!has(subject)) {
      return;
    }
    const std::vector<Repositories::Version>& versions = truth_.versions.at(subject);
    for (std::size_t at = reached_[subject];
         at < versions.size() && versions[at].time_us <= time_us; ++at) {
      reached_[subject] = versions[at].value == value ? at : reached_[subject];
    }
  }

  std::string name_;
  const Repositories& truth_;
  std::string part_;
  std::map<std::string, std::size_t> reached_;           // the index of a version
  std::map<std::string, std::size_t> before_unlisted_;   // what forget_reached() has removed
  std::map<std::string, std::int64_t> limits_until_us_;  // see expect_stale_until()
  std::vector<ArchiveRow> passed_;
  ArchiveRow last_row_;
  std::uint64_t restores_ = 0;            // before the reader passed that row
  std::vector<std::size_t> gaps_before_;  // by event
  std::size_t gaps_ = 0;
  std::int64_t settled_us_ = INT64_MAX;
  std::int64_t start_us_ = 0;  // retention had removed the earlier rows
};

}  // namespace varve::test
