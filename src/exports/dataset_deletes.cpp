// SPDX-License-Identifier: MIT OR Apache-2.0
// 1. Collect the newest deletion or reset of each record and account in the source's log.
// 2. Read the URI and seq of each row of each file, to find the rows that are deleted.
// 3. Have DuckDB write the other rows of such a file, and check their number before it is replaced.
#include "exports/dataset_deletes.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"
#include "encoders/parquet/duckdb_database.hpp"
#include "encoders/parquet/memory_file.hpp"
#include "encoders/parquet/parquet_file.hpp"
#include "model/deletion_keys.hpp"
#include "model/descriptor.hpp"

namespace varve::exports {

namespace {

class Deletions {
 public:
  explicit Deletions(std::uint64_t max_bytes) : bytes_left_(max_bytes) {}

  Result<void> add(std::string_view key, std::uint64_t seq) {
    const auto [entry, is_new] = newest_.try_emplace(std::string(key), seq);
    entry->second = std::max(entry->second, seq);
    const std::uint64_t bytes = is_new ? key.size() + k_entry_overhead_bytes : 0;
    if (bytes > bytes_left_) {
      return fail(ErrorCode::limit, "max-memory",
                  "the log's deletions exceed the memory limit; raise --max-memory");
    }
    bytes_left_ -= bytes;
    return {};
  }
  bool empty() const { return newest_.empty(); }

  // A renewal may be among the rows that could not be read.
  void ignore_resets() {
    std::erase_if(newest_,
                  [](const auto& entry) { return entry.first.starts_with(model::k_reset_key); });
  }

  bool ends(std::string_view uri, std::uint64_t seq) {
    constexpr std::size_t k_scheme_bytes = std::string_view("at://").size();
    const std::string_view account = uri.substr(0, uri.find('/', k_scheme_bytes));
    const std::uint64_t deleted = newest("", uri);
    if (deleted > seq || newest("", account) > seq) {
      return true;
    }
    const std::uint64_t reset = newest(model::k_reset_key, account);
    const bool is_version = deleted != seq && !uri.ends_with('/');
    return reset > seq && is_version && newest(model::k_renewed_key, uri) < reset;
  }

 private:
  static constexpr std::uint64_t k_entry_overhead_bytes = 80;

  // 0 if there is none.
  std::uint64_t newest(std::string_view prefix, std::string_view uri) {
    const auto found = newest_.find(key_.assign(prefix).append(uri));
    return found == newest_.end() ? 0 : found->second;
  }

  std::unordered_map<std::string, std::uint64_t> newest_;
  std::string key_;  // a buffer
  std::uint64_t bytes_left_;
};

// The columns that make up a row's URI.
std::vector<std::string> uri_columns(const Schema& schema) {
  if (schema.find("uri") >= 0) {
    return {"uri"};
  }
  return {"did", "collection", "rkey"};
}

// The URI of a row in SQL. A column that partitions the dataset is a constant of the file.
std::string uri_expression(const Schema& schema, const output::DatasetLayout& layout,
                           const std::string& partition) {
  std::vector<std::string> parts = uri_columns(schema);
  for (std::string& part : parts) {
    if (const auto value = output::partition_value(layout.keys, partition, part)) {
      part = fmt::format("url_decode({})", base::in_quotes(*value, '\''));
    }
  }
  return parts.size() == 1 ? parts.front()
                           : fmt::format("'at://' || {}", fmt::join(parts, " || '/' || "));
}

struct FileRows {
  std::uint64_t all = 0;
  std::vector<std::uint64_t> deleted;  // row numbers
};

Result<FileRows> find_deleted(output::DuckdbDatabase& database, const std::string& from,
                              const std::string& uri, Deletions& deletions) {
  output::DuckdbRows rows;
  VARVE_TRY(database.start(
      fmt::format("SELECT coalesce({}, ''), seq::UBIGINT, file_row_number::UBIGINT {}", uri, from),
      rows));
  FileRows found;
  for (;;) {
    VARVE_ASSIGN(output::DuckdbHandle chunk, rows.next_chunk());
    if (chunk == nullptr) {
      return found;
    }
    const auto column = [&](std::size_t at) {
      return output::duckdb().data_chunk_get_vector(chunk, at);
    };
    const auto* seqs =
        static_cast<const std::uint64_t*>(output::duckdb().vector_get_data(column(1)));
    const auto* numbers =
        static_cast<const std::uint64_t*>(output::duckdb().vector_get_data(column(2)));
    for (std::size_t row = 0; row < output::duckdb().data_chunk_get_size(chunk);
         ++row, ++found.all) {
      if (deletions.ends(output::duckdb_text_at(column(0), row), seqs[row])) {
        found.deleted.push_back(numbers[row]);
      }
    }
  }
}

Result<std::string> without_rows(output::DuckdbDatabase& database, const std::string& from,
                                 const FileRows& rows, const output::DatasetLayout& layout) {
  VARVE_ASSIGN(const auto copy, output::MemoryFile::create());
  VARVE_TRY(database.run(fmt::format(
      "COPY (SELECT * {} WHERE file_row_number NOT IN (SELECT unnest('[{}]'::BIGINT[])) "
      "ORDER BY file_row_number) TO {} ({}, ROW_GROUP_SIZE {})",
      from, fmt::join(rows.deleted, ","), copy->literal(), output::k_parquet_options,
      layout.row_group_rows)));
  VARVE_ASSIGN(const std::string encoded, copy->content());
  output::StringSink out;
  output::ParquetFile file(out);
  VARVE_TRY(file.add(encoded));
  if (file.rows() != rows.all - rows.deleted.size()) {
    return fail(ErrorCode::io, "duckdb",
                "the rewritten file has the wrong number of rows, so the old one was kept");
  }
  VARVE_TRY(file.finish(layout.metadata));
  return std::move(out.content);
}

}  // namespace

Result<void> check_deletable(const ExportJob& job, const output::DatasetLayout& layout) {
  if (job.format.descriptor().scan_deletions == nullptr) {
    return usage_error(
        fmt::format("--apply-deletes does not apply to a {} store", job.format.name()));
  }
  if (job.face != Face::log) {
    return usage_error(
        "--apply-deletes needs a dataset of a log, such as --table posts_log; renew a dataset of "
        "live records with --force");
  }
  const Schema& schema = job.view.schema(job.face);
  const auto in_files = [&](const std::string& name) {
    return std::ranges::count(layout.columns, static_cast<std::size_t>(schema.find(name))) != 0;
  };
  const std::vector<std::string> names = uri_columns(schema);
  if (!in_files("seq") || !std::ranges::all_of(names, [&](const std::string& name) {
        return in_files(name) ||
               std::ranges::count(layout.keys, name, &output::PartitionKey::name) != 0;
      })) {
    return usage_error(fmt::format("--apply-deletes needs a dataset with the columns seq, {}",
                                   fmt::join(names, ", ")));
  }
  return {};
}

Result<void> apply_deletes(const ExportJob& job, const ScanRequest& request,
                           const output::DatasetLayout& layout,
                           output::DatasetDirectory& directory) {
  Deletions deletions(request.max_memory_bytes);
  VARVE_ASSIGN(const ScanSummary read,
               job.format.descriptor().scan_deletions(
                   job.view, request, std::bind_front(&Deletions::add, &deletions), job.observer));
  job.report.verdict = worse(job.report.verdict, read.verdict);
  if (read.verdict > Verdict::torn) {
    deletions.ignore_resets();
  }
  if (deletions.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto database, output::DuckdbDatabase::open(1));
  VARVE_TRY(database->run(output::k_keep_columns_optional));
  // Successive files have the same name.
  VARVE_TRY(database->run("SET enable_external_file_cache = false"));
  VARVE_ASSIGN(const auto files, directory.files());
  for (const output::DatasetFile& file : files) {
    base::interruption_point();
    const auto clean = [&]() -> Result<void> {
      VARVE_ASSIGN(const std::string content, directory.read(file));
      VARVE_ASSIGN(const auto memory, output::MemoryFile::create(content));
      const std::string from =
          fmt::format("FROM read_parquet({}, hive_partitioning = false)", memory->literal());
      const std::string uri = uri_expression(job.view.schema(job.face), layout, file.partition);
      VARVE_ASSIGN(const FileRows rows, find_deleted(*database, from, uri, deletions));
      if (rows.deleted.empty()) {
        return {};
      }
      if (rows.deleted.size() == rows.all) {
        VARVE_TRY(directory.remove(file));
      } else {
        VARVE_ASSIGN(const std::string rest, without_rows(*database, from, rows, layout));
        VARVE_TRY(directory.replace(file, rest));
      }
      job.report.deleted_rows += rows.deleted.size();
      ++job.report.rewritten_files;
      return {};
    };
    if (auto done = clean(); !done) {
      done.error().path = job.options.output + "/" + file.partition + "/" + file.name;
      return done;
    }
  }
  return {};
}

}  // namespace varve::exports
