// SPDX-License-Identifier: MIT OR Apache-2.0
// `export --partition-by`: a Hive-style Parquet dataset that later runs extend.
//
// A log continues at the cursor in the dataset's marker. The rows of a state have no order to
// continue in: they are read from the start, and those that were exported are compared by digest.
// With --apply-deletes, a state instead gains the live records after the cursor, in one commit, and
// then loses those that the log has ended since.
//
// Times need not ascend with the log. When --until moves forward, the rows before the cursor that
// the old value excluded are therefore added first, in one commit that also records the new value.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <functional>
#include <optional>
#include <utility>

#include "encoders/column_traits.hpp"
#include "exports/dataset_columns.hpp"
#include "exports/dataset_deletes.hpp"
#include "exports/dataset_directory.hpp"
#include "exports/dataset_hidden.hpp"
#include "exports/dataset_rebuild.hpp"
#include "exports/dataset_rows.hpp"
#include "exports/dataset_settings.hpp"
#include "exports/export_parquet.hpp"
#include "exports/export_resume.hpp"
#include "exports/export_typed.hpp"
#include "exports/output_file.hpp"
#include "model/table_options.hpp"
#include "store/continued_scan.hpp"

namespace varve::exports {

namespace {

constexpr std::size_t k_commit_bytes = std::size_t{256} << 20;

std::unexpected<Error> other_source(const std::string& why) {
  return fail(ErrorCode::invalid_argument, std::string(k_changed),
              "the store does not continue the rows of this dataset (" + why +
                  "); export to a new directory, or pass --force to rebuild the dataset from only "
                  "the records that the store still has");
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
      return usage_error("--partition-by names " + name + " twice");
    }
    if (name == "day") {
      const auto time = time_field(schema);
      if (!time) {
        return usage_error("--partition-by day: these rows have no time; name a column instead");
      }
      keys.push_back({name, *time});
      continue;
    }
    VARVE_ASSIGN(const auto fields, named_columns("partition-by", name, schema));
    const ColumnType type = schema.fields[fields.front()].type;
    if (type == ColumnType::bytes || type == ColumnType::timestamp_us || name.contains('.')) {
      return usage_error("--partition-by " + name +
                         ": expected day, or a text or integer column that is not nested");
    }
    keys.push_back({name, fields.front()});
  }
  return keys;
}

Result<output::DatasetLayout> dataset_layout(const ExportJob& job) {
  const Schema& schema = job.view.schema(job.face);
  output::DatasetLayout layout;
  VARVE_ASSIGN(layout.keys, partition_keys(job.options.partition_by.value_or(""), schema));
  VARVE_ASSIGN(auto names, typed_columns(job, "parquet"));
  for (const Field& field : schema.fields) {
    if (field.computed && !field.on_request && output::is_json_column(field) &&
        !job.options.columns.has_value()) {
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
    return usage_error("--columns must name a column that --partition-by does not name");
  }
  VARVE_ASSIGN(layout.row_group_rows, row_group_rows(job.options));
  layout.metadata = provenance(job);
  return layout;
}

// The ID of the dataset's hidden rows, for a run with --active-only. Empty if they are not kept, so
// that the scan must leave them out. `was_active_only`: so were the earlier runs.
Result<std::string> hidden_rows_id(const ExportJob& job, const std::string& place,
                                   bool was_active_only) {
  const auto dataset = output::read_dataset_summary(job.files, place);
  const bool has_rows = dataset && dataset->state.commits != 0;
  if (std::string id = HiddenRows::id_of(dataset); !id.empty()) {
    return id;
  }
  if (!job.options.apply_deletes) {
    if (has_rows && job.face == Face::log) {
      job.observer.warn(
          "--active-only applies only to the rows that this run adds; pass "
          "--apply-deletes to apply it to the whole dataset");
    }
    return "";
  }
  auto id = HiddenRows::create(job);
  if (!id) {
    id.error().message += "; to follow takedowns and returns, a dataset needs the directory " +
                          HiddenRows::path_of(job, "");
  }
  if (!id && !has_rows) {
    job.observer.warn(id.error().text());
    return "";
  }
  if (id && has_rows && was_active_only) {
    job.observer.warn(
        "the rows that earlier runs left out do not come back when their account returns");
  }
  return id;
}

// Ends the request at the last row before its --until, so that the cursor stays there.
Result<void> stop_at_until(const ExportJob& job, ScanRequest& request) {
  struct LastSeq final : BatchSink {
    Result<bool> consume(Batch batch) override {
      seq = batch.columns[static_cast<std::size_t>(batch.schema->find("seq"))].value<std::uint64_t>(
          0);
      return false;
    }
    std::uint64_t seq = 0;
  } last;
  ScanRequest backwards;
  backwards.predicate.seq_last = request.predicate.seq_last;
  backwards.predicate.until_us = request.predicate.until_us;
  backwards.columns = {"seq"};
  backwards.reverse = true;
  backwards.limit = 1;
  FindingList ignored(0);  // with damage the request stays as it is, and the export reports it
  VARVE_ASSIGN(const ScanSummary found, job.view.scan(backwards, last, ignored));
  if (found.verdict > Verdict::torn) {
    return {};
  }
  request.predicate.seq_last = last.seq;
  // The shortened request misses a recorded gap that follows its last row.
  if (ignored.warnings() != 0 && last.seq != UINT64_MAX) {
    backwards.predicate.seq_first = last.seq + 1;
    FindingList later;
    VARVE_TRY(job.view.scan(backwards, last, later));
    for (Finding& finding : later.findings()) {
      if (finding.code == model::k_recorded_gap) {
        job.observer.add(std::move(finding));
      }
    }
  }
  return {};
}

// Names the columns that the files and their paths need.
void request_columns(const output::DatasetLayout& layout, const Schema& schema,
                     ScanRequest& request) {
  request.columns.clear();
  for (std::size_t field = 0; field < schema.fields.size(); ++field) {
    if (std::ranges::count(layout.columns, field) != 0 ||
        std::ranges::count(layout.keys, field, &output::PartitionKey::field) != 0) {
      request.columns.push_back(schema.fields[field].name);
    }
  }
}

// One run over an open dataset.
class DatasetExport final : public BatchSink, public FindingSink {
 public:
  // `hidden` may be null.
  DatasetExport(const ExportJob& job, output::DatasetDirectory& directory,
                output::DatasetLayout layout, const HiddenRows* hidden)
      : job_(job),
        directory_(directory),
        is_deletable_(check_deletable(job, layout).has_value()),
        hidden_(hidden),
        hidden_rows_(job.view.schema(job.face), layout),
        rows_(job.view.schema(job.face), std::move(layout)),
        before_(directory.state()),
        state_(before_) {}

  // Adds the rows that an earlier run passed because of its --until, without committing them.
  Result<void> catch_up(ScanRequest request, std::int64_t earlier_until_us) {
    Predicate& rows = request.predicate;
    rows.since_us = std::max(rows.since_us.value_or(earlier_until_us), earlier_until_us);
    rows.seq_last = before_.cursor ? before_.cursor->last.value_or(0) : before_.last_seq;
    note_place_ = [] {};
    may_commit_ = false;
    VARVE_ASSIGN(const ScanSummary summary, job_.view.scan(request, *this, *this));
    may_commit_ = true;
    if (summary.verdict > Verdict::torn) {
      return fail(
          error_code(summary.verdict), "incomplete",
          "the store could not be read in full, so --until was not moved; repair the store, "
          "or pass --force to rebuild the dataset",
          job_.options.output);
    }
    // Deletions that were applied before may concern these rows.
    return lowest_seq_ <= directory_.deletes_place().seq
               ? directory_.move_deletes_place({.seq = std::max<std::uint64_t>(lowest_seq_, 1) - 1})
               : Result<void>();
  }

  Result<void> run(const ScanRequest& request) {
    // The first release kept a digest also for a log without sequence numbers.
    const bool by_cursor =
        job_.face == Face::log && (before_.cursor || before_.rows == 0 || job_.format.has_seq());
    VARVE_ASSIGN(const ScanSummary summary, by_cursor                    ? continue_log(request)
                                            : job_.options.apply_deletes ? continue_state(request)
                                                                         : read_again(request));
    if (rows_.shortened_a_name()) {
      job_.observer.warn(
          "a partition value is too long for a directory name; it was shortened and ends in '~' "
          "and a hash");
    }
    job_.report.rows = state_.rows - before_.rows - hidden_count_;
    job_.report.earlier_damage = before_.has_gaps;
    job_.report.verdict = before_.has_gaps ? Verdict::damaged : summary.verdict;
    return {};
  }

 private:
  Result<ScanSummary> continue_log(const ScanRequest& request) {
    model::Cursor cursor = before_.cursor.value_or(model::Cursor());
    if (!before_.cursor && before_.rows != 0) {
      cursor = {.last = before_.last_seq, .time_us = std::bit_cast<std::int64_t>(before_.check)};
    }
    store::ContinuedScan scan(job_.format, cursor, std::bind_front(&DatasetExport::on_break, this));
    if (job_.options.allow_gap) {
      scan.repeat_up_to(0);  // a new dataset records the gaps that the store lists, too
    }
    note_place_ = [&] { state_.cursor = scan.cursor(); };
    // A dataset that already lacks damaged rows has to be rebuilt in any case.
    stops_at_damage_ = !job_.options.allow_gap && !before_.has_gaps;
    VARVE_ASSIGN(const ScanSummary summary, scan.run(job_.view, request, *this, *this));
    if (is_stopped()) {
      job_.observer.warn(
          "the export stopped before the damage; repair the store and repeat the command, or pass "
          "--allow-gap to continue without the damaged rows");
    } else {
      const auto reached = state_.cursor ? state_.cursor->last : cursor.last;
      state_.has_gaps =
          state_.has_gaps || (met_damage_ && !request.strict && scan.cursor().last > reached);
      note_place_();
    }
    VARVE_TRY(commit());
    return summary;
  }

  // The cursor at the end of the request, after checking that the log continues up to there.
  Result<model::Cursor> pass_log(const ScanRequest& request) {
    struct Skip final : BatchSink {
      Result<bool> consume(Batch) override { return true; }
    } skip;
    ScanRequest log;
    log.predicate = request.predicate;
    log.columns = {"seq"};
    log.threads = request.threads;
    log.max_memory_bytes = request.max_memory_bytes;
    std::optional<model::Cursor> start = before_.cursor;
    if (!start) {
      VARVE_ASSIGN(start, last_row(request));
    }
    store::ContinuedScan scan(job_.format, start.value_or(model::Cursor()),
                              std::bind_front(&DatasetExport::on_break, this));
    FindingList ignored(0);  // the scan of the state meets the same findings
    VARVE_TRY(scan.run(job_.view, log, skip, ignored));
    return scan.cursor();
  }

  Result<std::optional<model::Cursor>> last_row(const ScanRequest& request) const {
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(job_.view));
    return model::cursor_up_to(request.predicate.seq_last.value_or(UINT64_MAX), extent, job_.format,
                               job_.view);
  }

  Result<ScanSummary> continue_state(ScanRequest request) {
    if (!before_.cursor && before_.rows != 0) {
      return fail(
          ErrorCode::invalid_argument, "resume",
          "this dataset does not record its place in the log; add --force once to rebuild it",
          job_.options.output);
    }
    VARVE_ASSIGN(const model::Cursor end, pass_log(request));
    const std::uint64_t had = before_.cursor ? before_.cursor->last.value_or(0) : 0;
    const std::uint64_t last = end.last.value_or(0);
    ScanSummary summary;
    if (last > had || had == 0) {
      request.predicate.seq_first = std::max(request.predicate.seq_first.value_or(0), had + 1);
      request.predicate.seq_last = last;
      note_place_ = [] {};
      may_commit_ = false;
      VARVE_ASSIGN(summary, job_.view.scan(request, *this, *this));
      may_commit_ = true;
      state_.has_gaps = state_.has_gaps || met_damage_;
    }
    state_.cursor = end;
    VARVE_TRY(commit());
    if (before_.rows == 0 && !met_damage_) {
      VARVE_TRY(directory_.move_deletes_place({.seq = last}));  // all rows are live
    }
    return summary;
  }

  Result<ScanSummary> read_again(ScanRequest request) {
    ResumingSink sink(
        *this, request,
        {.from = ExportMark{before_.rows, fmt::format("{:016x}", before_.check)}, .keep = {}});
    note_place_ = [&] {
      state_.check = sink.digest().value();
      state_.cursor.reset();
    };
    auto summary = job_.view.scan(request, sink, *this);
    if ((!summary && summary.error().reason == k_changed) || (summary && !sink.end())) {
      const bool can_follow = before_.cursor.has_value();
      const bool has_images = job_.options.columns.value_or("").contains("image");
      return other_source(std::string("its first rows are not the exported ones") +
                          (has_images ? "; release 0.3 exported no images for a gallery" : "") +
                          (can_follow ? "; --apply-deletes keeps live records current" : ""));
    }
    VARVE_TRY(summary);
    if (is_deletable_ && !met_damage_) {
      state_.cursor = last_row(request).value_or(std::nullopt);  // for a later --apply-deletes
    }
    VARVE_TRY(commit());
    return summary;
  }

  Result<void> on_break(const model::Continuity& how) {
    using enum model::Continuity::Kind;
    if (how.kind == went_back || how.kind == another_store) {
      return other_source(how.text());
    }
    if (how.kind == restarted) {
      return job_.options.allow_gap
                 ? Result<void>()
                 : other_source(how.text() + "; --allow-gap adds the new log to the dataset");
    }
    VARVE_TRY(commit());  // the rows before the gap
    VARVE_TRY(pass_gap(job_, how));
    return directory_.record_gap(how.gap);
  }

  void add(Finding finding) override {
    met_damage_ =
        met_damage_ || (finding.severity == Severity::error && finding.verdict != Verdict::torn);
    job_.observer.add(std::move(finding));
  }

  bool is_stopped() const { return stops_at_damage_ && met_damage_; }

  Result<bool> consume(Batch batch) override {
    if (is_stopped()) {
      return false;
    }
    const int seq = batch.schema->find("seq");
    const Column* const seqs = seq < 0 ? nullptr : &batch.columns[static_cast<std::size_t>(seq)];
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const bool hides = hidden_ != nullptr && hidden_->hides(batch, row);
      (hides ? hidden_rows_ : rows_).add(batch, row);
      hidden_count_ += hides ? 1 : 0;
      if (!may_commit_ && seqs != nullptr && seqs->layout != Column::Layout::absent) {
        lowest_seq_ = std::min(lowest_seq_, seqs->value<std::uint64_t>(row));
      }
    }
    state_.rows += batch.rows;
    state_.has_gaps = state_.has_gaps || met_damage_;
    note_place_();
    job_.observer.progress(state_.rows - before_.rows);
    if (rows_.memory_bytes() + hidden_rows_.memory_bytes() >= k_commit_bytes ||
        rows_.rows() >= job_.options.batch.value_or(UINT64_MAX)) {
      VARVE_TRY(commit());
    }
    return true;
  }

  Result<void> commit() {
    for (output::DatasetRows* const rows : {&hidden_rows_, &rows_}) {
      if (rows->rows() != 0) {
        VARVE_TRY(rows->flush([&](const std::string& partition, std::string_view file) {
          return directory_.add(partition, file, rows == &hidden_rows_);
        }));
      }
    }
    directory_.next_files();
    return may_commit_ ? directory_.commit(state_) : Result<void>();
  }

  const ExportJob& job_;
  output::DatasetDirectory& directory_;
  bool is_deletable_;
  const HiddenRows* hidden_;
  output::DatasetRows hidden_rows_;
  output::DatasetRows rows_;
  std::uint64_t hidden_count_ = 0;
  const output::DatasetState before_;      // of the earlier runs
  output::DatasetState state_;             // including the buffered rows
  std::function<void()> note_place_;       // in state_, after the rows so far
  std::uint64_t lowest_seq_ = UINT64_MAX;  // of the rows that catch_up() added
  bool met_damage_ = false;
  bool stops_at_damage_ = false;
  bool may_commit_ = true;
};

// What a run is to do, once its options are checked.
struct DatasetPlan {
  output::DatasetLayout layout;
  DatasetSettings earlier;
  DatasetSettings wanted;
  std::uint64_t options = 0;
  bool had_gaps = false;
};

Result<void> extend_dataset(const ExportJob& job, ScanRequest request, const DatasetPlan& plan,
                            const std::string& hidden_id, output::DatasetDirectory& directory) {
  VARVE_TRY(directory.change_options(plan.options, plan.wanted.until_us));
  std::optional<HiddenRows> hidden;
  if (!hidden_id.empty()) {
    request.options.erase(model::k_active_only_option);
    request.columns.insert(request.columns.end(), {"did", job.face == Face::log ? "kind" : "seq"});
    VARVE_TRY(hidden.emplace(job, directory).open(hidden_id, request));
  }
  if (plan.earlier.columns != plan.wanted.columns) {
    VARVE_TRY(directory.set_note(k_widening_note, true));
  }
  DatasetExport run(job, directory, plan.layout, hidden ? &*hidden : nullptr);
  if (plan.earlier.until_us && plan.earlier.until_us != plan.wanted.until_us) {
    VARVE_TRY(run.catch_up(request, *plan.earlier.until_us));
  }
  // It also checks that the store continues the dataset, which all later steps rely on.
  VARVE_TRY(run.run(request));
  if (directory.has_note(k_widening_note)) {
    VARVE_TRY(widen_dataset(job, request, plan.layout, directory));
  }
  if (job.options.apply_deletes) {
    if (!job.report.gaps.empty() || plan.had_gaps) {
      job.observer.warn(
          "the deletions in the dataset's gaps are unknown, so it may still contain deleted "
          "records; `varve info` lists the gaps");
    }
    VARVE_TRY(apply_deletes(job, request, plan.layout, directory));
  }
  return hidden ? hidden->settle(plan.layout) : Result<void>();
}

std::expected<void, output::OutputError> write_dataset(const ExportJob& job, ScanRequest request) {
  const std::string& path = job.options.output;
  if (path.empty() || request.limit != UINT64_MAX || request.reverse) {
    return usage_error("--partition-by needs -o DIRECTORY and does not take --limit or --reverse");
  }
  const Schema& schema = job.view.schema(job.face);
  VARVE_ASSIGN(output::DatasetLayout layout, dataset_layout(job));
  layout.threads = request.threads;
  request.columns.clear();
  for (const std::size_t field : layout.columns) {
    request.columns.push_back(schema.fields[field].name);
  }
  const auto deletable = check_deletable(job, layout);
  if (job.options.apply_deletes && !deletable) {
    return std::unexpected(deletable.error());
  }
  VARVE_TRY(load_parquet_writer(job.options));
  const auto existing = output::read_dataset_summary(job.files, path);
  const bool extends = existing && !job.options.force;
  DatasetSettings wanted{job.options.null_partitions, request.predicate.until_us,
                         request.options.contains(model::k_active_only_option), request.columns};
  const bool can_change = deletable && (job.face == Face::log || job.options.apply_deletes);
  DatasetSettings earlier =
      extends ? existing_settings(job, request, *existing, wanted, can_change) : wanted;
  if (const auto movable = check_until(job, earlier.until_us, wanted.until_us); !movable) {
    if (existing && existing->state.commits != 0) {
      return std::unexpected(movable.error());
    }
    earlier = wanted;  // a dataset without rows takes any options
  }
  const std::uint64_t earlier_options = options_hash(job, request, earlier);
  wanted.null_partitions = earlier.null_partitions;
  const std::uint64_t options = options_hash(job, request, wanted);
  for (output::PartitionKey& key : layout.keys) {
    key.empty_is_null = earlier.null_partitions;
  }
  if (!earlier.null_partitions) {  // readers refuse a dataset whose files differ in this
    VARVE_ASSIGN(layout.metadata["ARROW:schema"],
                 output::encoded_arrow_schema(schema, layout.columns));
  }
  request_columns(layout, schema, request);
  if (wanted.until_us && job.face == Face::log && job.format.has_seq()) {
    VARVE_TRY(stop_at_until(job, request));
  }
  const DatasetPlan plan{layout, earlier, wanted, options, extends && !existing->gaps.empty()};

  const auto open = [&](const std::string& place) {
    return output::DatasetDirectory::open(job.files, job.environment, place, earlier_options);
  };
  std::string hidden_id;
  const auto extend = [&](output::DatasetDirectory& directory,
                          const std::string& place) -> Result<void> {
    if (wanted.active_only) {
      VARVE_ASSIGN(hidden_id, hidden_rows_id(job, place, earlier.active_only));
    }
    return extend_dataset(job, request, plan, hidden_id, directory);
  };
  if (job.options.force && existing) {
    auto rebuilt =
        rebuild_dataset(job, [&](const std::string& staged) -> Result<output::DatasetDirectory> {
          VARVE_ASSIGN(auto directory, open(staged));
          directory.stage_inside();
          VARVE_TRY(extend(directory, staged));
          return directory;
        });
    if (rebuilt) {
      HiddenRows::remove(job, HiddenRows::id_of(existing));
    } else if (const auto now = output::read_dataset_summary(job.files, path);
               now && HiddenRows::id_of(now) != hidden_id) {
      HiddenRows::remove(job, hidden_id);
    }
    return rebuilt;
  }
  auto directory = open(path);
  if (!directory) {
    return std::unexpected(creation_error(directory.error()));
  }
  VARVE_TRY(extend(*directory, path));
  return {};
}

}  // namespace

std::expected<void, output::OutputError> export_dataset(const ExportJob& job, ScanRequest request) {
  auto done = write_dataset(job, std::move(request));
  // Whoever is advised to rebuild must know the price.
  if ((done ? job.report.earlier_damage : done.error().error.message.contains(" --force ")) &&
      load_parquet_writer(job.options)) {
    const std::string lost =
        rows_beyond_store(job, !done && done.error().error.reason == k_changed);
    if (!lost.empty() && done) {
      job.observer.warn(lost + ", which --force would lose");
    } else if (!lost.empty()) {
      done.error().error.message += "; " + lost + ", which --force would lose";
    }
  }
  return done;
}

}  // namespace varve::exports
