// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/dataset/settings.hpp"

#include <algorithm>
#include <bit>

#include "base/format.hpp"
#include "base/json_writer.hpp"
#include "exports/dataset/columns.hpp"
#include "exports/export_resume.hpp"
#include "model/changes.hpp"
#include "model/table_options.hpp"
#include "model/typed_tables.hpp"

namespace varve::exports {

namespace {

constexpr std::string_view k_type_note = "type.";

// The values that the --until of a dataset may have had. The first release recorded none, so the
// round times after its last row are tried.
std::vector<std::optional<std::int64_t>> possible_untils(const output::DatasetSummary& dataset) {
  constexpr std::int64_t k_minute_us = 60'000'000;
  constexpr std::int64_t k_steps = 3000;  // two days of minutes, and four months of hours
  std::vector<std::optional<std::int64_t>> untils{std::nullopt};
  untils.insert(untils.end(), dataset.untils.begin(), dataset.untils.end());
  const auto last_us = std::bit_cast<std::int64_t>(dataset.state.check);
  if (dataset.untils.empty() && !dataset.state.cursor && last_us < INT64_MAX / 2) {
    for (std::int64_t i = 1; i <= k_steps; ++i) {
      for (const std::int64_t step : {k_minute_us, 60 * k_minute_us}) {
        untils.emplace_back((last_us / step + i) * step);
      }
    }
  }
  return untils;
}

}  // namespace

std::uint64_t options_hash(const ExportJob& job, ScanRequest request,
                           const DatasetSettings& settings) {
  request.predicate.seq_last.reset();
  request.predicate.until_us = settings.until_us;
  request.strict = false;
  if (!settings.table.empty()) {
    request.options[model::k_table_option] = settings.table;
  }
  std::vector<std::string> form{job.options.partition_by.value_or("")};
  if (!settings.null_partitions) {
    form.emplace_back("_none");
  }
  if (!settings.active_only) {
    request.options.erase(model::k_active_only_option);
  }
  Schema schema = job.view.schema(job.face);
  std::erase_if(schema.fields, [&](const Field& field) {
    return settings.older_lexicon && !field.on_request &&
           std::ranges::count(request.columns, field.name) >
               std::ranges::count(settings.columns, field.name);
  });
  request.columns = settings.columns;
  add_lexicon_form(schema, request, form);
  return base::xxh3_64(base::as_bytes(export_identity(job.format.name(), request, form)));
}

DatasetSettings existing_settings(const ExportJob& job, const ScanRequest& request,
                                  const output::DatasetSummary& dataset,
                                  const DatasetSettings& wanted, bool can_change) {
  auto untils = possible_untils(dataset);
  untils.insert(untils.begin(), wanted.until_us);
  const bool may_show_hidden = wanted.hides_by_default || (can_change && job.options.apply_deletes);
  DatasetSettings tried = wanted;
  const auto matches = [&] {
    for (const auto& until : untils) {
      for (const bool null_partitions : {false, true}) {
        for (const bool active_only :
             {wanted.active_only, wanted.active_only && !may_show_hidden}) {
          tried.until_us = until;
          tried.null_partitions = null_partitions;
          tried.active_only = active_only;
          if (options_hash(job, request, tried) == dataset.state.options) {
            return true;
          }
        }
      }
    }
    return false;
  };
  bool found = matches();
  if (!found && can_change) {
    tried.columns = columns_in_dataset(job, wanted.columns).value_or(wanted.columns);
    tried.older_lexicon = !matches();
    found = matches();
  }
  return found ? tried : wanted;
}

std::string DatasetType::note() const {
  constexpr std::size_t k_max_note_bytes = 240;  // of a file's name
  const std::string text = base::format("{}{}.{}", k_type_note, table, collection);
  return table.empty() || text.size() > k_max_note_bytes ? "" : text;
}

Result<DatasetType> dataset_type(const ExportJob& job, const ScanRequest& request,
                                 const output::DatasetSummary* dataset) {
  const auto* const typed = dynamic_cast<const model::ChangingTable*>(&job.view);
  const auto table = request.options.find(model::k_table_option);
  if (typed == nullptr || table == request.options.end() ||
      !is_lexicons_table(job.view.schema(job.face), request)) {
    return DatasetType();
  }
  const DatasetType wanted{table->second, typed->change_decoder()->collection()};
  if (dataset == nullptr || dataset->state.commits == 0) {
    return wanted;
  }
  for (const std::string& note : dataset->notes) {
    const std::size_t dot = note.find('.', k_type_note.size());
    if (!note.starts_with(k_type_note) || dot == std::string::npos) {
      continue;
    }
    const DatasetType stored{note.substr(k_type_note.size(), dot - k_type_note.size()),
                             note.substr(dot + 1)};
    if (stored.collection == wanted.collection) {
      return stored;
    }
    return fail(ErrorCode::invalid_argument, model::k_table_option,
                base::format("this dataset has records of {0}, but the table {1} has those of {2}; "
                             "pass --table {0} to continue it",
                             stored.collection, wanted.table, wanted.collection),
                job.options.output);
  }
  return wanted;
}

Result<void> check_until(const ExportJob& job, std::optional<std::int64_t> earlier,
                         std::optional<std::int64_t> wanted) {
  const bool may_move = job.face == Face::log && job.format.has_seq();
  if (earlier == wanted || (may_move && earlier && *earlier < wanted.value_or(INT64_MAX))) {
    return {};
  }
  std::string was = earlier ? "with --until " : "without --until";
  if (earlier) {
    base::append_rfc3339(was, *earlier);
  }
  return fail(ErrorCode::invalid_argument, "resume",
              base::format("this dataset was written {}, and --until can {}; repeat that, or pass "
                           "--force to rebuild the dataset",
                           was, may_move ? "only move forward" : "move only in a numbered log"),
              job.options.output);
}

}  // namespace varve::exports
