// SPDX-License-Identifier: MIT OR Apache-2.0
// `get`: one record by sequence or place, or one job with its history.
#include <utility>

#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "engine/get.hpp"
#include "tay/commands/scan.hpp"
#include "tay/commands/scan_state.hpp"
#include "tay/commands/view.hpp"
#include "tay/read/rows.hpp"
#include "tay/state/replay.hpp"

namespace varve::tay {

namespace {

std::unexpected<Error> nothing(const std::string& key, const char* what) {
  return fail(ErrorCode::invalid_argument, reasons::k_not_found,
              std::string(what) + " '" + key + "'");
}

// "@OFFSET" in a store of one segment, "@SEGMENT:OFFSET", "FILE@OFFSET".
struct AskedPlace {
  std::uint64_t segment_id = 0;
  std::uint64_t offset = 0;
};
std::optional<AskedPlace> parse_place(std::string_view key, const Snapshot& snapshot) {
  const std::size_t mark = key.find('@');
  if (mark == std::string_view::npos) {
    return std::nullopt;
  }
  std::string_view file = key.substr(0, mark);
  std::string_view where = key.substr(mark + 1);
  AskedPlace out;
  if (const std::size_t colon = where.find(':'); file.empty() && colon != std::string_view::npos) {
    const auto id = base::whole_number<std::uint64_t>(where.substr(0, colon));
    if (!id) return std::nullopt;
    out.segment_id = *id;
    where = where.substr(colon + 1);
  } else if (!file.empty()) {
    file = file.substr(file.rfind('/') == std::string_view::npos ? 0 : file.rfind('/') + 1);
    const auto id = segment_id_of(file);
    if (!id) return std::nullopt;
    out.segment_id = *id;
  } else if (snapshot.segments.size() == 1) {
    out.segment_id = snapshot.segments[0].id;
  } else {
    return std::nullopt;
  }
  const auto offset = base::whole_number<std::uint64_t>(where);
  if (!offset) return std::nullopt;
  out.offset = *offset;
  return out;
}

}  // namespace

Result<GetResult> View::get(const std::string& key, const RenderOptions& options,
                            FindingSink& findings) {
  if (const auto id = parse_id(key)) {
    return get_job(key, options, findings);
  }
  ScanRequest request;
  request.threads = 1;
  request.limit = 1;
  std::optional<AskedPlace> place;
  if (const auto sequence = base::whole_number<std::uint64_t>(key)) {
    request.predicate.seq_first = request.predicate.seq_last = *sequence;
  } else if ((place = parse_place(key, snapshot_))) {
    VARVE_ASSIGN(const std::optional<std::uint64_t> at,
                 sequence_at(place->segment_id, place->offset));
    if (!at) {
      VARVE_TRY(verify({}, findings));  // the byte may belong to a corrupt record
      return nothing(key, "there is no intact record at");
    }
    request.predicate.seq_first = request.predicate.seq_last = *at;
  } else {
    return nothing(key, "expected a job id of 32 hex digits, a sequence or @SEGMENT:OFFSET, not");
  }
  model::JsonRowSink rows(*this, Face::log, options, model::JsonNumbers::typed);
  VARVE_TRY(scan(request, rows, findings));
  if (rows.rows().empty()) {
    return nothing(key, "there is no record");
  }
  return GetResult{std::move(rows.rows().front()), rows.last_bytes(k_log_payload)};
}

// The sequence of the record that holds a byte.
Result<std::optional<std::uint64_t>> View::sequence_at(std::uint64_t segment_id,
                                                       std::uint64_t offset) {
  ExamineRequest request = examine_request(1);
  request.replay = false;
  VARVE_ASSIGN(const Examination found, examine(snapshot_, request));
  for (const Segment& segment : found.segments) {
    if (segment.id != segment_id) {
      continue;
    }
    for (const LogRun& run : segment.runs) {
      if (offset < run.begin || offset >= run.end) {
        continue;
      }
      VARVE_ASSIGN(const auto file, open_listed(*snapshot_.segments_directory, segment.name));
      Bytes bytes;
      VARVE_TRY(read_run(*file, run, bytes));
      std::optional<std::uint64_t> sequence;
      for_each_record(bytes, run.begin,
                      [&](const RecordHeader& header, std::uint64_t at, ByteSpan) {
                        sequence = header.sequence;
                        return at + header.frame_bytes() <= offset;
                      });
      return sequence;
    }
  }
  return std::optional<std::uint64_t>();
}

Result<GetResult> View::get_job(const std::string& key, const RenderOptions& options,
                                FindingSink& findings) {
  if (shows_schedules()) {
    return fail(ErrorCode::invalid_argument, "schedules",
                "a store that was opened with the option `schedules` does not show jobs");
  }
  ScanRequest request;
  request.threads = options_.threads;
  request.predicate.terms.push_back({"job", key});
  request.face = Face::state;
  request.partial = true;
  model::JsonRowSink job(*this, Face::state, options, model::JsonNumbers::typed);
  VARVE_TRY(scan(request, job, findings));
  if (job.rows().empty()) {
    return nothing(key, "there is no job");
  }
  request.face = Face::log;
  request.partial = false;
  FindingList repeated(0);
  model::JsonRowSink history(*this, Face::log, options, model::JsonNumbers::typed);
  VARVE_TRY(scan(request, history, repeated));
  Json document = std::move(job.rows().front());
  document.set("history", std::move(history.rows()));
  return GetResult{std::move(document), job.last_bytes(k_state_definition)};
}

}  // namespace varve::tay
