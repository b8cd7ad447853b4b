// SPDX-License-Identifier: MIT OR Apache-2.0
// The archive's endpoints (spec sections 17.1 to 17.4).
#include <algorithm>
#include <array>
#include <utility>

#include "base/bytes.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "explorer/services/context.hpp"
#include "http/answers.hpp"
#include "jss/codec/names.hpp"
#include "serve/served_archive.hpp"
#include "serve/stream_archive.hpp"

namespace varve::serve {

namespace {

constexpr std::string_view k_prefix = "/xrpc/network.bsky.jetstream.";
constexpr std::uint64_t k_default_limit = 100;
constexpr std::uint64_t k_max_limit = 1000;

HttpResponse answer_of(const Error& error) {
  if (error.reason == reasons::k_invalid_request) {
    return error_answer(400, error.message);
  }
  if (error.reason == reasons::k_segment_not_found) {
    return error_answer(404, "SegmentNotFound", error.message);
  }
  Error told = error;
  told.path = io::split_path(error.path).name;  // where the archive lies is nobody's business
  return error_answer(500, told.text());
}

// Whether a gap lies in the segment, or between it and the one before. That is null for the first,
// which lists all earlier gaps, because its bounds do not show that it has lost its first rows.
bool is_gap_of(const model::Gap& gap, const jss::Header& header, const jss::Header* before) {
  if (header.max_seq == 0) {
    return false;
  }
  if (gap.first) {
    return gap.overlaps(before != nullptr ? before->max_seq + 1 : 0, header.max_seq) &&
           (gap.last || before == nullptr || gap.first > before->max_seq);
  }
  const std::int64_t time_us = gap.until_us.value_or(gap.since_us.value_or(INT64_MIN));
  return time_us <= header.max_witnessed_at &&
         (before == nullptr || time_us > before->max_witnessed_at);
}

// `before`: the last segment with bounds that precedes it, or null.
Json segment_json(const jss::Member& segment, const jss::Header* before,
                  const ArchiveLosses& losses) {
  const jss::Header& header = segment.head.header;
  Json out = Json::object();
  out.set("name", segment.name)
      .set("index", *segment.number)
      .set("sizeBytes", segment.identity.size_bytes)
      .set("checksum", generation_text(header))
      .set("eventCount", header.event_count)
      .set("minSeq", header.min_seq)
      .set("maxSeq", header.max_seq)
      .set("minWitnessedAt", header.min_witnessed_at)
      .set("maxWitnessedAt", header.max_witnessed_at);
  // Varve's own members, which other clients ignore.
  if (losses.removed && losses.removed->number + 1 == segment.number) {
    out.set("varveKeptFromSeq", losses.removed->max_seq + 1);
  }
  if (!segment.bounds_verified()) {
    out.set("varveUnverified", true);
  }
  Json gaps = Json::array();
  for (const model::Gap& gap : losses.gaps) {
    if (is_gap_of(gap, header, before)) {
      gaps.push(public_gap_json(gap));
    }
  }
  if (!gaps.as_array()->empty()) {
    out.set("varveGaps", std::move(gaps));
  }
  return out;
}

class ArchiveEndpoints {
 public:
  ArchiveEndpoints(io::FileSystem& files, const std::string& path, ServeSettings settings)
      : archive_(files, path), settings_(settings) {}

  ServedArchive& archive() { return archive_; }
  HttpResponse list_segments(const HttpRequest& request);
  HttpResponse get_segment(const HttpRequest& request);
  HttpResponse get_block(const HttpRequest& request);
  HttpResponse plan_snapshot(const HttpRequest& request);
  static HttpResponse loading() {
    HttpResponse answer = error_answer(503, "the list of segments is being loaded");
    answer.headers.emplace_back("Retry-After", "1");
    return answer;
  }

 private:
  ServedArchive archive_;
  ServeSettings settings_;
};

HttpResponse with_cors(HttpResponse answer, bool cross_origin) {
  if (cross_origin) {
    answer.headers.emplace_back("Access-Control-Allow-Origin", "*");
    answer.headers.emplace_back(
        "Access-Control-Expose-Headers",
        "ETag, Content-Range, Accept-Ranges, Retry-After, X-Zstd-Dictionary-Id");
  }
  return answer;
}

HttpResponse ArchiveEndpoints::list_segments(const HttpRequest& request) {
  std::uint64_t limit = k_default_limit;
  if (const std::string* text = request.parameter("limit")) {
    const auto value = base::whole_number<std::uint64_t>(*text);
    const bool huge =
        !value && !text->empty() && text->find_first_not_of("0123456789") == text->npos;
    if (!huge && (!value || *value == 0)) {
      return error_answer(400, "limit is not a positive integer");
    }
    limit = huge ? k_max_limit : std::min(*value, k_max_limit);
  }
  std::uint64_t first = 0;
  if (const std::string* text = request.parameter("cursor"); text && !text->empty()) {
    const auto value = base::whole_number<std::uint64_t>(*text);
    if (!value) {
      return error_answer(400, "cursor is not a segment number");
    }
    first = *value;
  }
  const auto list = archive_.list();
  if (!list) {
    return answer_of(list.error());
  }
  const auto losses = archive_.losses();
  if (!losses) {
    return answer_of(losses.error());
  }
  Json segments = Json::array();
  const jss::Header* last = nullptr;
  std::optional<std::uint64_t> next;
  std::uint64_t count = 0;
  for (const jss::Member& segment : (*list)->members()) {
    if (!segment.number) {
      continue;  // the protocol cannot name this file
    }
    // A list that leaves out a damaged segment would look whole.
    if (segment.head.state == jss::SegmentState::refused) {
      return error_answer(500, segment.name + " is damaged: " + segment.head.fault->message);
    }
    const jss::Header* const before =
        std::exchange(last, segment.head.header.max_seq != 0 ? &segment.head.header : last);
    if (segment.head.state != jss::SegmentState::sealed || segment.number < first || next) {
      continue;
    }
    if (count == limit) {
      next = segment.number;
    } else {
      ++count;
      segments.push(segment_json(segment, before, *losses));
    }
  }
  Json out = Json::object();
  if (next) {
    out.set("cursor", std::to_string(*next));
  }
  out.set("segments", std::move(segments));
  return json_answer(out);
}

HttpResponse ArchiveEndpoints::get_segment(const HttpRequest& request) {
  const std::string* name = request.parameter("name");
  if (name == nullptr || !jss::segment_number(*name)) {
    return error_answer(400, "name is not a valid segment name");
  }
  const auto segment = archive_.open(*name);
  if (!segment) {
    return answer_of(segment.error());
  }
  return byte_answer(request, {.bytes = {segment->file, 0, segment->identity.size_bytes},
                               .etag = '"' + generation_text(segment->header) + '"',
                               .modified_ns = segment->identity.modified_ns,
                               .cache_age_s = settings_.cache_age_s});
}

// Where a frame's bytes stand, by the header and one entry (section 10, the last but one
// paragraph); nullopt where the entry points elsewhere.
Result<std::optional<FileBody>> frame_of(const ServedSegment& segment, std::uint64_t block) {
  const std::uint64_t end = segment.header.footer_offset;
  std::array<std::byte, jss::k_index_entry_bytes> raw{};
  VARVE_ASSIGN(const std::size_t got,
               segment.file->read_at(raw, end + jss::k_index_entry_bytes * block));
  if (got != raw.size()) {
    return std::nullopt;
  }
  const jss::IndexEntry entry = jss::load_index_entry(raw.data());
  constexpr std::uint64_t k_prefix_bytes = 8;
  if (entry.offset < jss::k_header_bytes || end < k_prefix_bytes ||
      entry.offset > end - k_prefix_bytes ||
      entry.compressed_size > end - entry.offset - k_prefix_bytes) {
    return std::nullopt;
  }
  return FileBody{segment.file, entry.offset + k_prefix_bytes, entry.compressed_size};
}

HttpResponse ArchiveEndpoints::get_block(const HttpRequest& request) {
  const std::string* name = request.parameter("segment");
  if (name == nullptr || !jss::segment_number(*name)) {
    return error_answer(400, "segment is not a valid segment name");
  }
  const std::string* number = request.parameter("blockIndex");
  const auto block = number != nullptr ? base::whole_number<std::uint64_t>(*number) : std::nullopt;
  if (!block) {
    return error_answer(400, "blockIndex is not a non-negative integer");
  }
  const auto segment = archive_.open(*name);
  if (!segment) {
    return answer_of(segment.error());
  }
  if (*block >= segment->header.block_count) {
    return error_answer(404, "BlockNotFound",
                        *name + " has " + std::to_string(segment->header.block_count) + " blocks");
  }
  const auto frame = frame_of(*segment, *block);
  if (!frame) {
    return answer_of(frame.error());
  }
  if (!*frame) {
    return error_answer(500, "the index of " + *name + " is damaged");
  }
  return byte_answer(request, {.bytes = **frame,
                               .etag = '"' + generation_text(segment->header) + ':' + *number + '"',
                               .modified_ns = segment->identity.modified_ns,
                               .cache_age_s = settings_.cache_age_s});
}

HttpResponse ArchiveEndpoints::plan_snapshot(const HttpRequest& request) {
  const auto wanted = jss::SnapshotRequest::parse(request.body);
  if (!wanted) {
    return answer_of(wanted.error());
  }
  const auto plan = archive_.plan(*wanted, settings_.limits);
  return plan ? json_answer(plan->to_json()) : answer_of(plan.error());
}

void add_gauges(Metrics& metrics, ServedArchive& archive) {
  const auto over = [&archive](auto measure) {
    return [&archive, measure] {
      const auto list = archive.list();
      return list ? measure((*list)->members()) : 0.0;
    };
  };
  const auto sealed = [](const jss::Member& s) {
    return s.head.state == jss::SegmentState::sealed;
  };
  metrics.add({"varve_archive_segments", "Sealed segments.",
               over([sealed](const std::vector<jss::Member>& list) {
                 return static_cast<double>(std::ranges::count_if(list, sealed));
               })});
  metrics.add({"varve_archive_sealed_tip_seq", "The highest seq of the sealed segments.",
               over([sealed](const std::vector<jss::Member>& list) {
                 std::uint64_t tip = 0;
                 for (const jss::Member& segment : list) {
                   tip = std::max(tip, sealed(segment) ? segment.head.header.max_seq : 0);
                 }
                 return static_cast<double>(tip);
               })});
}

}  // namespace

void add_xrpc_route(ServeContext& context, std::initializer_list<const char*> methods,
                    const std::string& path, const HttpHandler& handler) {
  const bool cors = context.settings.cross_origin;
  std::string allowed;
  for (const char* method : methods) {
    allowed.append(allowed.empty() ? "" : ", ").append(method);
    context.server.add(method, path, [handler, cors](const HttpRequest& request) {
      return with_cors(handler(request), cors);
    });
  }
  if (!cors) {
    return;
  }
  context.server.add("OPTIONS", path, [allowed](const HttpRequest&) {
    HttpResponse answer;
    answer.status = 204;
    answer.headers = {{"Access-Control-Allow-Origin", "*"},
                      {"Access-Control-Allow-Methods", allowed},
                      {"Access-Control-Allow-Headers", "Authorization, *"},  // * excludes the first
                      {"Access-Control-Max-Age", "86400"}};
    return answer;
  });
}

Result<void> install_archive_endpoints(ServeContext& context) {
  if (!context.archive) {
    context.server.add_prefix("*", "/xrpc/", [](const HttpRequest&) {
      return error_answer(404, "this server does not serve an archive");
    });
    return {};
  }
  auto endpoints = std::make_shared<ArchiveEndpoints>(
      context.files, context.stores[*context.archive].path, context.settings);
  context.kept.push_back(endpoints);
  const auto add = [&](std::initializer_list<const char*> methods, const char* name,
                       HttpResponse (ArchiveEndpoints::*handle)(const HttpRequest&)) {
    add_xrpc_route(context, methods, std::string(k_prefix) + name,
                   [&at = *endpoints, handle](const HttpRequest& request) {
                     return at.archive().loading() ? ArchiveEndpoints::loading()
                                                   : (at.*handle)(request);
                   });
  };
  add({"GET"}, "listSegments", &ArchiveEndpoints::list_segments);
  add({"GET", "HEAD"}, "getSegment", &ArchiveEndpoints::get_segment);
  add({"GET", "HEAD"}, "getBlock", &ArchiveEndpoints::get_block);
  add({"POST"}, "planSnapshot", &ArchiveEndpoints::plan_snapshot);
  context.server.add_prefix(
      "*", "/xrpc/", [cors = context.settings.cross_origin](const HttpRequest& request) {
        return with_cors(error_answer(501, "unknown method " + request.path.substr(6)), cors);
      });
  add_gauges(context.metrics, endpoints->archive());
  return {};
}

}  // namespace varve::serve
