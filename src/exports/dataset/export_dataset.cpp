// SPDX-License-Identifier: MIT OR Apache-2.0
// `export --partition-by`: a Hive-style Parquet dataset that later runs extend.

#include <algorithm>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "encoders/column_traits.hpp"
#include "engine/function_sink.hpp"
#include "exports/dataset/columns.hpp"
#include "exports/dataset/deletes.hpp"
#include "exports/dataset/directory.hpp"
#include "exports/dataset/growth.hpp"
#include "exports/dataset/hidden.hpp"
#include "exports/dataset/part.hpp"
#include "exports/dataset/rebuild.hpp"
#include "exports/dataset/rows.hpp"
#include "exports/dataset/settings.hpp"
#include "exports/export_parquet.hpp"
#include "exports/export_resume.hpp"
#include "exports/export_target.hpp"
#include "model/descriptor.hpp"
#include "model/gap_list.hpp"
#include "model/table_options.hpp"
#include "store/output_file.hpp"

namespace varve::exports {

namespace {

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
  for (const std::string& name : split_at_commas(list)) {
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

// The state of an archive, or a table such as posts.
bool has_live_records(const ExportJob& job) {
  const Schema& schema = job.view.schema(job.face);
  return job.face == Face::state && job.format.descriptor().scan_deletions != nullptr &&
         std::ranges::all_of(uri_columns(schema),
                             [&](const std::string& name) { return schema.find(name) >= 0; });
}

// The hash of a dataset's options has `active-only` if it omits hidden accounts, and otherwise
// neither option. Returns whether the default has chosen that.
bool spell_out_hiding(const ExportJob& job, ScanRequest& request) {
  if (request.options.contains(model::k_active_only_option) ||
      request.options.erase(model::k_include_hidden_option) != 0 || !has_live_records(job)) {
    return false;
  }
  request.options[model::k_active_only_option] = "1";
  return true;
}

void include_hidden(ScanRequest& request) {
  request.options.erase(model::k_active_only_option);
  request.options[model::k_include_hidden_option] = "1";
}

// The ID of the hidden rows of a dataset that omits them. Empty if they are not kept, so that the
// scan must leave them out. `was_active_only`: the earlier runs omitted them too.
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
  if (!id && !has_rows && job.options.hidden_dir.empty()) {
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
  std::uint64_t last_seq = 0;
  model::FunctionSink last([&](const Batch& batch) -> Result<bool> {
    last_seq =
        batch.columns[static_cast<std::size_t>(batch.schema->find("seq"))].value<std::uint64_t>(0);
    return false;
  });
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
  request.predicate.seq_last = last_seq;
  // The shortened request misses a recorded gap that follows its last row.
  if (ignored.warnings() != 0 && last_seq != UINT64_MAX) {
    backwards.predicate.seq_first = last_seq + 1;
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

// What a run is to do, once its options are checked.
struct DatasetPlan {
  output::DatasetLayout layout;
  DatasetSettings earlier;
  DatasetSettings wanted;
  std::uint64_t options = 0;
  bool had_gaps = false;
};

// Retention can remove a deletion before a run has applied it, if the runs in between were
// interrupted, or were those of a release that did not store the option.
Result<void> warn_of_skipped_deletes(const ExportJob& job,
                                     const output::DatasetDirectory& directory) {
  const output::DeletesPlace applied = directory.deletes_place();
  if (applied.commits == 0) {
    return {};
  }
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(job.view));
  if (applied.commits != directory.state().commits && extent.first > applied.seq + 1) {
    job.observer.warn(base::format(
        "the deletions from seq {} to {} were removed from the store before a run applied them, "
        "so the dataset may keep deleted records",
        applied.seq + 1, extent.first - 1));
  }
  return {};
}

Result<void> extend_dataset(const ExportJob& job, ScanRequest request, const DatasetPlan& plan,
                            const std::string& hidden_id, output::DatasetDirectory& directory) {
  VARVE_TRY(directory.change_options(plan.options, plan.wanted.until_us));
  VARVE_TRY(warn_of_skipped_deletes(job, directory));
  if (job.options.apply_deletes) {
    VARVE_TRY(directory.move_deletes_place(directory.deletes_place()));  // stores the option
  }
  std::optional<HiddenRows> hidden;
  if (!hidden_id.empty()) {
    include_hidden(request);
    request.columns.insert(request.columns.end(), {"did", job.face == Face::log ? "kind" : "seq"});
    VARVE_TRY(hidden.emplace(job, directory).open(hidden_id, request));
  }
  if (plan.earlier.columns != plan.wanted.columns) {
    VARVE_TRY(directory.set_note(k_widening_note, true));
  }
  const auto earlier_until_us =
      plan.earlier.until_us != plan.wanted.until_us ? plan.earlier.until_us : std::nullopt;
  // It also checks that the store continues the dataset, which all later steps rely on.
  VARVE_TRY(add_new_rows(job, request, plan.layout, directory, hidden ? &*hidden : nullptr,
                         earlier_until_us));
  if (directory.has_note(k_widening_note)) {
    VARVE_TRY(widen_dataset(job, request, plan.layout, directory));
  }
  if (job.options.apply_deletes) {
    VARVE_ASSIGN(const auto listed, model::list_gaps(job.view));
    const auto is_passed = [&](const model::LogGap& gap) {
      return gap.origin == model::GapOrigin::source && gap.may_hold(request.predicate);
    };
    if (!job.report.gaps.empty() || plan.had_gaps || std::ranges::any_of(listed, is_passed)) {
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
  const bool hides_by_default = spell_out_hiding(job, request);
  DatasetSettings wanted{.until_us = request.predicate.until_us,
                         .active_only = request.options.contains(model::k_active_only_option),
                         .hides_by_default = hides_by_default,
                         .columns = request.columns};
  VARVE_TRY(HiddenRows::check_place(job, wanted.active_only));
  VARVE_ASSIGN(const DatasetType type, dataset_type(job, request, extends ? &*existing : nullptr));
  wanted.table = type.table;
  const bool can_change = deletable && (job.face == Face::log || job.options.apply_deletes);
  DatasetSettings earlier =
      extends ? existing_settings(job, request, *existing, wanted, can_change) : wanted;
  if (const auto movable = check_until(job, earlier.until_us, wanted.until_us); !movable) {
    if (existing && existing->state.commits != 0) {
      return std::unexpected(movable.error());
    }
    earlier = wanted;  // a dataset without rows takes any options
  }
  if (hides_by_default && !earlier.active_only) {
    wanted.active_only = false;
    job.observer.warn(
        "this dataset has the records of hidden accounts; pass --apply-deletes --active-only once "
        "to take them out, or --include-hidden to keep them");
  }
  const std::uint64_t earlier_options = options_hash(job, request, earlier);
  wanted.null_partitions = earlier.null_partitions;
  const std::uint64_t options = options_hash(job, request, wanted);
  if (!wanted.active_only) {
    include_hidden(request);
  }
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
    VARVE_TRY(extend_dataset(job, request, plan, hidden_id, directory));
    // A dataset without rows may still take another type.
    const std::string note = type.note();
    if (!note.empty() && directory.state().commits != 0 && !directory.has_note(note)) {
      VARVE_TRY(directory.set_note(note, true));
    }
    return {};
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

// A dataset keeps the option, also when it is rebuilt. A run without it would let deletions expire.
bool applies_deletes(const ExportJob& job) {
  const auto existing = output::read_dataset_summary(job.files, job.options.output);
  if (job.options.apply_deletes || (existing && existing->applies_deletes())) {
    return true;
  }
  // Only so does a new dataset of live records follow takedowns and returns.
  if ((existing && existing->state.commits != 0 && !job.options.force) || !has_live_records(job)) {
    return false;
  }
  const auto layout = dataset_layout(job);
  return layout && check_deletable(job, *layout);  // the export reports a bad layout
}

}  // namespace

std::expected<void, output::OutputError> export_dataset(const ExportJob& job, ScanRequest request) {
  ExportOptions options = job.options;
  options.apply_deletes = job.report.applied_deletes = applies_deletes(job);
  auto done = write_dataset({job.format, job.view, job.source, job.face, options, job.observer,
                             job.files, job.environment, job.report},
                            std::move(request));
  // Whoever is advised to rebuild must know the price.
  const auto advises_rebuild = [&](const Error& error) {
    return error.reason == k_changed || error.reason == "resume";
  };
  if ((done ? job.report.earlier_damage : advises_rebuild(done.error().error)) &&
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
