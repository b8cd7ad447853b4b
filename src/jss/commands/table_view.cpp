// SPDX-License-Identifier: MIT OR Apache-2.0
// A typed table over any view of an archive, local or remote.
//
// - Its log is one scan of the archive's log, whose batches the decoding threads convert.
// - Its state first scans the archive's state for the seqs of the live records, which sorts only
//   keys. It then is the same scan as the log, restricted to those seqs.
#include "jss/commands/table_view.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <unordered_map>
#include <utility>

#include "engine/forwarding_view.hpp"
#include "engine/json_line.hpp"
#include "engine/scan_delivery.hpp"
#include "io/read_meter.hpp"
#include "io/text_file.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/table_rows.hpp"
#include "jss/read/filter.hpp"
#include "jss/state/state.hpp"
#include "model/json_column.hpp"

namespace varve::jss {

namespace {

constexpr std::string_view k_versions_suffix = "_log";
constexpr std::size_t k_max_lexicon_bytes = std::size_t{16} << 20;

// A set of seqs in about two bytes each.
class LiveSeqs final : public BatchSink {
 public:
  explicit LiveSeqs(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}

  Result<bool> consume(Batch state) override {
    for (std::size_t row = 0; row < state.rows; ++row) {
      const auto seq = state.columns[k_state_seq].value<std::uint64_t>(row);
      pages_[seq >> k_page_bits].push_back(static_cast<std::uint16_t>(seq));
      last_ = std::max(last_, seq);
    }
    count_ += state.rows;
    if (count_ * sizeof(std::uint16_t) + pages_.size() * k_page_overhead_bytes > max_bytes_) {
      return fail(ErrorCode::limit, "max-memory",
                  "the table has too many live records for the memory limit; raise --max-memory, "
                  "or read it in parts with --partition");
    }
    return true;
  }
  // Call it before contains().
  void sort() {
    for (auto& [number, page] : pages_) {
      std::ranges::sort(page);
    }
  }

  bool contains(std::uint64_t seq) const {
    const auto page = pages_.find(seq >> k_page_bits);
    return page != pages_.end() &&
           std::ranges::binary_search(page->second, static_cast<std::uint16_t>(seq));
  }
  std::uint64_t count() const { return count_; }
  std::uint64_t last() const { return last_; }

 private:
  static constexpr unsigned k_page_bits = 16;
  static constexpr std::uint64_t k_page_overhead_bytes = 80;

  std::uint64_t max_bytes_;
  std::unordered_map<std::uint64_t, std::vector<std::uint16_t>> pages_;
  std::uint64_t count_ = 0;
  std::uint64_t last_ = 0;
};

// Converts the batches of a scan of the log and delivers them. The scan still needs a mapped batch
// of its own, so the converted one travels in its owner.
class TableConversion final : public BatchMapper, public BatchSink {
 public:
  using Takes = std::function<bool(const Batch& log, std::size_t row)>;

  // The pointers may be null. All references outlive the object.
  TableConversion(const TableRowMaker& maker, Takes takes, const BatchMapper* mapper,
                  model::ScanDelivery& delivery, model::ResumableSink* follower)
      : maker_(maker),
        takes_(std::move(takes)),
        mapper_(mapper),
        delivery_(delivery),
        follower_(follower) {}

  void map(Batch& log) const override {
    std::vector<std::uint32_t> rows;
    rows.reserve(log.rows);
    for (std::uint32_t row = 0; row < log.rows; ++row) {
      if (takes_(log, row)) {
        rows.push_back(row);
      }
    }
    Batch table = maker_.make(log, rows);
    if (mapper_ != nullptr && table.rows != 0) {
      mapper_->map(table);
    }
    log.owner = std::make_shared<Converted>(Converted{std::move(log.owner), std::move(table)});
    log.mapped = "converted";
  }

  Result<bool> consume(Batch log) override {
    if (log.mapped.empty()) {
      map(log);
    }
    VARVE_ASSIGN(
        wants_more_,
        delivery_.deliver(std::move(static_cast<const Converted*>(log.owner.get())->table)));
    return wants_more_;
  }
  model::ResumableSink* resumable_sink() override { return follower_; }
  bool wants_more() const { return wants_more_; }

 private:
  struct Converted {
    std::shared_ptr<const void> log;
    mutable Batch table;
  };

  const TableRowMaker& maker_;
  Takes takes_;
  const BatchMapper* mapper_;
  model::ScanDelivery& delivery_;
  model::ResumableSink* follower_;
  bool wants_more_ = true;
};

class TableView final : public model::ForwardingView {
 public:
  TableView(std::unique_ptr<StoreView> store, TableSpec table)
      : ForwardingView(std::move(store)),
        table_(std::move(table)),
        versions_(table_schema(table_, Face::log)),
        live_(table_schema(table_, Face::state)) {}

  const Schema& schema(Face face) const override { return face == Face::log ? versions_ : live_; }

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

  Result<Json> plan(const ScanRequest& request) override {
    VARVE_ASSIGN(const ScanRequest log, log_request(request));
    return inner().plan(log);
  }

  Result<ScanSummary> scan(const ScanRequest& request, BatchSink& sink,
                           FindingSink& findings) override {
    const Schema& columns = schema(request.face);
    VARVE_TRY(model::check_columns(columns, request.columns, "table " + table_.name));
    VARVE_ASSIGN(ScanRequest log, log_request(request));
    ScanSummary summary;
    if (request.limit == 0) {
      log.limit = 0;
      return inner().scan(log, sink, findings);  // checks the filters
    }
    std::optional<LiveSeqs> live;
    model::Snapshot held;
    if (request.face == Face::state) {
      VARVE_ASSIGN(held, hold());
      VARVE_ASSIGN(summary.verdict,
                   find_live(log, live.emplace(request.max_memory_bytes), findings));
      if (live->count() == 0) {
        return summary;
      }
      log.predicate.seq_last = live->last();
    }
    const TableRowMaker maker(table_, columns, request.columns);
    model::ScanDelivery delivery(request, sink, findings, summary);
    const bool with_deletes = !live && request.options.contains(k_with_deletes_option);
    const auto takes = [&](const Batch& rows, std::size_t row) {
      if (with_deletes) {
        return maker.changes_table(rows, row);
      }
      return maker.is_version(rows, row) &&
             (!live || live->contains(rows.columns[k_log_seq].value<std::uint64_t>(row)));
    };
    TableConversion conversion(maker, takes, request.mapper, delivery,
                               live ? nullptr : sink.resumable_sink());
    log.columns = maker.log_columns();
    if (with_deletes) {
      log.columns.emplace_back("payload");
    }
    log.mapper = &conversion;
    FindingList repeated(0);  // the second scan meets the findings of the first
    VARVE_ASSIGN(const ScanSummary read, inner().scan(log, conversion, live ? repeated : findings));
    if (live && conversion.wants_more() && summary.rows < live->count() &&
        !(request.strict && summary.verdict != Verdict::clean)) {
      return fail(ErrorCode::locked, "changed-while-reading",
                  "a compaction or retention removed records while the table was read; run the "
                  "command again");
    }
    summary.verdict = live ? summary.verdict : read.verdict;
    return summary;
  }

 private:
  // The request for the rows of the archive's log that may be versions of the table's records.
  Result<ScanRequest> log_request(const ScanRequest& request) const {
    ScanRequest log = request;
    log.face = Face::log;
    log.columns.clear();
    log.limit = ScanRequest().limit;
    log.mapper = nullptr;
    log.options.erase("unordered");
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

  Result<Verdict> find_live(ScanRequest state, LiveSeqs& live, FindingSink& findings) {
    io::read_meter().expect_passes(1);
    state.face = Face::state;
    state.reverse = false;
    state.columns = {"seq"};
    VARVE_ASSIGN(const ScanSummary folded, inner().scan(state, live, findings));
    live.sort();
    return folded.verdict;
  }

  TableSpec table_;
  Schema versions_;
  Schema live_;
};

Result<std::vector<TableSpec>> all_tables(const model::TypedTables::Options& options) {
  std::vector<TableSpec> tables = builtin_tables();
  const auto path = options.find("lexicon");
  if (path == options.end()) {
    return tables;
  }
  VARVE_ASSIGN(const std::string text,
               io::read_text_file(io::posix_file_system(), path->second, k_max_lexicon_bytes));
  auto own = lexicon_tables(text, tables);
  if (!own) {
    own.error().path = path->second;
    return own;
  }
  tables.insert(tables.end(), own->begin(), own->end());
  return tables;
}

}  // namespace

Result<std::vector<model::TypedTable>> list_tables(const model::TypedTables::Options& options) {
  VARVE_ASSIGN(const auto specs, all_tables(options));
  std::vector<model::TypedTable> tables;
  for (const TableSpec& spec : specs) {
    tables.push_back({spec.name, Face::state});
    tables.push_back({spec.name + std::string(k_versions_suffix), Face::log});
  }
  return tables;
}

Result<std::unique_ptr<StoreView>> open_table(std::unique_ptr<StoreView> store,
                                              const OpenOptions& options) {
  VARVE_ASSIGN(auto specs, all_tables(options.options));
  std::string_view name = options.options.at(model::k_table_option);
  name.remove_suffix(name.ends_with(k_versions_suffix) ? k_versions_suffix.size() : 0);
  const auto spec = std::ranges::find(specs, name, &TableSpec::name);
  if (spec == specs.end()) {
    return fail(ErrorCode::invalid_argument, model::k_table_option,
                "no such table: " + std::string(name));
  }
  return std::make_unique<TableView>(std::move(store), std::move(*spec));
}

}  // namespace varve::jss
