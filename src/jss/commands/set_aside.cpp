// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/set_aside.hpp"

#include <simdjson.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <map>
#include <thread>
#include <unordered_set>
#include <vector>

#include "base/checksum.hpp"
#include "base/json/json_parsed.hpp"
#include "base/whole_number.hpp"
#include "engine/files/replace_file.hpp"
#include "engine/line_fields.hpp"
#include "io/take_after.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/scan_events.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/state/tombstones.hpp"
#include "jss/write/compaction_note.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_set_aside_read_bytes = std::size_t{64} << 10;
// The event and its deletion may have been timed by different servers.
constexpr std::int64_t k_set_aside_skew_us = 60'000'000;
// About 5 MiB of the compaction note. Further lines count as new in every pass.
constexpr std::size_t k_max_noted_lines = 262'144;

using LineHashes = std::unordered_set<std::uint64_t>;

std::uint64_t hash_of_line(std::string_view line) { return base::xxh3_64(base::as_bytes(line)); }

// What can be learned from a message that need not be valid JSON. Unknown members are empty.
class AsideEvent {
 public:
  explicit AsideEvent(std::string_view line) : line_hash(hash_of_line(line)) {
    const simdjson::padded_string padded = base::padded_json(line);
    simdjson::ondemand::parser parser;
    simdjson::ondemand::document document;
    simdjson::ondemand::object members;
    if (base::parsed(parser.iterate(padded).get(document)) == simdjson::SUCCESS &&
        document.get_object().get(members) == simdjson::SUCCESS) {
      take_members(members, true);
    }
    for (const auto& [name, member] : k_members) {
      if ((this->*member).empty()) {
        this->*member = search(line, name);
      }
    }
    time_us = time_us ? time_us : model::line_time_us(time_);
  }

  bool has_path() const { return !did.empty() && !collection.empty() && !rkey.empty(); }

  bool is_superseded_by(const Event& row) const {
    const bool by_rev = !rev.empty() && !row.rev.empty() && rev != row.rev;
    const bool is_earlier =
        by_rev ? rev < row.rev
               : !time_us ||
                     std::max<std::int64_t>(*time_us, 0) - k_set_aside_skew_us <= row.witnessed_at;
    if (is_commit(row.kind)) {
      return is_earlier && collection == row.collection && rkey == row.rkey;
    }
    // A lagging server's times cannot show that an event preceded its account's deletion.
    return (is_earlier || row.rev.empty()) && ends_account(row.kind, row.payload);
  }

  // Whether the account became active before this event, so that an earlier deletion spares it.
  bool follows_return(const Event& row) const {
    return row.kind == static_cast<std::uint8_t>(Kind::account) && time_us >= row.witnessed_at &&
           MarkerBody::read(row.payload).active == true;
  }

  std::uint64_t line_hash;
  std::string did, collection, rkey, rev;
  std::optional<std::int64_t> time_us;

 private:
  std::string time_;
  using Member = std::pair<std::string_view, std::string AsideEvent::*>;
  static constexpr std::array<Member, 5> k_members{{{"did", &AsideEvent::did},
                                                    {"collection", &AsideEvent::collection},
                                                    {"rkey", &AsideEvent::rkey},
                                                    {"rev", &AsideEvent::rev},
                                                    {"time", &AsideEvent::time_}}};

  // Skips the record, whose keys its author chooses.
  void take_members(simdjson::ondemand::object members, bool outermost) {
    for (auto member : members) {
      std::string_view key;
      simdjson::ondemand::value value;
      if (member.unescaped_key().get(key) != simdjson::SUCCESS ||
          member.value().get(value) != simdjson::SUCCESS) {
        return;
      }
      simdjson::ondemand::object inner;
      std::string_view text;
      const auto* const known = std::ranges::find(k_members, key, &Member::first);
      if (outermost && (key == "payload" || key == "commit")) {
        if (value.get_object().get(inner) == simdjson::SUCCESS) {
          take_members(inner, false);
        }
      } else if (std::int64_t time = 0; key == "time_us") {
        time_us = value.get_int64().get(time) == simdjson::SUCCESS ? std::optional(time) : time_us;
      } else if (known != k_members.end() && value.get_string().get(text) == simdjson::SUCCESS) {
        this->*(known->second) = text;
      }
    }
  }

  static std::string_view search(std::string_view line, std::string_view name) {
    const std::string key = '"' + std::string(name) + "\":";
    const std::size_t at = line.find(key);
    const std::size_t open = at == line.npos ? at : line.find_first_not_of(' ', at + key.size());
    if (open == line.npos || line[open] != '"') {
      return {};
    }
    return line.substr(open + 1, line.find('"', open + 1) - open - 1);
  }
};

// Opens the file and waits for its lock. Only a caller with a `segment` creates it.
Result<std::unique_ptr<io::File>> lock_set_aside(io::Directory& directory,
                                                 std::string_view segment) {
  constexpr int k_max_attempts = 3000;
  for (int attempt = 1;; ++attempt) {
    auto file = directory.open_file(k_set_aside_name, io::OpenMode::read_write);
    if (!file && file.error().system_errno == ENOENT && !segment.empty()) {
      VARVE_ASSIGN(file, directory.open_file(k_set_aside_name, io::OpenMode::create));
      VARVE_TRY(io::take_after(**file, directory, segment, io::MadeFor::writing));
      VARVE_TRY(directory.sync());
    }
    if (!file) {
      return file;
    }
    const Result<void> locked = (*file)->lock(io::LockKind::exclusive);
    if (!locked && (locked.error().code != ErrorCode::locked || attempt >= k_max_attempts)) {
      return std::unexpected(locked.error());
    }
    VARVE_ASSIGN(const bool is_current, is_named(directory, k_set_aside_name, **file));
    if (locked && is_current) {
      return file;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
}

Result<std::uint64_t> remove_lines(io::Directory& directory, const LineHashes& doomed) {
  if (doomed.empty()) {
    return 0;
  }
  VARVE_ASSIGN(const auto lock, lock_set_aside(directory, ""));
  const std::string staging = std::string(k_set_aside_name) + ".tmp";
  (void)directory.remove_file(staging);  // of a killed run; if it stays, the creation fails
  VARVE_ASSIGN(auto staged, io::StagedFile::create(directory, staging));
  VARVE_TRY(io::take_after(staged.file(), directory, k_set_aside_name, io::MadeFor::writing));
  model::CheckedWriter writer;
  std::uint64_t removed = 0;
  const auto copy = [&](std::string_view line) -> Result<void> {
    if (doomed.contains(hash_of_line(line))) {
      ++removed;
      return {};
    }
    return writer.append(staged.file(), base::as_bytes(std::string(line) + '\n'));
  };
  VARVE_TRY(model::replace_file(
      staged, k_set_aside_name, io::Replace::yes, [&] { return read_set_aside(directory, copy); },
      [&] { return writer.read_back(staged.file()); }));
  return removed;
}

// Adds the events to `doomed` that a row from `first_seq` on supersedes.
Result<void> find_superseded(StoreView& view, std::span<const AsideEvent> events,
                             std::optional<std::uint64_t> first_seq, FindingSink& findings,
                             LineHashes& doomed) {
  if (events.empty()) {
    return {};
  }
  std::map<std::string, std::vector<AsideEvent>, std::less<>> by_account;
  for (const AsideEvent& event : events) {
    by_account[event.did].push_back(event);
  }
  ScanRequest request;
  request.threads = 1;
  request.predicate.seq_first = first_seq;
  for (const char* kind : {"update", "delete", "account", "sync"}) {
    request.predicate.terms.push_back({"kind", kind});
  }
  for (const auto& entry : by_account) {
    request.predicate.terms.push_back({"did", entry.first});
  }
  LineHashes of_deleted_accounts;
  const auto apply = [&](std::span<const Event> rows) -> Result<bool> {
    for (const Event& row : rows) {
      for (const AsideEvent& event : by_account[std::string(row.did)]) {
        if (event.is_superseded_by(row)) {
          const bool by_account_row = row.kind == static_cast<std::uint8_t>(Kind::account);
          (by_account_row ? of_deleted_accounts : doomed).insert(event.line_hash);
        } else if (event.follows_return(row)) {
          of_deleted_accounts.erase(event.line_hash);
        }
      }
    }
    return true;
  };
  VARVE_TRY(scan_events(view, std::move(request), findings, apply));
  doomed.merge(of_deleted_accounts);
  return {};
}

std::uint64_t confirmed_watermark(const CompactionNote& note, const Archive& archive) {
  std::vector<CompactedSegment> sealed;
  for (const Member& member : archive.members()) {
    if (member.head.state == SegmentState::sealed) {
      sealed.push_back({member.label, member.head.header});
    }
  }
  return note.watermark_for(sealed);
}

}  // namespace

std::uint64_t set_aside_key(std::string_view line) {
  const AsideEvent event(line);
  // A line that a failed write has cut must not stand for the complete one.
  return event.has_path() && !event.rev.empty() && line.ends_with("}}")
             ? hash_of_line(event.did + '\n' + event.collection + '\n' + event.rkey + '\n' +
                            event.rev)
             : event.line_hash;
}

Result<void> drop_superseded(io::FileSystem& files, const std::string& path,
                             std::vector<RejectedMessage>& messages) {
  std::vector<AsideEvent> events;
  for (const RejectedMessage& message : messages) {
    if (AsideEvent event(message.line); is_did(event.did)) {
      events.push_back(std::move(event));
    }
  }
  VARVE_ASSIGN(const auto view, format().open(files, path, {}));
  FindingList ignored(0);  // damage can only keep a message
  LineHashes doomed;
  VARVE_TRY(find_superseded(*view, events, std::nullopt, ignored, doomed));
  std::erase_if(messages, [&](const RejectedMessage& message) {
    return doomed.contains(hash_of_line(message.line));
  });
  return {};
}

Result<void> read_set_aside(const io::Directory& directory,
                            const std::function<Result<void>(std::string_view line)>& visit) {
  const auto file = directory.open_file(k_set_aside_name, io::OpenMode::read);
  if (!file) {
    return file.error().system_errno == ENOENT ? Result<void>() : std::unexpected(file.error());
  }
  base::Bytes buffer(k_set_aside_read_bytes);
  std::string line;
  for (std::uint64_t offset = 0;; offset += buffer.size()) {
    VARVE_ASSIGN(const std::size_t size, (*file)->read_at(buffer, offset));
    std::string_view rest = base::as_text(buffer).substr(0, size);
    for (std::size_t end = 0; (end = rest.find('\n')) != rest.npos; rest.remove_prefix(end + 1)) {
      VARVE_TRY(visit(line.append(rest.substr(0, end))));
      line.clear();
    }
    line += rest;
    if (size < buffer.size()) {
      return line.empty() ? Result<void>() : visit(line);
    }
  }
}

Result<void> append_set_aside(io::Directory& directory, std::string_view lines,
                              std::string_view segment) {
  VARVE_ASSIGN(const auto file, lock_set_aside(directory, segment));
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  // A crash may have left an incomplete last line.
  std::array last{std::byte{'\n'}};
  if (identity.size_bytes != 0) {
    VARVE_TRY(file->read_at(last, identity.size_bytes - 1));
  }
  const std::string text = (last[0] == std::byte{'\n'} ? "" : "\n") + std::string(lines);
  VARVE_TRY(file->write_at(base::as_bytes(text), identity.size_bytes));
  return file->data_sync();
}

Result<std::uint64_t> expire_set_aside(io::Directory& directory, std::int64_t oldest_us) {
  const auto identity = directory.identity_of(k_set_aside_name);
  if (!identity) {
    return 0;
  }
  // No event is younger than the file, and one without a time is not younger than the next.
  const std::int64_t written_us = identity->modified_ns / 1000;
  LineHashes doomed;
  std::vector<std::uint64_t> undated;
  const auto date = [&](std::int64_t time_us) {
    if (time_us < oldest_us) {
      doomed.insert(undated.begin(), undated.end());
    }
    undated.clear();
  };
  VARVE_TRY(read_set_aside(directory, [&](std::string_view line) -> Result<void> {
    const AsideEvent event(line);
    undated.push_back(event.line_hash);
    if (event.time_us && *event.time_us <= written_us) {
      date(*event.time_us);
    }
    return {};
  }));
  date(written_us);
  return remove_lines(directory, doomed);
}

Result<std::uint64_t> compact_set_aside(io::FileSystem& files, const std::string& path,
                                        bool dry_run) {
  VARVE_ASSIGN(const StorePlace place, open_place(files, path));
  if (!place.is_archive()) {
    return 0;
  }
  std::vector<AsideEvent> events;
  VARVE_TRY(read_set_aside(*place.directory, [&](std::string_view line) -> Result<void> {
    if (AsideEvent event(line); is_did(event.did)) {
      events.push_back(std::move(event));
    }
    return {};
  }));
  if (events.empty()) {
    return 0;
  }
  VARVE_ASSIGN(CompactionNote note, read_compaction_note(*place.directory));
  VARVE_ASSIGN(auto archive, Archive::open(files, path));
  const std::uint64_t watermark = confirmed_watermark(note, *archive);
  View view(std::move(archive), {});
  const std::span<const AsideEvent> fresh = std::ranges::partition(events, [&](const auto& event) {
    return note.rejected.seq <= watermark && note.rejected.lines.contains(event.line_hash);
  });
  const auto known = std::span(events).first(events.size() - fresh.size());
  LineHashes doomed;
  FindingList findings(0);  // the compaction of the segments reports damage
  VARVE_TRY(find_superseded(view, fresh, std::nullopt, findings, doomed));
  VARVE_TRY(find_superseded(view, known, note.rejected.seq + 1, findings, doomed));
  if (dry_run) {
    return std::uint64_t{doomed.size()};
  }
  VARVE_ASSIGN(const std::uint64_t removed, remove_lines(*place.directory, doomed));
  // Once per pass, because a recorder schedules the next one by the time of the note.
  if (watermark > note.rejected.seq && findings.verdict() <= Verdict::torn) {
    note.rejected = {watermark, {}};
    for (const AsideEvent& event : events) {
      if (!doomed.contains(event.line_hash) && note.rejected.lines.size() < k_max_noted_lines) {
        note.rejected.lines.insert(event.line_hash);
      }
    }
    // A failure only makes the next search longer.
    (void)write_compaction_note(*place.directory, note, view.archive().members().back().label);
  }
  return removed;
}

}  // namespace varve::jss
