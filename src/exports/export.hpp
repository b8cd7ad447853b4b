// SPDX-License-Identifier: MIT OR Apache-2.0
// Writes the log or the state of a store for other programs: a file, a stream of bytes, a Parquet
// dataset or a ClickHouse table.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "encoders/byte_sink.hpp"
#include "model/log_extent.hpp"
#include "store/output_file.hpp"
#include "varve/store.hpp"

namespace varve::exports {

// The options of `varve export`, which docs/guide/export.md describes. Lists are separated by
// commas.
struct ExportOptions {
  std::string to = {};      // empty: by `partition_by`, or the ending of `output`
  std::string output = {};  // empty: the stream
  bool force = false;
  bool resume = false;
  bool allow_gap = false;
  std::optional<std::string> columns = {};

  // JSON Lines. The first two are the user's words for `render`, and absent if none were given.
  std::optional<std::string> payload = {};
  std::optional<std::string> int64 = {};
  RenderOptions render = {};
  // CSV.
  bool spreadsheet = false;
  bool verbatim = false;
  bool bom = false;
  // Parquet.
  std::optional<std::uint64_t> row_group = {};
  std::optional<std::string> partition_by = {};
  bool apply_deletes = false;
  std::string hidden_dir = {};    // for the rows of hidden accounts; empty: OUTPUT.hidden
  std::string installation = {};  // has lib/varve/libduckdb.so; empty: that of the running program
  // ClickHouse; `batch` also applies to a dataset.
  std::string url = {};
  std::string table = {};
  std::string ca_file = {};
  bool create = false;
  std::optional<std::string> key = {};
  std::optional<std::uint64_t> batch = {};
};

// Hears about an export while it runs, on the calling thread.
class ExportObserver : public FindingSink {
 public:
  virtual void warn(const std::string& text) = 0;
  virtual void progress(std::uint64_t /*rows*/) {}
  // The file that a process must remove if it ends without unwinding.
  virtual void staging(const std::string& /*path*/) {}
  // Asked after each batch of an export with `resume`, which then saves its progress and ends.
  virtual bool wants_stop() { return false; }
};

struct ExportReport {
  std::string form = {};
  // In the file, or kept for the next run; added to the dataset; sent to the table.
  std::uint64_t rows = 0;
  std::uint64_t requests = 0;      // to ClickHouse
  bool applied_deletes = false;    // by the option, or because the dataset has stored it
  std::uint64_t deleted_rows = 0;  // by `apply_deletes`
  std::uint64_t rewritten_files = 0;
  std::uint64_t hidden_rows = 0;  // of earlier runs, which `active-only` has moved
  std::uint64_t returned_rows = 0;
  std::string hidden_dir = {};  // where it keeps the rows of hidden accounts, if it does
  Verdict verdict = Verdict::clean;
  bool complete = true;               // false: stopped on request
  bool earlier_damage = false;        // an earlier run skipped damaged data
  std::vector<model::Gap> gaps = {};  // of the source, which the output lacks too
};

struct ExportSource {
  const Format& format;
  StoreView& view;
  std::string path;  // for messages and the output's metadata
};

// The form that the options select. ErrorCode::invalid_argument if there is none, or if an option
// does not apply to it.
Result<std::string> export_form(const ExportOptions& options);

// `stream` takes the bytes if the options name no output; it may be null otherwise. A file or a
// rebuilt dataset appears complete or not at all. See store/complete_scan.hpp for damage and gaps.
std::expected<ExportReport, output::OutputError> run_export(
    const ExportSource& source, const ScanRequest& asked, const ExportOptions& given,
    output::ByteSink* stream, ExportObserver& observer, io::FileSystem& files,
    io::Environment& environment);

}  // namespace varve::exports
