// SPDX-License-Identifier: MIT OR Apache-2.0
// A typed table over any view of an archive, local or remote. Its log is one scan of the archive's
// log, whose batches the decoding threads convert. For its state, see state/live_table.hpp.
#include "jss/commands/table_view.hpp"

#include <algorithm>
#include <cctype>
#include <functional>
#include <utility>

#include "base/words.hpp"
#include "engine/forwarding_view.hpp"
#include "engine/json_line.hpp"
#include "engine/scan_delivery.hpp"
#include "jss/commands/deletions.hpp"
#include "jss/commands/view.hpp"
#include "jss/index/side_index.hpp"
#include "jss/lexicon/catalog.hpp"
#include "jss/lexicon/table_versions.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/table_rows.hpp"
#include "jss/read/filter.hpp"
#include "jss/read/lookup.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/state/account_table.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/batch_conversion.hpp"
#include "jss/state/live_table.hpp"
#include "jss/state/wanted_records.hpp"
#include "jss/write/record_note.hpp"
#include "model/index_hints.hpp"
#include "model/json_column.hpp"
#include "model/option_values.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"
#include "model/whole_log_option.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_versions_suffix = "_log";
constexpr const char* k_accounts_table = "accounts";

// Renders a row as its columns.
class ColumnView : public model::ForwardingView {
 public:
  using ForwardingView::ForwardingView;

  void render(Face, const Batch& batch, const RenderOptions& options,
              std::string& out) const override {
    model::JsonLine line(out, options);
    for (std::size_t row = 0; row < batch.rows; ++row) {
      for (std::size_t i = 0; i < batch.columns.size(); ++i) {
        const Field& field = batch.schema->fields[i];
        const Column& column = batch.columns[i];
        if (column.layout == Column::Layout::absent) {
          continue;
        }
        if (!column.is_null(row) && model::is_json_column(field)) {
          line.key(field.name) += column.bytes(row);
        } else {
          line.column(batch, i, row);
        }
      }
      line.end_line();
    }
  }
};

class AccountView final : public ColumnView {
 public:
  using ColumnView::ColumnView;

  const Schema& schema(Face) const override { return account_schema(); }
  Result<Json> plan(const ScanRequest& request) override {
    // Every statement asks for the plan of the whole table, which must not read the footers.
    return inner().plan(request.predicate.terms.empty() ? request : account_events(request));
  }
  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    return scan_accounts(inner(), request, sink, findings);
  }
};

class TableChanges final : public model::ChangeDecoder {
 public:
  explicit TableChanges(TableSpec table)
      : table_(std::move(table)), schema_(table_schema(table_, Face::state)) {}

  const std::string& collection() const override { return table_.collection; }
  const Schema& schema() const override { return schema_; }
  const std::string& cid_column() const override {
    return std::ranges::find(table_.on_request, FieldColumn::Type::cid, &FieldColumn::type)->name;
  }
  model::Validation validation() const override {
    const auto column =
        std::ranges::find(table_.on_request, FieldColumn::Type::violation, &FieldColumn::type);
    if (column == table_.on_request.end()) {
      return {};
    }
    return {column->name, table_digest(table_), table_.hides_invalid, table_effects(table_)};
  }
  model::TableDefinition definition() const override { return table_definition(table_); }
  std::string missing_filter(io::FileSystem& files, const std::string& path) const override {
    const auto place = open_place(files, path);
    if (!place || !place->is_archive()) {
      return {};
    }
    const RecordNote note = read_record_note(*place->directory).value_or(RecordNote());
    const auto kinds = RowFilter::compile({note.kinds.begin(), note.kinds.end()}, {}, {});
    if (kinds && !kinds->wants_kind(static_cast<std::uint8_t>(Kind::create))) {
      return "--kind commit";
    }
    const auto rows =
        RowFilter::compile({}, {}, {note.collections.begin(), note.collections.end()});
    const bool is_excluded =
        rows && !rows->collections().empty() && !rows->collections().matches(table_.collection);
    return is_excluded ? "--collection " + table_.collection : "";
  }
  std::vector<model::Change> changes(const Batch& log) const override { return read_changes(log); }
  Batch rows(const Batch& log, std::span<const std::uint32_t> log_rows,
             const std::vector<std::string>& columns) const override {
    return TableRowMaker(table_, schema_, columns).make(log, log_rows);
  }

 private:
  TableSpec table_;
  Schema schema_;
};

class TableView final : public ColumnView,
                        public model::ChangingTable,
                        public model::ReferringTable {
 public:
  TableView(std::unique_ptr<StoreView> store, TableSpec table)
      : ColumnView(std::move(store)),
        table_(std::move(table)),
        versions_(table_schema(table_, Face::log)),
        live_(table_schema(table_, Face::state)) {}

  const Schema& schema(Face face) const override { return face == Face::log ? versions_ : live_; }
  std::unique_ptr<const model::ChangeDecoder> change_decoder() const override {
    return std::make_unique<TableChanges>(table_);
  }

  bool is_builtin() const override { return table_.is_builtin; }
  bool finds_references() const override {
    return table_.is_builtin && local_view() != nullptr &&
           mostly_lists_references(local_view()->archive());
  }

  Result<Json> plan(const ScanRequest& request) override {
    VARVE_ASSIGN(const ScanRequest log, log_request(request));
    return inner().plan(log);
  }

  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    if (request.options.contains(model::k_whole_log_option)) {
      return inner().scan(request, sink, findings);
    }
    VARVE_ASSIGN(ScanRequest log, log_request(request));
    if (request.options.contains(k_source_rows_option)) {
      return inner().scan(log, sink, findings);
    }
    const Schema& columns = schema(request.face);
    VARVE_TRY(model::check_columns(columns, request.columns, "table " + table_.name));
    ScanSummary summary;
    if (request.limit == 0) {
      log.limit = 0;
      return inner().scan(log, sink, findings);  // checks the filters
    }
    std::optional<TableSpec> earlier;
    if (request.options.contains(model::k_without_galleries_option)) {
      earlier = without_galleries(table_);
    }
    const TableRowMaker maker(earlier ? *earlier : table_, columns, request.columns);
    if (request.face == Face::state) {
      if (hides_accounts(request)) {
        log.options[model::k_active_only_option] = "1";
      }
      const bool is_local = local_view() != nullptr;
      if (is_local) {
        avoid_unindexed_rounds(log, findings);
      }
      return scan_live_table(inner(), is_local, maker, request, log, sink, findings);
    }
    model::ScanDelivery delivery(request, sink, findings, summary);
    const bool with_deletes = request.options.contains(k_with_deletes_option);
    const bool with_statuses = request.options.contains(k_with_statuses_option);
    const WantedRecords wanted(log.options.contains(model::k_with_neighbours_option) ? ScanRequest()
                                                                                     : log);
    BatchConversion conversion(
        [&](const Batch& batch, std::size_t row) {
          return with_deletes ? maker.changes_table(batch, row, with_statuses)
                              : maker.is_version(batch, row) && wanted.contains(batch, row);
        },
        std::bind_front(&TableRowMaker::make, &maker), request.mapper, delivery,
        sink.resumable_sink());
    log.columns = maker.log_columns();
    wanted.add_columns(log.columns);
    if (with_deletes) {
      log.columns.emplace_back("payload");
    }
    log.mapper = &conversion;
    VARVE_ASSIGN(const ScanSummary read, inner().scan(log, conversion, findings));
    summary.verdict = read.verdict;
    return summary;
  }

 private:
  const View* local_view() const { return dynamic_cast<const View*>(&inner()); }

  // Without an index, each round of a live table for references would cost two scans.
  void avoid_unindexed_rounds(ScanRequest& log, FindingSink& findings) const {
    if (WantedReferences(log).empty() || log.options.contains(model::k_threads_option) ||
        finds_references()) {
      return;
    }
    log.options[k_unindexed_references_option] = "1";
    const bool reads_all = !log.reverse && !log.predicate.seq_first && !log.predicate.since_us &&
                           std::ranges::count(log.predicate.terms, "did", &FilterTerm::name) == 0;
    if (auto slow = missing_references_warning(local_view()->archive()); slow && reads_all) {
      findings.add(*std::move(slow));
    }
  }

  // The request for the rows of the archive's log that may be versions of the table's records.
  Result<ScanRequest> log_request(const ScanRequest& request) const {
    ScanRequest log = request;
    log.face = Face::log;
    log.columns.clear();
    log.limit = ScanRequest().limit;
    log.mapper = nullptr;
    log.options.erase("unordered");
    // A lexicon's column of the same name may mean anything.
    if (!table_.is_builtin || table_.collection != "app.bsky.feed.post") {
      log.options.erase(model::k_threads_option);
    }
    if (!table_.is_builtin) {
      for (const std::string_view column : model::k_reference_columns) {
        log.options.erase(model::reference_option(column));
      }
    }
    std::vector<FilterTerm>& terms = log.predicate.terms;
    VARVE_ASSIGN(const RowFilter asked,
                 RowFilter::compile({}, {}, model::filter_values(request.predicate, "collection")));
    if (!asked.collections().empty() && !asked.collections().matches(table_.collection)) {
      return fail(ErrorCode::invalid_argument, "collection",
                  "the table " + table_.name + " holds only the collection " + table_.collection);
    }
    std::erase_if(terms, [](const FilterTerm& term) { return term.name == "collection"; });
    terms.push_back({"collection", table_.collection});
    if (std::ranges::count(terms, "kind", &FilterTerm::name) == 0 &&
        !request.options.contains(k_with_deletes_option)) {
      terms.push_back({"kind", "commit"});  // leaves out the blocks that have only markers
    }
    return log;
  }

  TableSpec table_;
  Schema versions_;
  Schema live_;
};

}  // namespace

Result<std::vector<model::TypedTable>> list_tables(const model::TypedTables::Options& options) {
  VARVE_ASSIGN(const auto catalog, TableCatalog::read(options));
  const std::vector<TableSpec>& specs = catalog->tables;
  std::vector<model::TypedTable> tables;
  if (const auto pattern = options.find(model::k_types_in_option);
      pattern != options.end() || options.contains(model::k_table_warnings_option)) {
    for (const std::string& text :
         pattern != options.end() ? catalog->types_in(pattern->second) : catalog->all_warnings()) {
      tables.push_back({text});
    }
    return tables;
  }
  if (const auto only = options.find(model::k_tables_of_option); only != options.end()) {
    for (const TableSpec& spec : specs) {
      if (spec.collection == only->second) {
        tables.push_back({spec.name, Face::state});
      }
    }
    return tables;
  }
  for (const TableSpec& spec : specs) {
    tables.push_back({spec.name, Face::state});
    tables.push_back({spec.name + std::string(k_versions_suffix), Face::log});
  }
  if (std::ranges::count(specs, k_accounts_table, &TableSpec::name) == 0) {
    tables.push_back({k_accounts_table, Face::state});
  }
  return tables;
}

Result<std::unique_ptr<StoreView>> open_table(std::unique_ptr<StoreView> store,
                                              const OpenOptions& options) {
  VARVE_ASSIGN(const auto catalog, TableCatalog::read(options.options));
  std::string_view name = options.options.at(model::k_table_option);
  name.remove_suffix(name.ends_with(k_versions_suffix) ? k_versions_suffix.size() : 0);
  const TableSpec* const found = catalog->find(name);
  if (found == nullptr && options.options.at(model::k_table_option) == k_accounts_table) {
    return std::make_unique<AccountView>(std::move(store));
  }
  if (found == nullptr) {
    return fail(ErrorCode::invalid_argument, model::k_table_option,
                "no such table: " + std::string(name));
  }
  TableSpec spec = *found;
  if (const auto named = options.options.find(model::k_extra_columns_option);
      named != options.options.end()) {
    std::string words = named->second;
    std::ranges::replace_if(
        words, [](unsigned char c) { return std::isalnum(c) == 0 && c != '_'; }, ' ');
    std::erase_if(spec.on_request,
                  [&](const FieldColumn& column) { return !base::lists_word(words, column.name); });
  }
  const auto retired = model::option_values(options.options, model::k_retired_fields_option);
  for (std::size_t at = 0; at < retired.size(); ++at) {
    add_retired_column(spec, model::retired_field_name(at), retired[at]);
  }
  return std::make_unique<TableView>(std::move(store), std::move(spec));
}

}  // namespace varve::jss
