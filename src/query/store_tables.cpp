// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/store_tables.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "base/whole_number.hpp"
#include "base/words.hpp"
#include "engine/row_batcher.hpp"
#include "engine/state_order.hpp"
#include "model/descriptor.hpp"
#include "model/extra_columns.hpp"
#include "model/index_hints.hpp"
#include "model/table_options.hpp"
#include "model/uri_option.hpp"
#include "query/report_rows.hpp"

namespace varve::query {

namespace {

// The rows of a batch as `cat` prints them, in Batch::mapped.
class LineMapper final : public BatchMapper {
 public:
  LineMapper(const StoreView& view, Face face) : view_(view), face_(face) {}
  void map(Batch& batch) const override {
    batch.mapped.clear();
    view_.render(face_, batch, RenderOptions{}, batch.mapped);
  }

 private:
  const StoreView& view_;
  Face face_;
};

// A filter stands for the column of its name, or of its name with what such a column holds:
// "job" for job_id, "queue" for queue_key.
bool stands_for(const FilterSpec& filter, std::string_view column) {
  if (!column.starts_with(filter.name)) {
    return false;
  }
  const std::string_view rest = column.substr(filter.name.size());
  return rest.empty() || rest == "_id" || rest == "_key";
}

// The place of a record, or what the format names.
std::vector<std::size_t> key_of(const Format& format, Face face, const Schema& schema) {
  std::vector<std::size_t> key;
  for (std::size_t i = 0; i < schema.fields.size() && face == Face::log; ++i) {
    if (schema.fields[i].name.starts_with("at.")) {
      key.push_back(i);
    }
  }
  if (face == Face::log && key.empty() && format.has_seq()) {
    key.push_back(static_cast<std::size_t>(schema.find("seq")));
  }
  const auto numbered = std::ranges::find(schema.fields, ColumnRole::sequence, &Field::role);
  if (face == Face::state && numbered != schema.fields.end()) {
    key.push_back(static_cast<std::size_t>(numbered - schema.fields.begin()));
  } else if (face == Face::state) {
    for (const std::string_view name : format.descriptor().sql.state_key) {
      // An option may replace the state's columns, and with them its key.
      if (const int column = schema.find(name); column >= 0) {
        key.push_back(static_cast<std::size_t>(column));
      }
    }
  }
  return key;
}

// Not filters of any format: they become the hints of model/uri_option.hpp.
constexpr std::string_view k_uri_term = "uri";
constexpr std::string_view k_thread_term = "thread";
// The terms of a reference have the name of its column. So many occur in most blocks.
constexpr std::size_t k_max_reference_terms = 4096;

std::string account_in_uri(const std::string& uri) {
  constexpr std::string_view k_scheme = "at://";
  return uri.starts_with(k_scheme)
             ? uri.substr(k_scheme.size(), uri.find('/', k_scheme.size()) - k_scheme.size())
             : uri;
}

bool has_term(const Predicate& predicate, std::string_view name) {
  return std::ranges::find(predicate.terms, name, &FilterTerm::name) != predicate.terms.end();
}

// What asks for an argument is checked by the scan alone, which takes one condition on it.
Result<void> check_arguments(const TableShape& table, const Predicate& own, const Predicate& more) {
  for (const TableColumn& column : table.columns) {
    if (column.is_argument && has_term(own, column.name) && has_term(more, column.name)) {
      return fail(ErrorCode::invalid_argument, "usage",
                  "--" + column.name + " and a condition on the column " + column.name +
                      " of the statement: give only one of them");
    }
  }
  return {};
}

// Both conditions must hold; terms of a name that is there already stay out, since those of one
// name are alternatives: the caller checks these himself.
Predicate both(Predicate base, const Predicate& more) {
  const auto later = [](auto& to, const auto& from) {
    if (from && (!to || *from > *to)) {
      to = from;
    }
  };
  const auto earlier = [](auto& to, const auto& from) {
    if (from && (!to || *from < *to)) {
      to = from;
    }
  };
  later(base.seq_first, more.seq_first);
  earlier(base.seq_last, more.seq_last);
  later(base.since_us, more.since_us);
  earlier(base.until_us, more.until_us);
  std::vector<FilterTerm> added;
  for (const FilterTerm& term : more.terms) {
    if (!has_term(base, term.name)) {
      added.push_back(term);
    }
  }
  base.terms.insert(base.terms.end(), added.begin(), added.end());
  return base;
}

bool is_face(TableKind kind) { return kind == TableKind::log || kind == TableKind::state; }

}  // namespace

std::string_view to_text(TableKind kind) {
  constexpr std::array k_names{"log", "state", "units", "segments", "findings"};
  return k_names[static_cast<std::size_t>(kind)];
}

void push_values(const TableColumn& column, const std::vector<std::string>& values,
                 Predicate& predicate) {
  const auto push = [&](std::string_view name, const auto& convert) {
    if (!has_term(predicate, name)) {
      for (const std::string& value : values) {
        predicate.terms.push_back({std::string(name), convert(value)});
      }
    }
  };
  if (column.pushdown == Pushdown::reference) {
    if (values.size() <= k_max_reference_terms) {
      push(column.name, std::identity());
    }
    return;
  }
  if (column.pushdown == Pushdown::uri) {
    push(column.filter->name, account_in_uri);
  }
  push(column.pushdown == Pushdown::uri      ? k_uri_term
       : column.pushdown == Pushdown::thread ? k_thread_term
                                             : column.filter->name,
       std::identity());
}

Predicate either(const Predicate& a, const Predicate& b) {
  const auto outer = [](const auto& one, const auto& other, auto is_beyond) {
    return !other || (one && is_beyond(*other, *one)) ? other : one;
  };
  Predicate out;
  out.seq_first = outer(a.seq_first, b.seq_first, std::less());
  out.seq_last = outer(a.seq_last, b.seq_last, std::greater());
  out.since_us = outer(a.since_us, b.since_us, std::less());
  out.until_us = outer(a.until_us, b.until_us, std::greater());
  std::map<std::string, std::array<std::set<std::string>, 2>> values;  // by name, of a and of b
  for (const FilterTerm& term : a.terms) {
    values[term.name][0].insert(term.value);
  }
  for (const FilterTerm& term : b.terms) {
    values[term.name][1].insert(term.value);
  }
  for (auto& [name, sides] : values) {
    if (!sides[0].empty() && !sides[1].empty()) {
      sides[0].merge(sides[1]);
      for (const std::string& value : sides[0]) {
        out.terms.push_back({name, value});
      }
    }
  }
  return out;
}

bool takes_ranges(const TableColumn& column) {
  return column.filter != nullptr && column.filter->name == model::k_number_column;
}

void push_range(const TableColumn& column, std::int64_t first, std::int64_t last,
                Predicate& predicate) {
  first = std::max<std::int64_t>(first, 0);
  // The highest signed value stands for no bound, and a scan takes no empty range.
  const std::string end = last == INT64_MAX ? "" : std::to_string(std::max(first, last));
  push_values(column, {(first == 0 ? "" : std::to_string(first)) + ".." + end}, predicate);
}

std::size_t declared_column(const TableShape& shape, std::size_t place) {
  const std::size_t last_field = shape.schema->fields.size() - 1;
  if (place < last_field || place >= shape.columns.size() ||
      !takes_ranges(shape.columns[last_field])) {
    return place;
  }
  return place + 1 == shape.columns.size() ? last_field : place + 1;
}

TableShape face_shape(const Format& format, Face face, const Schema& schema) {
  TableShape shape{&schema, {}, key_of(format, face, schema)};
  const bool log = face == Face::log;
  std::vector<const FilterSpec*> unused;
  for (const FilterSpec& filter : format.filters()) {
    if (base::lists_word(filter.verbs, log ? "cat" : "state")) {
      unused.push_back(&filter);
    }
  }
  // A format with typed tables applies ranges to the rows of its states too.
  const bool typed = format.descriptor().typed_tables.open != nullptr;
  const bool has_ranges = log || typed;
  const auto account = std::ranges::find(format.filters(), "did", &FilterSpec::name);
  bool time_seen = !has_ranges || !format.has_time();
  for (const Field& field : schema.fields) {
    const bool hidden = field.on_request && (typed || field.name == model::k_number_column);
    TableColumn column{.name = field.name, .type = field.type, .hidden = hidden};
    if (field.role == ColumnRole::sequence || (!typed && field.name == model::k_number_column)) {
      shape.order = shape.columns.size();
    }
    const auto filter = std::ranges::find_if(
        unused, [&](const FilterSpec* spec) { return stands_for(*spec, field.name); });
    if (filter != unused.end()) {
      column.pushdown = Pushdown::filter;
      column.filter = *filter;
      const auto prefixes = format.descriptor().sql.prefix_filters;
      column.takes_prefix = std::ranges::find(prefixes, (*filter)->name) != prefixes.end();
      unused.erase(filter);
    } else if ((field.name == "uri" || field.name == "reply_root_uri") &&
               account != format.filters().end()) {
      column.pushdown = field.name == "uri" ? Pushdown::uri : Pushdown::thread;
      column.filter = &*account;
    } else if (model::is_reference_column(field.name) && field.type == ColumnType::text &&
               account != format.filters().end()) {
      column.pushdown = Pushdown::reference;
      column.filter = &*account;
    } else if (has_ranges && format.has_seq() && field.name == "seq") {
      column.pushdown = Pushdown::seq;
    } else if (!time_seen && field.type == ColumnType::timestamp_us) {
      time_seen = true;  // the filters of time go by the first one
      column.pushdown = Pushdown::time;
    }
    shape.columns.push_back(std::move(column));
  }
  // Where its column is withheld, the filter must not take that name.
  std::erase_if(unused,
                [](const FilterSpec* spec) { return spec->name == model::k_number_column; });
  for (const FilterSpec* filter : unused) {
    shape.columns.push_back({.name = std::string(filter->name),
                             .hidden = true,
                             .is_argument = true,
                             .pushdown = Pushdown::filter,
                             .filter = filter});
  }
  shape.columns.push_back({.name = "line", .hidden = true, .is_line = true});
  return shape;
}

Result<std::optional<Batch>> TableStream::next(FindingSink& findings) {
  auto batch = rows_->next(findings);
  // A view need not map batches that it makes on the scan's own thread.
  if (batch && *batch && request_.mapper != nullptr && (*batch)->mapped.empty()) {
    request_.mapper->map(**batch);
  }
  return batch;
}

Result<std::unique_ptr<StoreTables>> StoreTables::open(StoreSource source) {
  // Only a typed table withholds columns itself. Other views must keep equal options, so that they
  // can share a snapshot.
  bool withholds_number = false;
  if (auto& options = source.open.options; !options.contains(model::k_table_option)) {
    const auto extra = options.extract(model::k_extra_columns_option);
    withholds_number = extra && !extra.mapped().contains(model::k_number_column);
  }
  std::unique_ptr<StoreTables> tables(new StoreTables(std::move(source)));
  VARVE_ASSIGN(const auto view, tables->view());
  Schema& log = tables->log_schema_ = view->schema(Face::log);
  if (withholds_number && log.fields.back().name == model::k_number_column) {
    log.fields.pop_back();
  }
  const Schema& state = tables->state_schema_ = view->schema(Face::state);
  tables->shapes_.push_back(face_shape(*tables->source_.format, Face::log, log));
  tables->shapes_.push_back(face_shape(*tables->source_.format, Face::state, state));
  for (const Schema* schema : {&unit_schema(), &segment_schema(), &finding_schema()}) {
    TableShape shape{schema, {}, {}};
    for (const Field& field : schema->fields) {
      shape.columns.push_back({.name = field.name, .type = field.type});
    }
    tables->shapes_.push_back(std::move(shape));
  }
  return tables;
}

const TableShape& StoreTables::shape(TableKind kind) const {
  return shapes_[static_cast<std::size_t>(kind)];
}

Result<std::shared_ptr<StoreView>> StoreTables::view() {
  VARVE_ASSIGN(auto taken, views_.take());
  if (source_.snapshot) {
    StatementSnapshot& shared = *source_.snapshot;
    const base::MutexLock lock(shared.mutex);
    VARVE_TRY(model::share_snapshot(*taken, shared.files));
  }
  return taken;
}

const StoreSize& StoreTables::size() {
  std::call_once(measured_, [&] {
    if (const TableShape& log = shape(TableKind::log);
        log.order && log.columns[*log.order].name == model::k_number_column) {
      // Only a partial answer has records after damage, whose numbers may be null.
      size_.in_order = !source_.request.strict && !source_.request.partial;
      return;
    }
    ScanRequest headers;
    headers.options["partition-bytes"] = std::to_string(UINT64_MAX);  // a partition per segment
    const auto opened = view();
    const Json planned = opened ? (*opened)->plan(headers).value_or(Json()) : Json();
    if (planned.find("partitions") == nullptr) {
      return;
    }
    const auto number = [](const Json* value) {
      return value != nullptr ? base::whole_number<std::uint64_t>(value->text()) : std::nullopt;
    };
    constexpr std::uint64_t k_typical_row_bytes = 90;  // for a segment that states no count
    size_.rows = 0;
    for (const Json& segment : *planned.find("partitions")->as_array()) {
      const std::uint64_t bytes = number(segment.find("bytes")).value_or(0);
      size_.bytes += bytes;
      size_.rows +=
          static_cast<double>(number(segment.find("rows")).value_or(bytes / k_typical_row_bytes));
    }
    // A strict scan ends at its first fault, which depends on the direction.
    const auto is_error = [](const Json& finding) {
      return *finding.find("severity")->as_text() == "error";
    };
    size_.in_order = std::ranges::none_of(*planned.find("findings")->as_array(), is_error) &&
                     !source_.request.strict;
  });
  return size_;
}

bool StoreTables::finds_references() {
  std::call_once(asked_for_references_, [&] {
    const auto opened = view();
    const auto* const table =
        opened ? dynamic_cast<const model::ReferringTable*>(opened->get()) : nullptr;
    finds_references_ = table != nullptr && table->finds_references();
  });
  return finds_references_;
}

bool StoreTables::looks_up(const TableColumn& column) {
  return column.pushdown == Pushdown::reference ? finds_references()
                                                : column.pushdown != Pushdown::nothing;
}

bool StoreTables::is_lookup(const Predicate& predicate) {
  constexpr std::uint64_t k_max_seqs = 1000;
  return has_term(predicate, "did") || has_term(predicate, k_thread_term) ||
         (predicate.seq_last &&
          *predicate.seq_last - predicate.seq_first.value_or(0) < k_max_seqs) ||
         (std::ranges::any_of(predicate.terms, model::is_reference_column, &FilterTerm::name) &&
          finds_references());
}

bool StoreTables::is_quick_lookup(const Predicate& predicate) {
  Predicate rest = predicate;
  const auto is_thread = [](const FilterTerm& term) { return term.name == k_thread_term; };
  return (std::erase_if(rest.terms, is_thread) != 0 && finds_references()) || is_lookup(rest);
}

double StoreTables::estimated_rows(TableKind kind, const Predicate& predicate) {
  constexpr double k_report_rows = 1000;
  constexpr double k_share_of_collection = 0.25;
  constexpr double k_share_of_range = 0.3;
  constexpr double k_rows_of_account = 100;
  if (!is_face(kind)) {
    return k_report_rows;
  }
  double rows = source_.format->descriptor().open_remote_files ? StoreSize().rows : size().rows;
  if (predicate.seq_last && predicate.seq_last >= predicate.seq_first) {
    rows =
        std::min(rows, static_cast<double>(*predicate.seq_last - predicate.seq_first.value_or(0)));
  } else if (predicate.seq_first || predicate.since_us || predicate.until_us) {
    rows *= k_share_of_range;
  }
  if (const auto accounts = std::ranges::count(predicate.terms, "did", &FilterTerm::name)) {
    rows = std::min(rows, k_rows_of_account * static_cast<double>(accounts));
  }
  return 1 +
         rows * (source_.open.options.contains(model::k_table_option) ? k_share_of_collection : 1);
}

// A statement may join a table that takes a filter with one that does not.
void StoreTables::warn_of_unused_filters(TableKind kind, FindingSink& findings) const {
  const Predicate used =
      is_face(kind) ? own_predicate(kind == TableKind::log ? Face::log : Face::state) : Predicate();
  std::set<std::string> unused;
  for (const FilterTerm& term : source_.request.predicate.terms) {
    if (!has_term(used, term.name)) {
      unused.insert(term.name);
    }
  }
  if (!is_face(kind) && source_.request.options.contains(model::k_active_only_option)) {
    unused.insert(model::k_active_only_option);
  }
  for (const std::string& name : unused) {
    findings.add(
        model::unused_option("--" + name + " does not apply to " +
                             (source_.takes_filters ? "the table " + std::string(to_text(kind))
                                                    : std::string("every table"))));
  }
}

// The source's filters, as far as they are of that face.
Predicate StoreTables::own_predicate(Face face) const {
  Predicate out = source_.takes_filters ? source_.request.predicate : Predicate();
  std::erase_if(out.terms, [&](const FilterTerm& term) {
    const auto filters = source_.format->filters();
    const auto filter = std::ranges::find(filters, term.name, &FilterSpec::name);
    return filter == filters.end() ||
           !base::lists_word(filter->verbs, face == Face::log ? "cat" : "state");
  });
  return out;
}

Result<ScanRequest> StoreTables::scan_request(TableKind kind, const TableRequest& request) const {
  ScanRequest out = source_.request;
  out.face = kind == TableKind::log ? Face::log : Face::state;
  const TableShape& table = shape(kind);
  const Predicate own = own_predicate(out.face);
  VARVE_TRY(check_arguments(table, own, request.predicate));
  out.predicate = both(own, request.predicate);
  for (const FilterTerm& term : std::exchange(out.predicate.terms, {})) {
    if (term.name == k_uri_term || term.name == k_thread_term) {
      model::want_uri(out, term.value,
                      term.name == k_uri_term ? model::k_uris_option : model::k_threads_option);
    } else if (model::is_reference_column(term.name)) {
      model::want_reference(out, term.name, term.value);
    } else {
      out.predicate.terms.push_back(term);
    }
  }
  if (!out.strict) {
    out.options[model::k_stops_early_option] = "1";
  }
  out.mapper = request.mapper;
  out.reverse = request.reverse;
  if (request.expected_rows != 0 && source_.open.options.contains(model::k_table_option)) {
    out.options[model::k_expected_rows_option] = std::to_string(request.expected_rows);
  }
  if (request.reverse && out.threads == 0) {
    out.threads = 2;  // each thread reads ahead
  }
  const std::size_t fields = table.schema->fields.size();
  bool line = false;
  for (std::size_t i = fields; i < table.columns.size(); ++i) {
    line = line || (table.columns[i].is_line && request.columns[i]);
  }
  for (std::size_t i = 0; i < fields; ++i) {
    const bool key = request.keyed && std::ranges::find(table.key, i) != table.key.end();
    // A line is made of all columns that are stored.
    if (request.columns[i] || key || (line && !table.schema->fields[i].computed)) {
      out.columns.push_back(table.schema->fields[i].name);
    }
  }
  if (out.columns.empty()) {  // none would mean all
    // The first column of a typed table is its URI, which is costly to make.
    const bool is_typed = source_.open.options.contains(model::k_table_option);
    out.columns.push_back(table.schema->fields[is_typed ? table.order.value_or(0) : 0].name);
  }
  return out;
}

Result<std::unique_ptr<TableStream>> StoreTables::start(std::shared_ptr<StoreView> view,
                                                        TableKind kind,
                                                        const TableRequest& request) {
  auto stream = std::make_unique<TableStream>(std::move(view));
  StoreView& opened = *stream->view_;
  if (!is_face(kind)) {
    stream->request_.mapper = request.mapper;
    stream->rows_.emplace([this, kind, &opened](BatchSink& sink, FindingSink& findings) {
      warn_of_unused_filters(kind, findings);
      return report_work(kind, opened, source_.request.threads)(sink, findings);
    });
    return stream;
  }
  VARVE_ASSIGN(stream->request_, scan_request(kind, request));
  ScanRequest& scan = stream->request_;
  if (request.columns.back()) {
    stream->lines_ = std::make_unique<LineMapper>(opened, scan.face);
    scan.mapper = stream->lines_.get();
  }
  const bool droppable = request.terms_checked && !request.predicate.terms.empty();
  stream->rows_.emplace(
      [&, droppable, kind](BatchSink& sink, FindingSink& findings) {
        warn_of_unused_filters(kind, findings);
        auto summary = store::scan_completely(opened, source_.path, scan, sink, findings);
        if (!summary && droppable && summary.error().code == ErrorCode::invalid_argument) {
          scan.predicate.terms = own_predicate(scan.face).terms;
          summary = store::scan_completely(opened, source_.path, scan, sink, findings);
        }
        return store::with_option_names(std::move(summary), source_.option_names);
      },
      request.expected_rows != 0);
  return stream;
}

Result<Json> StoreTables::plan(TableKind kind, const TableRequest& request) {
  if (!is_face(kind)) {
    return Json();
  }
  VARVE_ASSIGN(ScanRequest scan, scan_request(kind, request));
  VARVE_ASSIGN(const auto opened, view());
  auto plan = opened->plan(scan);
  if (!plan && request.terms_checked && plan.error().code == ErrorCode::invalid_argument) {
    scan.predicate.terms = own_predicate(scan.face).terms;
    plan = opened->plan(scan);
  }
  if (!plan && plan.error().code == ErrorCode::unsupported) {
    return Json();
  }
  return plan;
}

bool StoreTables::reads_most_bytes(TableKind kind, const TableRequest& request) {
  const Result<Json> planned = plan(kind, request);
  const Json* const bytes = planned ? planned->find("bytes_to_read") : nullptr;
  return bytes != nullptr && size().bytes != 0 &&
         base::whole_number<std::uint64_t>(bytes->text()).value_or(0) > size().bytes / 2;
}

}  // namespace varve::query
