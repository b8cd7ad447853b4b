// SPDX-License-Identifier: MIT OR Apache-2.0
// `export --partition-by`: a Hive-style Parquet dataset that later runs extend.
//
// A log with sequence numbers continues at the last exported number, so a later run reads only new
// records and survives a compaction of the source. The time of that record identifies the source.
// Other rows are read from the start; those that were exported are compared by digest and skipped.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "cli/exit_codes.hpp"
#include "model/batch_slice.hpp"
#include "output/column_traits.hpp"
#include "output/parquet/dataset_directory.hpp"
#include "output/parquet/dataset_rows.hpp"
#include "terminal/numbers.hpp"
#include "verbs/export/export_parquet.hpp"
#include "verbs/export/export_resume.hpp"
#include "verbs/export/export_typed.hpp"
#include "verbs/output_file.hpp"
#include "verbs/read/scan_verb.hpp"

namespace varve::cli {

namespace {

constexpr std::size_t k_commit_bytes = std::size_t{256} << 20;

std::unexpected<Error> dataset_usage(std::string message) {
  return fail(ErrorCode::invalid_argument, "usage", std::move(message));
}

std::unexpected<Error> other_source() {
  return fail(ErrorCode::invalid_argument, std::string(k_changed),
              "the store does not continue the rows of this dataset; export to a new directory, or "
              "pass --force to rebuild the dataset");
}

// The field that --since and --until filter by.
std::optional<std::size_t> time_field(const Schema& schema) {
  const auto found = std::ranges::find(schema.fields, ColumnType::timestamp_us, &Field::type);
  return found == schema.fields.end()
             ? std::nullopt
             : std::optional(static_cast<std::size_t>(found - schema.fields.begin()));
}

Result<std::vector<output::PartitionKey>> partition_keys(const std::string& list,
                                                         const Schema& schema) {
  std::vector<output::PartitionKey> keys;
  for (std::size_t at = 0; at <= list.size();) {
    const std::size_t end = std::min(list.find(',', at), list.size());
    const std::string name = list.substr(at, end - at);
    at = end + 1;
    if (std::ranges::find(keys, name, &output::PartitionKey::name) != keys.end()) {
      return dataset_usage("--partition-by names " + name + " twice");
    }
    if (name == "day") {
      const auto time = time_field(schema);
      if (!time) {
        return dataset_usage("--partition-by day: these rows have no time; name a column instead");
      }
      keys.push_back({name, *time});
      continue;
    }
    VARVE_ASSIGN(const auto fields, named_columns("partition-by", name, schema));
    const ColumnType type = schema.fields[fields.front()].type;
    if (type == ColumnType::bytes || type == ColumnType::timestamp_us || name.contains('.')) {
      return dataset_usage("--partition-by " + name +
                           ": expected day, or a text or integer column that is not nested");
    }
    keys.push_back({name, fields.front()});
  }
  return keys;
}

Result<output::DatasetLayout> dataset_layout(const ExportJob& job) {
  const Schema& schema = job.view.schema(job.face);
  output::DatasetLayout layout;
  VARVE_ASSIGN(layout.keys, partition_keys(job.session.arguments().value("partition-by"), schema));
  VARVE_ASSIGN(auto names, typed_columns(job, "parquet"));
  for (const Field& field : schema.fields) {
    if (field.computed && output::is_json_column(field) && !job.session.has("columns")) {
      names.push_back(field.name);
    }
  }
  for (const std::string& name : names) {
    // The value of a partition column is in the path only.
    if (std::ranges::find(layout.keys, name, &output::PartitionKey::name) == layout.keys.end()) {
      layout.columns.push_back(static_cast<std::size_t>(schema.find(name)));
    }
  }
  if (layout.columns.empty()) {
    return dataset_usage("--columns must name a column that --partition-by does not name");
  }
  VARVE_ASSIGN(layout.row_group_rows, row_group_rows(job.session));
  layout.threads = job.target.threads;
  layout.metadata = provenance(job);
  return layout;
}

// Everything that must be equal in two runs. The end of a --seq range may move.
std::uint64_t options_hash(const ExportJob& job, ScanRequest request) {
  request.predicate.seq_last.reset();
  request.strict = false;
  const std::string identity = export_identity(job.target.format->name(), request,
                                               {job.session.arguments().value("partition-by")});
  return base::xxh3_64(base::as_bytes(identity));
}

class DatasetExport final : public BatchSink, public FindingSink {
 public:
  struct Source {
    std::optional<std::size_t> seq;  // set if the rows ascend by this field
    std::optional<std::size_t> time;
    std::uint64_t commit_rows = UINT64_MAX;
  };

  DatasetExport(output::DatasetDirectory& directory, output::DatasetRows& rows, Source source,
                FindingSink& findings)
      : directory_(directory),
        rows_(rows),
        source_(source),
        findings_(findings),
        before_(directory.state()),
        state_(before_) {}

  void add(Finding finding) override {
    met_damage_ =
        met_damage_ || (finding.severity == Severity::error && finding.verdict != Verdict::torn);
    findings_.add(std::move(finding));
  }

  Result<bool> consume(Batch batch) override {
    VARVE_TRY(source_.seq ? add_by_seq(batch) : add_by_count(batch));
    rows_read_ += batch.rows;
    if (rows_.memory_bytes() >= k_commit_bytes || rows_.rows() >= source_.commit_rows) {
      VARVE_TRY(commit());
    }
    return true;
  }

  // `verdict`: of the scan. Damage may explain why exported rows were not read again.
  Result<void> finish(StoreView& view, Verdict verdict) {
    if (!source_.seq && rows_read_ < before_.rows) {
      return other_source();
    }
    if (source_.seq && before_.rows != 0 && rows_read_ == 0 && verdict == Verdict::clean) {
      VARVE_ASSIGN(const StoreInfo info, view.info());
      if (info.last_seq.value_or(0) < before_.last_seq) {
        return other_source();
      }
    }
    return rows_.rows() == 0 ? Result<void>() : commit();
  }

 private:
  void add_row(const Batch& batch, std::size_t row) {
    rows_.add(batch, row);
    ++state_.rows;
    state_.has_gaps = state_.has_gaps || met_damage_;
  }

  Result<void> add_by_seq(const Batch& batch) {
    const Column& seqs = batch.columns[source_.seq.value_or(0)];
    const Column* times = source_.time ? &batch.columns[*source_.time] : nullptr;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const auto seq = seqs.value<std::uint64_t>(row);
      const std::uint64_t time =
          times == nullptr || times->is_null(row) ? 0 : times->value<std::uint64_t>(row);
      if (before_.rows != 0 && seq == before_.last_seq) {
        if (time != before_.check) {
          return other_source();
        }
        continue;
      }
      if (seq >= state_.last_seq) {
        state_.last_seq = seq;
        state_.check = time;
      }
      add_row(batch, row);
    }
    return {};
  }

  Result<void> add_by_count(const Batch& batch) {
    const std::uint64_t left = before_.rows - std::min(rows_read_, before_.rows);
    const auto exported = static_cast<std::size_t>(std::min<std::uint64_t>(left, batch.rows));
    if (exported != 0) {
      digest_.add(batch, exported);
      if (exported == left && digest_.value() != before_.check) {
        return other_source();
      }
    }
    if (exported != batch.rows) {
      digest_.add(model::slice_batch(batch, exported, batch.rows - exported),
                  batch.rows - exported);
      state_.check = digest_.value();
    }
    for (std::size_t row = exported; row < batch.rows; ++row) {
      add_row(batch, row);
    }
    return {};
  }

  Result<void> commit() {
    VARVE_TRY(rows_.flush([this](const std::string& partition, std::string_view file) {
      return directory_.add(partition, file);
    }));
    return directory_.commit(state_);
  }

  output::DatasetDirectory& directory_;
  output::DatasetRows& rows_;
  Source source_;
  FindingSink& findings_;
  const output::DatasetState before_;  // of the earlier runs
  output::DatasetState state_;         // including the buffered rows
  RowsDigest digest_;
  std::uint64_t rows_read_ = 0;
  bool met_damage_ = false;
};

// Also names in `request` the columns that the export reads.
Result<DatasetExport::Source> dataset_source(const ExportJob& job,
                                             const output::DatasetLayout& layout,
                                             ScanRequest& request) {
  const Schema& schema = job.view.schema(job.face);
  DatasetExport::Source source;
  if (job.session.has("batch")) {
    VARVE_ASSIGN(source.commit_rows, parse_count("batch", job.session.arguments().value("batch")));
    source.commit_rows = std::max<std::uint64_t>(source.commit_rows, 1);
  }
  if (job.face == Face::log && job.target.format->has_seq()) {
    const auto seq = std::ranges::find(schema.fields, ColumnRole::sequence, &Field::role);
    if (seq != schema.fields.end()) {
      source.seq = static_cast<std::size_t>(seq - schema.fields.begin());
      source.time = time_field(schema);
    }
  }
  for (std::size_t field = 0; field < schema.fields.size(); ++field) {
    if (field == source.seq || field == source.time ||
        std::ranges::find(layout.columns, field) != layout.columns.end() ||
        std::ranges::find(layout.keys, field, &output::PartitionKey::field) != layout.keys.end()) {
      request.columns.push_back(schema.fields[field].name);
    }
  }
  return source;
}

}  // namespace

Result<int> export_dataset(const ExportJob& job, ScanRequest request) {
  Session& session = job.session;
  const std::string path = session.arguments().value("output");
  if (path.empty() || session.has("limit") || session.has("reverse")) {
    return dataset_usage(
        "--partition-by needs -o DIRECTORY and does not take --limit or --reverse");
  }
  VARVE_ASSIGN(const std::size_t finding_limit, max_findings(session));
  VARVE_ASSIGN(output::DatasetLayout layout, dataset_layout(job));
  for (const std::size_t field : layout.columns) {
    request.columns.push_back(job.view.schema(job.face).fields[field].name);
  }
  const std::uint64_t options = options_hash(job, request);
  request.columns.clear();
  VARVE_ASSIGN(const DatasetExport::Source source, dataset_source(job, layout, request));
  VARVE_TRY(load_parquet_writer());
  auto directory = output::DatasetDirectory::open(
      session.context().files, session.context().environment, path, options, session.has("force"));
  if (!directory && directory.error().code == ErrorCode::io) {
    return report(session, OutputError{directory.error(), k_cannot_create});
  }
  VARVE_TRY(directory);
  const output::DatasetState before = directory->state();
  if (source.seq && before.rows != 0) {
    request.predicate.seq_first = before.last_seq;
  }

  output::DatasetRows rows(job.view.schema(job.face), std::move(layout));
  FindingPrinter findings(session, job.target.path, finding_limit);
  DatasetExport exporter(*directory, rows, source, findings);
  terminal::Progress progress(session.err(), session.progress_mode(), "export", job.target.path);
  ResumingSink::Plan plan;
  plan.progress = &progress;
  ResumingSink counted(exporter, request, std::move(plan));
  const auto summary = job.view.scan(request, counted, exporter);
  progress.finish();
  findings.finish();
  VARVE_TRY(summary);
  VARVE_TRY(exporter.finish(job.view, summary->verdict));

  if (rows.shortened_a_name()) {
    session.warn_once(
        "a partition value is too long for a directory name; it was shortened and ends in '~' and "
        "a hash");
  }
  session.message(fmt::format(
      "added {} to {}", terminal::counted(directory->state().rows - before.rows, "row"), path));
  if (before.has_gaps) {
    session.message(
        "an earlier run skipped damaged data, so the dataset may lack rows; repair the store and "
        "pass --force to rebuild the dataset");
    return exit_code(Verdict::damaged);
  }
  return exit_code(summary->verdict);
}

}  // namespace varve::cli
