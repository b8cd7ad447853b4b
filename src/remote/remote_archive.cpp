// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_archive.hpp"

#include <algorithm>
#include <cerrno>
#include <set>
#include <utility>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "jss/codec/layout.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/gap_notes.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_services = "/xrpc/network.bsky.jetstream.";
constexpr std::uint64_t k_most_page_bytes = std::uint64_t{16} << 20;
// 100,000 entries of a little over 200 bytes, and room for servers with larger pages.
constexpr std::uint64_t k_most_plan_bytes = std::uint64_t{64} << 20;
constexpr std::size_t k_most_segments = std::size_t{1} << 20;
constexpr unsigned k_max_empty_pages = 1000;  // in a row

bool is_same_segment(const jss::Header& header, const RemoteSegment& listed) {
  return header.max_seq != 0 && listed.bounds == bounds_of(header);
}

io::FileIdentity gaps_note_identity(const std::string& text) {
  const std::uint64_t version = std::hash<std::string>()(text);
  return remote_file_identity(version, text.size(), version);
}

// All zero unless `start` begins as a segment does.
jss::Header header_in(std::string_view start) {
  return start.size() >= jss::k_header_bytes && start.starts_with(jss::k_magic)
             ? jss::load_header(base::as_bytes(start).data())
             : jss::Header();
}

// A document that only the closing of the connection ended was cut unless it parses.
template <auto parse>
Result<void> check_not_cut(const RemoteAnswer& answer) {
  if (answer.ends_by_close) {
    VARVE_TRY(parse(answer.body));
  }
  return {};
}

}  // namespace

SegmentBounds bounds_of(const jss::Header& header) {
  return {header.min_seq, header.max_seq, header.min_witnessed_at, header.max_witnessed_at};
}

std::vector<model::Gap> listed_gaps(std::span<const RemoteSegment> segments) {
  std::vector<model::Gap> gaps;
  std::set<std::string> seen;
  for (const RemoteSegment& segment : segments) {
    std::ranges::copy_if(segment.gaps, std::back_inserter(gaps),
                         [&](const model::Gap& gap) { return seen.insert(gap.id()).second; });
  }
  return gaps;
}

bool has_all_rows(const jss::Header& header, const RemoteSegment& listed) {
  return header.checksum == listed.checksum ||
         (is_same_segment(header, listed) && header.event_count >= listed.rows);
}

bool has_only_rows(const jss::Header& header, const RemoteSegment& listed) {
  return header.checksum == listed.checksum ||
         (is_same_segment(header, listed) && header.event_count <= listed.rows);
}

Result<std::shared_ptr<RemoteArchive>> RemoteArchive::connect(const RemoteAddress& address,
                                                              RemoteOptions options) {
  VARVE_ASSIGN(auto client, HttpClient::create(address, std::move(options)));
  return std::shared_ptr<RemoteArchive>(new RemoteArchive(address, std::move(client)));
}

std::string RemoteArchive::target(std::string_view service, std::string_view query) const {
  std::string out = base_path_;
  out += k_services;
  out += service;
  if (!query.empty()) {
    out += '?';
    out += query;
  }
  return out;
}

Result<SegmentPage> RemoteArchive::list_page(const std::string& cursor, unsigned limit) {
  RemoteRequest request;
  request.target = target("listSegments",
                          base::format("limit={}{}{}", limit,
                                       cursor.empty() ? "" : "&cursor=", encode_in_query(cursor)));
  request.max_bytes = k_most_page_bytes;
  request.check = check_not_cut<parse_segment_page>;
  VARVE_ASSIGN(const RemoteAnswer answer, http().send(request));
  return parse_segment_page(answer.body);
}

Result<std::vector<RemoteSegment>> RemoteArchive::list() {
  std::vector<RemoteSegment> out;
  std::string cursor;
  unsigned empty_pages = 0;
  do {
    auto page = list_page(cursor, 1000);
    if (page && page->segments.empty() && !page->cursor.empty() &&
        (page->cursor == cursor || ++empty_pages > k_max_empty_pages)) {
      page = invalid_reply("the listing does not advance");
    }
    if (!page) {
      Error error = at(std::move(page).error(), "", 0);
      if (error.system_errno == ENOENT) {
        error.code = ErrorCode::not_a_store;
        error.message = "there is no jss archive at this address: " + error.message;
      }
      return std::unexpected(std::move(error));
    }
    for (RemoteSegment& segment : page->segments) {
      if (!out.empty() && segment.index <= out.back().index) {
        return std::unexpected(at(invalid_reply("pages of segments do not ascend").error(), "", 0));
      }
      out.push_back(std::move(segment));
      empty_pages = 0;
    }
    if (out.size() > k_most_segments) {
      return fail(ErrorCode::limit, "limit", "the server lists more than 1,048,576 segments",
                  url());
    }
    cursor = std::move(page->cursor);
  } while (!cursor.empty());
  const std::lock_guard lock(mutex_);
  listed_.clear();
  for (const RemoteSegment& segment : out) {
    listed_.emplace(segment.name, segment);
  }
  gaps_note_.clear();
  for (const model::Gap& gap : listed_gaps(out)) {
    gaps_note_ += gap.json_with_state().text() + '\n';
  }
  return out;
}

Result<bool> RemoteArchive::responds(const std::string& segment) {
  Error error;
  if (segment.empty()) {
    auto page = list_page("", 1);
    if (page) {
      return true;
    }
    error = std::move(page).error();
  } else {
    // The head of the reply is enough; a server without ranges would send the whole segment.
    bool found = false;
    BodyReceiver receiver;
    receiver.begin = [&](const RemoteAnswer& answer) -> Result<void> {
      found = !answer.text_of("Content-Type").starts_with("text/html");
      return invalid_reply("its body is not needed");
    };
    auto answer = http().send(range_request(segment, nullptr, 0, 1), &receiver);
    if (found || answer) {
      return found;
    }
    error = std::move(answer).error();
  }
  if (error.reason == reasons::k_remote_answer || error.reason == reasons::k_http_501 ||
      (error.reason.starts_with("http-4") && error.code != ErrorCode::locked)) {
    return false;
  }
  return std::unexpected(at(std::move(error), segment, 0));
}

Result<jss::SnapshotPlan> RemoteArchive::plan(const jss::SnapshotRequest& wanted) {
  RemoteRequest request;
  request.method = "POST";
  request.target = target("planSnapshot", "");
  const std::string body = plan_request_json(wanted);
  request.body = body;
  request.check = check_not_cut<parse_plan>;
  request.max_bytes = k_most_plan_bytes;
  auto answer = http().send(request);
  if (!answer) {
    Error error = at(std::move(answer).error(), "", 0);
    if (error.reason == reasons::k_http_400) {
      error.code = ErrorCode::invalid_argument;  // what was asked for is the user's
    }
    return std::unexpected(std::move(error));
  }
  auto plan = parse_plan(answer->body);
  if (!plan) {
    return std::unexpected(at(std::move(plan).error(), "", 0));
  }
  return plan;
}

Result<std::string> RemoteArchive::block(const std::string& segment, std::uint32_t block,
                                         std::uint64_t max_bytes) {
  RemoteRequest request;
  request.target = target(
      "getBlock", "segment=" + encode_in_query(segment) + "&blockIndex=" + std::to_string(block));
  request.max_bytes = max_bytes;
  auto answer = http().send(request);
  if (!answer) {
    return std::unexpected(at(std::move(answer).error(), segment, 0));
  }
  if (answer->status != 200) {
    return std::unexpected(at(invalid_reply("it holds only part of a block").error(), segment, 0));
  }
  return std::move(answer->body);
}

RemoteRequest RemoteArchive::file_request(const std::string& name) const {
  RemoteRequest request;
  request.target = target("getSegment", "name=" + encode_in_query(name));
  return request;
}

bool RemoteArchive::may_be_file(const std::string& name) {
  return name == jss::k_gaps_note_name ? !gaps_note().empty()
                                       : jss::segment_number(name).has_value();
}

std::string RemoteArchive::gaps_note() {
  const std::lock_guard lock(mutex_);
  return gaps_note_;
}

Result<RangeAnswer> RemoteArchive::probe(const std::string& name, std::uint64_t length,
                                         std::uint64_t max_whole_bytes) {
  if (name != jss::k_gaps_note_name) {
    return RemoteSource::probe(name, length, max_whole_bytes);
  }
  RangeAnswer note{.generation = {}, .bytes = gaps_note(), .whole = true};
  note.generation.size_bytes = note.bytes.size();
  return note;
}

Result<std::vector<io::DirectoryEntry>> RemoteArchive::entries(const std::string&) {
  VARVE_ASSIGN(const auto segments, list());
  std::vector<io::DirectoryEntry> out;
  out.reserve(segments.size());
  for (const RemoteSegment& one : segments) {
    out.push_back({one.name, remote_file_identity(one.checksum, one.size_bytes, one.checksum)});
  }
  if (const std::string note = gaps_note(); !note.empty()) {
    out.push_back({std::string(jss::k_gaps_note_name), gaps_note_identity(note)});
  }
  return out;
}

std::optional<RemoteSegment> RemoteArchive::listed(const std::string& name) {
  const std::lock_guard lock(mutex_);
  const auto found = listed_.find(name);
  return found == listed_.end() ? std::nullopt : std::optional(found->second);
}

// The header checksum distinguishes generations. An earlier generation than the listed one, which a
// cache may have, passes for it, because its extra rows hide nothing. A later one lacks rows that
// were dropped for newer ones, which may not be listed yet.
io::FileIdentity RemoteArchive::identify(const std::string& name, const RangeAnswer& start) {
  if (name == jss::k_gaps_note_name) {
    return gaps_note_identity(start.bytes);
  }
  const jss::Header header = header_in(start.bytes);
  const auto segment = listed(name);
  const bool as_listed = segment && has_all_rows(header, *segment);
  return remote_file_identity(header.checksum, start.generation.size_bytes,
                              as_listed ? segment->checksum : header.checksum);
}

Result<void> RemoteArchive::check_delivery(const std::string& name, const RemoteAnswer& answer,
                                           std::string_view start, std::uint64_t size_bytes) {
  VARVE_TRY(RemoteSource::check_delivery(name, answer, start, size_bytes));
  const std::uint64_t checksum = header_in(start).checksum;
  const bool size_is_stated = answer.status == 206 || !answer.ends_by_close;
  auto segment = listed(name);
  if (segment && segment->size_bytes == size_bytes) {
    return {};
  }
  if (size_is_stated && checksum != 0 && (!segment || segment->checksum != checksum)) {
    return {};
  }
  if (!segment || segment->checksum != checksum) {
    VARVE_TRY(list());
    segment = listed(name);
  }
  if (segment && segment->size_bytes == size_bytes) {
    return {};
  }
  return invalid_reply(segment ? base::format("it has {} bytes, but the listed segment has {}",
                                              size_bytes, segment->size_bytes)
                               : "it is not a segment that the server lists");
}

}  // namespace varve::serve
