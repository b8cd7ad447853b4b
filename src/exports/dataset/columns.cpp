// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/dataset/columns.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "engine/function_sink.hpp"

namespace varve::exports {

namespace {

// The files of a commit cover one range of the log, so they share a scan, up to this many rows.
constexpr std::size_t k_max_widened_rows = 500'000;
constexpr std::size_t k_max_fetched_bytes = std::size_t{32} << 20;

std::string outer_name(const std::string& column) { return column.substr(0, column.find('.')); }

class Widening {
 public:
  Widening(const ExportJob& job, const ScanRequest& request, const output::DatasetLayout& layout,
           output::DatasetDirectory& directory, output::DuckdbDatabase& database)
      : job_(job), request_(request), layout_(layout), directory_(directory), database_(database) {
    for (const std::size_t field : layout.columns) {
      leaves_.push_back(job.view.schema(job.face).fields[field].name);
      if (std::ranges::count(wanted_, outer_name(leaves_.back())) == 0) {
        wanted_.push_back(outer_name(leaves_.back()));
      }
    }
  }

  Result<void> add(const output::DatasetFile& file) {
    VARVE_ASSIGN(auto part, DatasetPart::open(database_, directory_.open_file(file)));
    VARVE_ASSIGN(auto columns, part.columns());
    if (columns == wanted_) {
      return {};
    }
    const auto is_wanted = [&](const auto& name) { return std::ranges::count(wanted_, name) != 0; };
    if (!std::ranges::all_of(columns, is_wanted)) {
      return usage_error(
          base::format("{}/{} has columns that this export lacks; repeat the command "
                       "that added them",
                       file.partition, file.name));
    }
    if (columns != present_ || seqs_.size() >= k_max_widened_rows) {
      VARVE_TRY(flush());
    }
    present_ = std::move(columns);
    VARVE_ASSIGN(const auto seqs, part.seqs());
    seqs_.insert(seqs_.end(), seqs.begin(), seqs.end());
    files_.emplace_back(file, seqs.size());
    return {};
  }

  Result<void> flush() {
    if (seqs_.empty()) {
      return {};
    }
    VARVE_TRY(fetch());
    std::vector<std::string> columns;
    for (const std::string& name : wanted_) {
      columns.push_back((std::ranges::count(present_, name) != 0 ? "kept." : "gained.") +
                        base::in_quotes(name));
    }
    for (const auto& [file, rows] : std::exchange(files_, {})) {
      VARVE_ASSIGN(auto part, DatasetPart::open(database_, directory_.open_file(file)));
      VARVE_ASSIGN(const std::string whole, part.table());
      const std::string query = base::format(
          "SELECT {} FROM {} kept LEFT JOIN gained ON kept.seq = gained.seq ORDER BY "
          "kept.file_row_number",
          base::join(columns, ", "), whole);
      VARVE_ASSIGN(const std::string wider, encode_part(database_, query, rows, layout_));
      VARVE_TRY(directory_.replace(file, wider));
    }
    seqs_.clear();
    return {};
  }

  std::int64_t absent_rows = 0;

 private:
  // Fills the table `gained` with the seq and the new columns of the rows in `seqs_`.
  Result<void> fetch() {
    std::ranges::sort(seqs_);
    const Schema& schema = job_.view.schema(Face::log);
    ScanRequest log;
    log.predicate = {seqs_.front(), seqs_.back(), {}, {}, request_.predicate.terms};
    log.threads = request_.threads;
    log.max_memory_bytes = request_.max_memory_bytes;
    output::DatasetLayout gained{{}, {}, layout_.row_group_rows, 1, {}};
    for (const std::string& name : leaves_) {
      if (name == "seq" || std::ranges::count(present_, outer_name(name)) == 0) {
        log.columns.push_back(name);
        gained.columns.push_back(static_cast<std::size_t>(schema.find(name)));
      }
    }
    output::DatasetRows rows(schema, std::move(gained));
    const auto store = [&](const char* statement) {
      return rows.flush([&](const std::string&, std::string_view content) -> Result<void> {
        VARVE_ASSIGN(const auto memory, output::MemoryFile::create(content));
        return database_.run(base::format_runtime(statement, memory->literal()));
      });
    };
    constexpr const char* k_insert = "INSERT INTO gained FROM read_parquet({})";
    // A row of nulls supplies the types.
    rows.add({&schema, 1, std::vector<Column>(schema.fields.size()), nullptr, {}}, 0);
    VARVE_TRY(store("CREATE OR REPLACE TABLE gained AS FROM read_parquet({}) LIMIT 0"));
    absent_rows += std::ssize(seqs_);
    model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
      const Column& seqs = batch.columns[static_cast<std::size_t>(schema.find("seq"))];
      for (std::size_t row = 0; row < batch.rows; ++row) {
        if (std::ranges::binary_search(seqs_, seqs.value<std::uint64_t>(row))) {
          rows.add(batch, row);
          --absent_rows;
        }
      }
      if (rows.memory_bytes() >= k_max_fetched_bytes) {
        VARVE_TRY(store(k_insert));
      }
      return true;
    });
    VARVE_ASSIGN(const ScanSummary read, job_.view.scan(log, sink, job_.observer));
    if (read.verdict > Verdict::torn && !job_.options.allow_gap) {
      return fail(error_code(read.verdict), "incomplete",
                  "the store could not be read in full, so some files still lack the new columns; "
                  "repair the store, or pass --allow-gap",
                  job_.options.output);
    }
    job_.report.verdict = worse(job_.report.verdict, read.verdict);
    return store(k_insert);
  }

  const ExportJob& job_;
  const ScanRequest& request_;
  const output::DatasetLayout& layout_;
  output::DatasetDirectory& directory_;
  output::DuckdbDatabase& database_;
  std::vector<std::string> leaves_;  // the layout's columns
  std::vector<std::string> wanted_;  // the same, with each struct as one
  // The files that wait for flush() with their row counts, and the columns and seqs that they have.
  std::vector<std::pair<output::DatasetFile, std::uint64_t>> files_;
  std::vector<std::string> present_;
  std::vector<std::uint64_t> seqs_;
};

}  // namespace

Result<std::vector<std::string>> columns_in_dataset(const ExportJob& job,
                                                    const std::vector<std::string>& wanted) {
  VARVE_ASSIGN(const auto files, output::list_dataset_files(job.files, job.options.output));
  if (files.empty()) {
    return wanted;
  }
  const auto oldest = std::ranges::min(files, {}, &output::DatasetFile::name);
  const std::string path = job.options.output + "/" + oldest.partition + "/" + oldest.name;
  VARVE_ASSIGN(const auto database, open_part_database());
  VARVE_ASSIGN(auto part,
               DatasetPart::open(*database, job.files.open_file(path, io::OpenMode::read)));
  VARVE_ASSIGN(const auto present, part.columns());
  std::vector<std::string> found;
  for (const std::string& name : present) {
    std::ranges::copy_if(wanted, std::back_inserter(found),
                         [&](const std::string& column) { return outer_name(column) == name; });
  }
  return found;
}

Result<void> widen_dataset(const ExportJob& job, const ScanRequest& request,
                           const output::DatasetLayout& layout,
                           output::DatasetDirectory& directory) {
  VARVE_ASSIGN(const auto database, open_part_database());
  VARVE_ASSIGN(auto files, directory.files());
  std::ranges::sort(files, {}, &output::DatasetFile::name);
  Widening widening(job, request, layout, directory, *database);
  for (const output::DatasetFile& file : files) {
    VARVE_TRY(widening.add(file));
  }
  VARVE_TRY(widening.flush());
  if (widening.absent_rows > 0) {
    job.observer.warn(
        base::format("the new columns are null in {} row(s) that the store no longer has",
                     widening.absent_rows));
  }
  return directory.set_note(k_widening_note, false);
}

}  // namespace varve::exports
