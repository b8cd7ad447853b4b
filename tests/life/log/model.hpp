// SPDX-License-Identifier: MIT OR Apache-2.0
// What a bare log should contain, and the rules that its readers and `verify` must keep.
#pragma once

#include <format>

#include "arena/codec/generation_name.hpp"
#include "arena/codec/manifest.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "engine/function_sink.hpp"
#include "engine/get.hpp"
#include "tests/life/product_life.hpp"
#include "tests/support.hpp"
#include "varve/arena_reader.hpp"

namespace varve::test {

struct LogModel {
  std::map<std::uint64_t, std::string> records;  // also dropped and unacknowledged ones
  std::uint64_t first = 0;                       // earlier records were dropped
  std::uint64_t durable_first = 0;               // no power failure brings earlier ones back
  std::uint64_t end = 0;
  std::uint64_t durable_end = 0;
  std::uint64_t noted_end = 0;   // committed_end is known to cover the records before it
  std::set<std::uint64_t> hurt;  // whose frames are no longer whole in the files
  std::string generation;        // what CURRENT should contain
  unsigned damages = 0;          // since the last repair
  bool crashed = false;          // no writer has looked at the end since it was cut off
  std::set<std::pair<std::uint64_t, std::string>> cut_records;  // that cut_at() has removed
  std::map<std::uint64_t, std::uint64_t> batches;  // the ends of the atomic ones by their starts

  // The numbers of a record's batch. That of a single record has only itself.
  arena::RecordNumbers batch_of(std::uint64_t number) const {
    const auto later = batches.upper_bound(number);
    if (later == batches.begin() || std::prev(later)->second <= number) {
      return {number, number + 1};
    }
    return {std::prev(later)->first, std::prev(later)->second};
  }
  bool has_whole_batch_of(std::uint64_t number) const {
    const arena::RecordNumbers batch = batch_of(number);
    const auto missing = hurt.lower_bound(std::max(batch.first, first));
    return batch.end - batch.first == 1 || missing == hurt.end() || *missing >= batch.end;
  }
  bool healthy() const { return damages == 0 && !crashed; }
  bool is_due(std::uint64_t number) const { return number >= first && number < durable_end; }
  bool has_intact_after(std::uint64_t number) const {
    do {
      ++number;
    } while (number < durable_end && hurt.contains(number));
    return number < durable_end;
  }
  // The lost records whose loss the files show.
  std::vector<std::uint64_t> visible_losses() const {
    std::vector<std::uint64_t> lost;
    for (const std::uint64_t number : hurt) {
      if (is_due(number) && (number < noted_end || has_intact_after(number))) {
        lost.push_back(number);
      }
    }
    return lost;
  }
  void cut_at(std::uint64_t number) {
    cut_records.insert(records.lower_bound(number), records.end());
    records.erase(records.lower_bound(number), records.end());
    hurt.erase(hurt.lower_bound(number), hurt.end());
    batches.erase(batches.lower_bound(number), batches.end());
    if (!batches.empty()) {
      batches.rbegin()->second = std::min(batches.rbegin()->second, number);
    }
    end = number;
    first = std::min(first, end);
    durable_first = std::min(durable_first, end);
    durable_end = std::min(durable_end, end);
    noted_end = std::min(noted_end, end);
  }
};

// The sectors of a file up to its last data. One that cannot be read is filled with 0xFF.
inline std::string readable_bytes(io::FileSystem& files, const std::string& path) {
  constexpr std::size_t k_sector = io::simulated::k_sector_bytes;
  constexpr std::size_t k_most_bytes = 32 << 10;
  const auto file = files.open_file(path, io::OpenMode::read);
  std::string bytes(file ? std::min(must((*file)->identity()).size_bytes, k_most_bytes) : 0, '\0');
  const std::span<std::byte> all = std::as_writable_bytes(std::span(bytes));
  if (!file || (*file)->read_at(all, 0)) {
    return bytes;
  }
  for (std::size_t at = 0; at < all.size(); at += k_sector) {
    const std::span<std::byte> sector = all.subspan(at, std::min(k_sector, all.size() - at));
    if (!(*file)->read_at(sector, at)) {
      std::ranges::fill(sector, std::byte{0xFF});
    }
  }
  return bytes;
}

// Where the payload next lies in a frame, with any seq; npos if nowhere. Payloads do not compress.
inline std::size_t find_frame(const std::string& bytes, const std::string& payload,
                              std::size_t from = 0) {
  std::size_t at = bytes.find(payload, std::max<std::size_t>(from, arena::k_header_bytes));
  for (; at != bytes.npos; at = bytes.find(payload, at + 1)) {
    const std::byte* const header = base::as_bytes(bytes).data() + at - arena::k_header_bytes;
    if (base::u32le(header) == base::crc32(base::as_bytes(payload)) &&
        base::u32le(header + 4) == payload.size() && base::u32le(header + 8) == payload.size()) {
      break;
    }
  }
  return at;
}

inline bool contains_frame(const std::string& bytes, const std::string& payload) {
  return find_frame(bytes, payload) != bytes.npos;
}

// The offsets of a segment's frames and of its end.
inline std::vector<std::uint64_t> headers_in(const std::string& bytes) {
  std::vector<std::uint64_t> headers{0};
  while (headers.back() + arena::k_header_bytes <= bytes.size()) {
    const std::uint32_t length = base::u32le(base::as_bytes(bytes).data() + headers.back() + 8);
    headers.push_back(length == 0 ? bytes.size() : headers.back() + arena::k_header_bytes + length);
  }
  headers.pop_back();
  return headers;
}

// Of each header in a segment. An end marker has its magic in that place.
inline std::vector<std::uint32_t> seqs_in(const std::string& bytes) {
  std::vector<std::uint32_t> seqs;
  for (const std::uint64_t header : headers_in(bytes)) {
    seqs.push_back(base::u32le(base::as_bytes(bytes).data() + header + arena::k_seq_offset));
  }
  return seqs;
}

// Checks rules 1 and 2 on the log at a path, or on a copy of it.
class LogInspection {
 public:
  LogInspection(ProductLife& life, const LogModel& model, std::string path)
      : life_(life), model_(model), path_(std::move(path)), lost_(model.visible_losses()) {}

  void run() {
    read_by_number();
    const auto view = find_format("arena")->open(life_.disk, path_,
                                                 {.threads = 1, .options = {{"numbers", "1"}}});
    if (works(view, "opening")) {
      scan(**view);
      look_up(**view);
      verify(**view);
    }
  }

  void check_meaning(const char* reader, std::uint64_t number, std::string_view payload) const {
    if (model_.damages != 0 && !life_.disk.identity_of(path_ + "/CURRENT") &&
        model_.cut_records.contains({number, std::string(payload)}) &&
        life_.varve({"cat", path_}).err.contains("CURRENT") &&
        life_.excuse("replaced generation without CURRENT")) {
      return;
    }
    const auto record = model_.records.find(number);
    const bool is_right = record != model_.records.end() && record->second == payload;
    VARVE_RULE(one_meaning, is_right,
               std::format("{} of {} gives the number {} to {}", reader, path_, number,
                           payload.substr(0, 8)));
    VARVE_RULE(
        model, model_.damages != 0 || model_.has_whole_batch_of(number),
        std::format("{} of {} gives record {} of an unfinished batch", reader, path_, number));
  }

 private:
  template <class T>
  bool works(const Result<T>& result, const char* what) const {
    VARVE_RULE(model, result || !model_.healthy(),
               std::format("{} of {} failed: {}", what, path_, result.error().text()));
    return result.has_value();
  }
  std::string silence(const char* reader) const {
    return std::format("{} of {} does not tell the loss of record {}", reader, path_, lost_[0]);
  }

  void read_by_number() const {
    const std::size_t open_before = life_.disk.open_file_count();
    const auto reader = arena::LogReader::open(life_.disk, path_);
    if (!works(reader, "LogReader")) {
      return;
    }
    std::uint64_t number = must((*reader)->first_number());
    VARVE_RULE(model,
               number == model_.first || (model_.damages != 0 && number < model_.first &&
                                          life_.excuse("dropped records return")),
               std::format("{} starts at record {}", path_, number));
    bool told = false;
    for (;;) {
      const auto batch = (*reader)->read_batch(number, 1 + life_.below(16));
      if (works(batch, "read_batch") && batch->empty()) {
        break;
      }
      if (batch) {
        for (const arena::NumberedRecord& record : *batch) {
          check_meaning("LogReader", number++, base::as_text(record.payload));
        }
        continue;
      }
      told = true;
      const auto next = (*reader)->skip_damage(number);
      if (!next) {
        return;
      }
      VARVE_RULE(model, *next > number, "skip_damage stays at " + batch.error().text());
      life_.note("damage skipped");
      for (; number < *next; ++number) {
        VARVE_RULE(loss_is_told, model_.hurt.contains(number),
                   std::format("skip_damage passes the intact record {}", number));
      }
    }
    VARVE_RULE(loss_is_told, told || lost_.empty(), silence("LogReader"));
    VARVE_RULE(loss_is_told, lost_.empty() || number > lost_.back(),
               std::format("LogReader ends at record {} as if no more were lost", number));
    VARVE_RULE(model, number == model_.end || !model_.healthy(),
               std::format("LogReader ends at record {}", number));
    // The segments that an idle reader has open stay on the disk when they are dropped.
    constexpr std::size_t k_max_open_files = 4;
    const std::size_t open = life_.disk.open_file_count() - open_before;
    VARVE_RULE(model, open <= k_max_open_files || !model_.healthy(),
               std::format("LogReader keeps {} files open", open));
  }

  void scan(StoreView& view) const {
    std::uint64_t rows = 0;
    model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
      RenderOptions options;
      options.payload = PayloadForm::none;
      std::string text;
      view.render(Face::log, batch, options, text);
      const Column& payloads =
          batch.columns[static_cast<std::size_t>(batch.schema->find("payload"))];
      std::size_t row = 0;
      for (const std::string& line : lines_of(text)) {
        constexpr std::string_view k_start = "{\"number\":";
        VARVE_RULE(model, line.starts_with(k_start), "no number in " + line);
        if (line[k_start.size()] != 'n') {
          check_meaning("cat", std::stoull(line.substr(k_start.size())), payloads.bytes(row));
        } else {
          VARVE_RULE(model, model_.damages != 0 || model_.crashed, "no number in " + line);
          life_.note("row without a number");
        }
        ++row;
      }
      rows += row;
      return true;
    });
    ScanRequest request;
    request.threads = 1;
    request.reverse = life_.one_in(4);
    FindingList findings;
    if (works(view.scan(request, sink, findings), "cat")) {
      VARVE_RULE(loss_is_told, lost_.empty() || findings.errors() + findings.warnings() != 0,
                 silence("cat"));
      VARVE_RULE(model, rows == model_.end - model_.first || !model_.healthy(),
                 std::format("cat prints {} rows", rows));
    }
  }

  // The oldest, a middle and the newest record, and the first that is lost.
  void look_up(StoreView& view) const {
    if (model_.first == model_.end) {
      return;
    }
    const std::uint64_t middle = model_.first + (model_.end - model_.first) / 2;
    for (const std::uint64_t number :
         {model_.first, lost_.empty() ? middle : lost_[0], middle + 1, model_.end - 1}) {
      FindingList findings;
      const auto got = view.get(std::format("@number:{}", number), {}, findings);
      if (number < model_.end && works(got, "get")) {
        check_meaning("get", number, got->raw.value());
      }
      const bool told = findings.errors() + findings.warnings() != 0 ||
                        (!got && got.error().code != ErrorCode::invalid_argument);
      VARVE_RULE(loss_is_told, told || lost_.empty() || number != lost_[0], silence("get"));
    }
  }

  void verify(StoreView& view) const {
    FindingList findings;
    VerifyRequest request;
    request.threads = 1;
    const auto report = view.verify(request, findings);
    if (!works(report, "verify")) {
      return;
    }
    const auto summary = [&] {
      std::string text =
          std::format("verify of {}: {}, {} lost, {} unknown", path_, to_text(report->verdict),
                      report->lost_records, report->unknown_records);
      for (const Finding& finding : findings.findings()) {
        text += finding.severity == Severity::note ? "" : "; " + to_error(finding).text();
      }
      return text;
    };
    // A drop may overtake the consumer, which then needs a rewind.
    const auto of_consumer =
        std::ranges::count(findings.findings(), "consumer-place", &Finding::code);
    VARVE_RULE(
        model,
        !model_.healthy() || std::cmp_equal(findings.errors() + findings.warnings(), of_consumer),
        summary());
    if (report->verdict == Verdict::unknown) {
      return;
    }
    VARVE_RULE(loss_is_told, lost_.empty() || report->verdict != Verdict::clean, summary());
    VARVE_RULE(loss_is_told, report->lost_records >= lost_.size() || report->unknown_records != 0,
               "too few lost in " + summary());
    VARVE_RULE(loss_is_told, report->lost_records <= model_.hurt.size() || model_.crashed,
               "too many lost in " + summary());
  }

  ProductLife& life_;
  const LogModel& model_;
  const std::string path_;
  const std::vector<std::uint64_t> lost_;
};

}  // namespace varve::test
