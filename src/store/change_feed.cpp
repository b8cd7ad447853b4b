// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/change_feed.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "engine/function_sink.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"
#include "model/typed_tables.hpp"
#include "store/backup/backup_directory.hpp"

namespace varve::store {

namespace {

// Far more than the resyncs that a server runs at one time.
constexpr std::size_t k_max_reset_revisions = 100'000;

Result<void> choose_feed_columns(const TableChoice& choice, std::vector<FeedTable>& tables) {
  const std::set<std::string> names(choice.columns.begin(), choice.columns.end());
  std::set<std::string> unused = names;
  std::erase_if(unused,
                [&](const std::string& name) { return choice.former_columns.contains(name); });
  std::set<std::string> known;
  const bool has_defaults = unused.erase("*") != 0 || names.empty();
  unused.erase("kind");  // every change has one
  for (FeedTable& table : tables) {
    const model::Validation validation = table.decoder->validation();
    for (const Field& field : table.decoder->schema().fields) {
      bool wanted = table.columns.size() < k_feed_keys ||
                    field.name == table.decoder->cid_column() ||
                    (validation.hides && field.name == validation.column) ||
                    (has_defaults && !field.on_request);
      for (const std::string& name : {field.name, table.name + "." + field.name,
                                      table.decoder->collection() + "." + field.name}) {
        wanted = wanted || names.contains(name);
        unused.erase(name);
      }
      if (wanted) {
        table.columns.push_back(field.name);
      }
      known.insert(field.name);
    }
  }
  if (!unused.empty()) {
    return fail(ErrorCode::invalid_argument, "column",
                base::format("unknown column '{}' (available: {})", *unused.begin(),
                             base::join(known, ", ")));
  }
  return {};
}

}  // namespace

Result<ChangeFeed> ChangeFeed::open(const Format& format, io::FileSystem& files,
                                    const FollowRequest& source, const TableChoice& choice) {
  const auto refusal = fail(ErrorCode::invalid_argument, model::k_table_option,
                            "name one or more tables of live records, such as posts");
  ChangeFeed feed(format, files, source);
  // choose_table() lists all tables, and an application may have a thousand.
  VARVE_ASSIGN(const auto listed, model::typed_tables(format, source.open.options));
  std::set<std::string_view> live;
  for (const model::TypedTable& table : listed) {
    if (table.face == Face::state) {
      live.insert(table.name);
    }
  }
  for (const std::string& given : choice.tables) {
    OpenOptions options = source.open;
    VARVE_ASSIGN(const std::string name, model::short_table_name(format, given, options.options));
    const auto renamed = choice.sources.find(given);
    const std::string& own = renamed != choice.sources.end() ? renamed->second : name;
    if (!live.contains(own)) {
      VARVE_TRY(model::choose_table(format, own, options.options));
      return refusal;
    }
    options.options[model::k_table_option] = own;
    const auto retired = choice.retired_fields.find(given);
    const std::string retired_fields =
        retired != choice.retired_fields.end() ? retired->second : "";
    if (!retired_fields.empty()) {
      options.options[model::k_retired_fields_option] = retired_fields;
    }
    VARVE_ASSIGN(const auto opened, open_view(format, files, source.path, options));
    // Null for the table of accounts, whose changes every feed has.
    const auto* const table = dynamic_cast<const model::ChangingTable*>(opened.get());
    if (table != nullptr && std::ranges::count(feed.tables_, name, &FeedTable::name) == 0) {
      feed.tables_.push_back({name, own, table->change_decoder(), {}, retired_fields});
    }
  }
  if (feed.tables_.empty()) {
    return refusal;
  }
  VARVE_TRY(choose_feed_columns(choice, feed.tables_));
  return feed;
}

std::string unrecorded_warning(const std::string& table, const model::ChangeDecoder& decoder,
                               io::FileSystem& files, const std::string& path) {
  const std::string option = decoder.missing_filter(files, path);
  if (option.empty()) {
    return {};
  }
  return base::format(
      "the recorder's filter excludes {}, so the table {} gets no new records; add {} to the "
      "command `varve record`, and --history for the earlier ones",
      decoder.collection(), table, option);
}

std::vector<std::string> ChangeFeed::unrecorded_tables() const {
  std::vector<std::string> warnings;
  for (const FeedTable& table : tables_) {
    std::string warning = unrecorded_warning(table.name, *table.decoder, *files_, source_.path);
    if (!warning.empty()) {
      warnings.push_back(std::move(warning));
    }
  }
  return warnings;
}

// Older recordings have a resync as plain creates, which carry the revision of its reset.
void ChangeFeed::mark_restated(model::Change& change) {
  using enum model::Change::Kind;
  if (change.kind == reset && !change.revision.empty()) {
    if (reset_revisions_.size() == k_max_reset_revisions) {
      reset_revisions_.clear();
    }
    reset_revisions_[std::string(change.did)] = change.revision;
  } else if (change.kind == create) {
    const auto found = reset_revisions_.find(change.did);
    if (found != reset_revisions_.end() && found->second == change.revision) {
      change.kind = restate;
    }
  }
}

Result<void> ChangeFeed::decode(const Batch& log, const Visit& visit) {
  std::vector<model::Change> changes = tables_.front().decoder->changes(log);
  const auto belongs = [&](const model::Change& change, std::size_t table) {
    return change.is_of_record() && change.collection == tables_[table].decoder->collection();
  };
  std::vector<FeedRow> next;
  for (std::size_t table = 0; table < tables_.size(); ++table) {
    std::vector<std::uint32_t> rows;
    for (const model::Change& change : changes) {
      if (belongs(change, table)) {
        rows.push_back(change.log_row);
      }
    }
    if (!rows.empty()) {
      const FeedTable& own = tables_[table];
      next.push_back({table, std::make_shared<Batch>(own.decoder->rows(log, rows, own.columns))});
    }
  }
  for (model::Change& change : changes) {
    mark_restated(change);
    bool has_row = false;
    for (FeedRow& row : next) {
      if (belongs(change, row.table)) {
        VARVE_TRY(visit(change, row));
        ++row.row;
        has_row = true;
      }
    }
    if (!has_row) {
      VARVE_TRY(visit(change, {}));
    }
  }
  return {};
}

Result<std::unique_ptr<StoreView>> ChangeFeed::view(model::Snapshot& snapshot,
                                                    const FeedTable* table) const {
  OpenOptions options = source_.open;
  if (table != nullptr) {
    options.options[model::k_table_option] = table->source;
    if (!table->retired_fields.empty()) {
      options.options[model::k_retired_fields_option] = table->retired_fields;
    }
  }
  VARVE_ASSIGN(auto opened, open_view(*format_, *files_, source_.path, options));
  const auto same = [](const Field& a, const Field& b) {
    return a.name == b.name && a.type == b.type && a.text_list == b.text_list;
  };
  const auto* const now = dynamic_cast<const model::ChangingTable*>(opened.get());
  const auto has_other_rules = [&] {
    const model::Validation earlier = table->decoder->validation();
    return std::ranges::count(table->columns, earlier.column) != 0 &&
           now->change_decoder()->validation().digest != earlier.digest;
  };
  if (table != nullptr &&
      (now == nullptr || now->change_decoder()->collection() != table->decoder->collection() ||
       !std::ranges::equal(opened->schema(Face::state).fields, table->decoder->schema().fields,
                           same) ||
       has_other_rules())) {
    return fail(ErrorCode::io, "lexicon",
                "the lexicon of " + table->name + " has changed; run the command again");
  }
  VARVE_TRY(model::share_snapshot(*opened, snapshot));
  return opened;
}

ScanRequest ChangeFeed::request_for(Predicate rows) const {
  ScanRequest request = source_.scan;
  request.predicate = std::move(rows);
  request.limit = UINT64_MAX;
  return request;
}

Result<void> ChangeFeed::replay(model::Snapshot& snapshot, Predicate rows, const Visit& visit,
                                FindingSink& findings) {
  VARVE_ASSIGN(const auto log, view(snapshot));
  model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
    VARVE_TRY(decode(batch, visit));
    return true;
  });
  VARVE_TRY(log->scan(request_for(std::move(rows)), sink, findings));
  return {};
}

Result<void> ChangeFeed::scan_live(model::Snapshot& snapshot, const FeedTable& table,
                                   Predicate rows, BatchSink& sink, FindingSink& findings) const {
  VARVE_ASSIGN(const auto live, view(snapshot, &table));
  ScanRequest request = request_for(std::move(rows));
  request.face = Face::state;
  request.columns = table.columns;
  request.options[model::k_include_hidden_option] = "1";  // an account may return
  request.partial = true;  // the caller decides what a finding of damage means
  VARVE_TRY(live->scan(request, sink, findings));
  return {};
}

}  // namespace varve::store
