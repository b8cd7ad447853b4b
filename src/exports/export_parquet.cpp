// SPDX-License-Identifier: MIT OR Apache-2.0
// The export target `parquet`, written by the DuckDB that this machine has.
#include "exports/export_parquet.hpp"

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <mutex>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "encoders/parquet/duckdb_api.hpp"
#include "encoders/parquet/parquet.hpp"
#include "encoders/parquet/parquet_file.hpp"
#include "exports/export_resume.hpp"
#include "exports/export_staged.hpp"

namespace varve::exports {

namespace {

// How many columns Parquet counts before that field; `count` is there when it is found.
bool count_columns(const output::ArrowNode& node, int field, int& count) {
  if (node.field >= 0) {
    return node.field == field || (++count, false);
  }
  return std::ranges::any_of(node.children, [&](const output::ArrowNode& child) {
    return count_columns(child, field, count);
  });
}

// Row groups come on a thread of the writer's; an interrupted export goes on behind the last one.
class ParquetExport final : public StagedExporter {
 public:
  ParquetExport(const ExportJob& job, output::ArrowNode layout, std::vector<std::string> columns)
      : StagedExporter(job.file),
        job_(job),
        layout_(std::move(layout)),
        columns_(std::move(columns)) {}

  Result<ExportMark> take_up(const std::string& identity) override {
    VARVE_ASSIGN(written_, StagedExporter::take_up(identity));
    return written_;
  }
  Result<std::uint64_t> keep(const ExportMark& /*all*/) override {
    const std::scoped_lock lock(mutex_);
    return written_.rows == 0 ? Result<std::uint64_t>(0) : StagedExporter::keep(written_);
  }

  void coming(const ExportMark& behind) override {
    const std::scoped_lock lock(mutex_);
    coming_.push_back(behind);
  }

  Result<void> begin(ScanRequest& request) override {
    const Schema& schema = job_.view.schema(job_.face);
    request.columns = columns_;
    output::ParquetRequest wanted;
    if (job_.face == Face::log && std::ranges::find(columns_, "seq") != columns_.end()) {
      wanted.numbered_by = schema.find("seq");
    }
    if (int before = 0; job_.format.has_seq() && !request.reverse && wanted.numbered_by >= 0 &&
                        count_columns(layout_, wanted.numbered_by, before)) {
      seq_column_ = before;
    }
    file_.emplace(*job_.out);
    if (begun() && !go_on()) {
      return cannot_resume(*job_.file);
    }
    wanted.schema = &schema;
    wanted.layout = layout_;
    wanted.threads = request.threads;
    VARVE_ASSIGN(wanted.row_group_rows, row_group_rows(job_.options));
    VARVE_ASSIGN(writer_, output::ParquetWriter::start(
                              std::move(wanted),
                              [this](const output::RowGroup& group) { return add(group); }));
    return {};
  }
  BatchSink& sink() override { return *writer_; }
  Result<void> finish(const ScanSummary& summary) override {
    VARVE_TRY(writer_->finish());
    auto metadata = provenance(job_);
    metadata["varve.rows"] = std::to_string(summary.rows);
    metadata["varve.seq"] =
        seqs_.empty() ? "" : base::format("{}..{}", seqs_.lowest, seqs_.highest);
    metadata["varve.verdict"] = to_text(summary.verdict);
    const auto more = file_->finish(metadata);
    return more ? Result<void>() : std::unexpected(more.error());
  }

 private:
  // Rows can come again, or out of order: a row group claims to ascend as long as all rows do.
  Result<bool> add(const output::RowGroup& group) {
    const std::scoped_lock lock(mutex_);
    seqs_.add(group.numbers);
    VARVE_ASSIGN(const bool more,
                 file_->add(group.file, seqs_.ascends ? seq_column_ : std::nullopt));
    if (job_.options.resume && file_->rows() != written_.rows) {
      written_.rows = file_->rows();
      // Row groups end where batches do.
      while (coming_.front().rows < written_.rows) {
        coming_.pop_front();
      }
      written_.digest = coming_.front().digest;
      written_.state =
          base::format("{} {} {:d} {}", seqs_.lowest, seqs_.highest, seqs_.ascends, file_->state());
    }
    return more;
  }

  // From the state that add() has left.
  bool go_on() {
    std::string_view rest = written_.state;
    const auto number = [&rest] {
      const std::size_t end = std::min(rest.find(' '), rest.size());
      const auto value = base::whole_number<std::uint64_t>(rest.substr(0, end));
      rest.remove_prefix(std::min(end + 1, rest.size()));
      return value;
    };
    const auto lowest = number();
    const auto highest = number();
    const auto ascends = number();
    if (!lowest || !highest || !ascends) {
      return false;
    }
    seqs_ = {*lowest, *highest, *ascends != 0};
    return file_->go_on_from(rest);
  }

  ExportJob job_;
  output::ArrowNode layout_;
  std::vector<std::string> columns_;
  std::optional<int> seq_column_;  // as Parquet counts them, where a log goes by it
  std::mutex mutex_;               // over what stands below, and the staging file
  std::optional<output::ParquetFile> file_;
  output::NumberRange seqs_;
  std::deque<ExportMark> coming_;                  // behind each batch since
  ExportMark written_;                             // up to the last row group
  std::unique_ptr<output::ParquetWriter> writer_;  // last: its thread uses the others
};

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

std::vector<std::string> duckdb_candidates(const std::string& installation) {
  const std::string named = variable("VARVE_DUCKDB");
  if (!named.empty()) {
    return {named};
  }
  std::vector<std::string> paths;
  std::error_code failure;
  const auto program = std::filesystem::read_symlink("/proc/self/exe", failure);
  if (!installation.empty()) {
    paths.push_back(installation + "/lib/varve/libduckdb.so");
  } else if (!failure) {
    paths.push_back(program.parent_path().parent_path() / "lib/varve/libduckdb.so");
  }
  std::string data = variable("XDG_DATA_HOME");
  if (data.empty() && !variable("HOME").empty()) {
    data = variable("HOME") + "/.local/share";
  }
  if (!data.empty()) {
    paths.push_back(data + "/varve/duckdb/libduckdb.so");
  }
  paths.emplace_back("libduckdb.so");
  return paths;
}

}  // namespace

Result<std::unique_ptr<Exporter>> make_parquet(const ExportJob& job) {
  VARVE_ASSIGN(auto columns, typed_columns(job, "parquet"));
  VARVE_ASSIGN(auto layout, output::arrow_layout(job.view.schema(job.face), columns));
  VARVE_TRY(load_parquet_writer(job.options));
  return std::make_unique<ParquetExport>(job, std::move(layout), std::move(columns));
}

Result<void> load_parquet_writer(const ExportOptions& options) {
  static std::mutex loading;
  const std::scoped_lock lock(loading);
  return output::load_duckdb(duckdb_candidates(options.installation));
}

Result<std::size_t> row_group_rows(const ExportOptions& options) {
  if (options.row_group == 0) {
    return usage_error("--row-group must be at least 1");
  }
  return options.row_group.value_or(output::ParquetRequest().row_group_rows);
}

}  // namespace varve::exports
