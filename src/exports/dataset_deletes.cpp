// SPDX-License-Identifier: MIT OR Apache-2.0
// 1. Collect the newest deletion or reset of each record and account after the dataset's place.
// 2. Read only the key columns of each file, to find the rows that are deleted.
// 3. Have DuckDB write the other rows of such a file, and check their number before it is replaced.
// 4. Repeat for the deletions that did not fit in memory, and then move the place.
#include "exports/dataset_deletes.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/bytes.hpp"
#include "base/in_quotes.hpp"
#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "encoders/parquet/duckdb_database.hpp"
#include "encoders/parquet/memory_file.hpp"
#include "encoders/parquet/parquet_file.hpp"
#include "exports/deletion_set.hpp"
#include "model/descriptor.hpp"

namespace varve::exports {

namespace {

// The columns that make up a row's URI.
std::vector<std::string> uri_columns(const Schema& schema) {
  if (schema.find("uri") >= 0) {
    return {"uri"};
  }
  return {"did", "collection", "rkey"};
}

bool in_dataset(const Schema& schema, const output::DatasetLayout& layout,
                const std::string& name) {
  return std::ranges::count(layout.columns, static_cast<std::size_t>(schema.find(name))) != 0 ||
         std::ranges::count(layout.keys, name, &output::PartitionKey::name) != 0;
}

// In SQL: a row's URI, seq and number, and whether it is known to be a deletion.
std::string key_expressions(const Schema& schema, const output::DatasetLayout& layout,
                            const std::string& partition) {
  // A column that partitions the dataset is a constant of the file.
  const auto column = [&](const std::string& name) {
    const auto value = output::partition_value(layout.keys, partition, name);
    return value ? fmt::format("url_decode({})", base::in_quotes(*value, '\'')) : name;
  };
  std::vector<std::string> parts = uri_columns(schema);
  std::ranges::transform(parts, parts.begin(), column);
  return fmt::format("coalesce({}{}, ''), seq::UBIGINT, file_row_number::UBIGINT, {} = 'delete'",
                     parts.size() == 1 ? "" : "'at://' || ", fmt::join(parts, " || '/' || "),
                     in_dataset(schema, layout, "kind") ? column("kind") : "''");
}

template <class Value>
const Value* chunk_values(output::DuckdbHandle chunk, std::size_t column) {
  return static_cast<const Value*>(
      output::duckdb().vector_get_data(output::duckdb().data_chunk_get_vector(chunk, column)));
}

// Copies a range to the same place in memory, as far as the file has it.
Result<void> load_range(const io::File& file, std::uint64_t offset, std::uint64_t length,
                        output::MemoryFile& memory) {
  constexpr std::uint64_t k_piece_bytes = 256 << 10;
  base::Bytes piece;
  for (; length != 0; offset += piece.size(), length -= piece.size()) {
    piece.resize(std::min(length, k_piece_bytes));
    VARVE_ASSIGN(const std::size_t got, file.read_at(piece, offset));
    VARVE_TRY(memory.write_at(base::as_text(piece).substr(0, got), offset));
    if (got < piece.size()) {
      break;
    }
  }
  return {};
}

// Loads the metadata of a Parquet file, and the columns that key_expressions() names. DuckDB
// reports a file that is malformed.
Result<void> load_keys(output::DuckdbDatabase& database, const Schema& schema, const io::File& file,
                       output::MemoryFile& memory) {
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  const auto last = [&](std::uint64_t bytes) {
    return identity.size_bytes - std::min(bytes, identity.size_bytes);
  };
  std::array<std::byte, 8> end{};  // | metadata size (4) | magic (4) |
  VARVE_TRY(file.read_at(end, last(end.size())));
  const std::uint64_t footer_bytes = end.size() + base::u32le(end.data());
  VARVE_TRY(load_range(file, 0, sizeof(std::uint32_t), memory));  // the magic
  VARVE_TRY(load_range(file, last(footer_bytes), footer_bytes, memory));
  output::DuckdbRows ranges;
  VARVE_TRY(database.start(
      fmt::format(
          "SELECT coalesce(nullif(dictionary_page_offset, 0), data_page_offset, 0)::UBIGINT, "
          "coalesce(total_compressed_size, 0)::UBIGINT FROM parquet_metadata({}) "
          "WHERE path_in_schema IN ('seq', 'kind', '{}')",
          memory.literal(), fmt::join(uri_columns(schema), "', '")),
      ranges));
  for (;;) {
    VARVE_ASSIGN(output::DuckdbHandle chunk, ranges.next_chunk());
    if (chunk == nullptr) {
      return {};
    }
    for (std::size_t row = 0; row < output::duckdb().data_chunk_get_size(chunk); ++row) {
      VARVE_TRY(load_range(file, chunk_values<std::uint64_t>(chunk, 0)[row],
                           chunk_values<std::uint64_t>(chunk, 1)[row], memory));
    }
  }
}

struct FileRows {
  std::uint64_t all = 0;
  std::vector<std::uint64_t> deleted;  // row numbers
};

Result<FileRows> find_deleted(output::DuckdbDatabase& database, const std::string& from,
                              const std::string& keys, DeletionSet& deletions) {
  output::DuckdbRows rows;
  VARVE_TRY(database.start(fmt::format("SELECT {} {}", keys, from), rows));
  FileRows found;
  for (;;) {
    VARVE_ASSIGN(output::DuckdbHandle chunk, rows.next_chunk());
    if (chunk == nullptr) {
      return found;
    }
    output::DuckdbHandle uris = output::duckdb().data_chunk_get_vector(chunk, 0);
    const auto* seqs = chunk_values<std::uint64_t>(chunk, 1);
    const auto* numbers = chunk_values<std::uint64_t>(chunk, 2);
    const auto* is_delete = chunk_values<bool>(chunk, 3);
    for (std::size_t row = 0; row < output::duckdb().data_chunk_get_size(chunk);
         ++row, ++found.all) {
      if (deletions.ends(output::duckdb_text_at(uris, row), seqs[row], is_delete[row])) {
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
    return fail(ErrorCode::io, reasons::k_duckdb,
                "the rewritten file has the wrong number of rows, so the old one was kept");
  }
  VARVE_TRY(file.finish(layout.metadata));
  return std::move(out.content);
}

// Returns the number of rows that the file lost.
Result<std::uint64_t> clean_file(output::DuckdbDatabase& database, const Schema& schema,
                                 const output::DatasetLayout& layout, DeletionSet& deletions,
                                 output::DatasetDirectory& directory,
                                 const output::DatasetFile& file) {
  VARVE_ASSIGN(const auto stored, directory.open_file(file));
  VARVE_ASSIGN(const auto memory, output::MemoryFile::create());
  VARVE_TRY(load_keys(database, schema, *stored, *memory));
  const std::string from =
      fmt::format("FROM read_parquet({}, hive_partitioning = false)", memory->literal());
  VARVE_ASSIGN(
      const FileRows rows,
      find_deleted(database, from, key_expressions(schema, layout, file.partition), deletions));
  if (rows.deleted.empty()) {
    return 0;
  }
  if (rows.deleted.size() == rows.all) {
    VARVE_TRY(directory.remove(file));
  } else {
    VARVE_TRY(load_range(*stored, 0, UINT64_MAX, *memory));
    VARVE_ASSIGN(const std::string rest, without_rows(database, from, rows, layout));
    VARVE_TRY(directory.replace(file, rest));
  }
  return rows.deleted.size();
}

Result<void> clean_files(const ExportJob& job, const output::DatasetLayout& layout,
                         DeletionSet& deletions, output::DatasetDirectory& directory,
                         std::set<std::string>& rewritten) {
  VARVE_ASSIGN(const auto database, output::DuckdbDatabase::open(1));
  VARVE_TRY(database->run(output::k_keep_columns_optional));
  // Successive files have the same name.
  VARVE_TRY(database->run("SET enable_external_file_cache = false"));
  VARVE_ASSIGN(const auto files, directory.files());
  for (const output::DatasetFile& file : files) {
    base::interruption_point();
    const std::string path = job.options.output + "/" + file.partition + "/" + file.name;
    auto lost =
        clean_file(*database, job.view.schema(job.face), layout, deletions, directory, file);
    if (!lost) {
      lost.error().path = path;
      return std::unexpected(std::move(lost).error());
    }
    job.report.deleted_rows += *lost;
    job.report.rewritten_files += *lost != 0 && rewritten.insert(path).second ? 1 : 0;
  }
  return {};
}

}  // namespace

Result<void> check_deletable(const ExportJob& job, const output::DatasetLayout& layout) {
  if (job.format.descriptor().scan_deletions == nullptr) {
    return usage_error(
        fmt::format("--apply-deletes does not apply to a {} store", job.format.name()));
  }
  const Schema& schema = job.view.schema(job.face);
  const std::vector<std::string> names = uri_columns(schema);
  if (std::ranges::count(layout.columns, static_cast<std::size_t>(schema.find("seq"))) == 0 ||
      !std::ranges::all_of(names,
                           [&](const auto& name) { return in_dataset(schema, layout, name); })) {
    return usage_error(fmt::format("--apply-deletes needs a dataset with the columns seq, {}",
                                   fmt::join(names, ", ")));
  }
  return {};
}

Result<void> apply_deletes(const ExportJob& job, ScanRequest request,
                           const output::DatasetLayout& layout,
                           output::DatasetDirectory& directory) {
  const output::DeletesPlace before = directory.deletes_place();
  const output::DatasetState& state = directory.state();
  // Deletions past the last exported row also concern the rows of later runs, so they are read
  // again then.
  output::DeletesPlace after{.seq = state.cursor ? state.cursor->last.value_or(0) : 0,
                             .commits = state.commits};
  if (before.seq != 0) {
    request.predicate.seq_first = std::min(before.seq, UINT64_MAX - 1) + 1;
  }
  std::set<std::string> rewritten;
  FindingList repeated(0);
  bool is_complete = true;
  for (std::optional<std::uint64_t> start = 0; start;) {
    DeletionSet deletions(job.face == Face::state, *start, request.max_memory_bytes);
    const auto add = [&](std::string_view key, std::uint64_t seq) {
      deletions.add(key, seq);
      return Result<void>();
    };
    const bool is_first = *start == 0;
    FindingSink& findings = is_first ? static_cast<FindingSink&>(job.observer) : repeated;
    VARVE_ASSIGN(const ScanSummary read,
                 job.format.descriptor().scan_deletions(job.view, request, add, findings));
    job.report.verdict = worse(job.report.verdict, read.verdict);
    if (read.verdict > Verdict::torn) {
      deletions.ignore_resets();
      is_complete = false;
    }
    start = deletions.rest();
    const bool were_applied = is_first && !start && before.commits == after.commits &&
                              before.digest == deletions.digest_after(before.seq);
    if (!deletions.empty() && !were_applied) {
      VARVE_TRY(clean_files(job, layout, deletions, directory, rewritten));
    }
    after.digest += deletions.digest_after(after.seq);
  }
  // A repair may bring deletions back.
  return is_complete ? directory.move_deletes_place(after) : Result<void>();
}

}  // namespace varve::exports
