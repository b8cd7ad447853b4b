// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores and scans. Every call that reads lets go of the interpreter's lock. It has a view to
// itself, so that several may run at once, and each sees what was written before it.

#include <atomic>
#include <chrono>
#include <memory>

#include "base/format.hpp"
#include "bindings/python/requests.hpp"
#include "bindings/python/scans/exporting.hpp"
#include "bindings/python/scans/sql.hpp"
#include "encoders/arrow/arrow_stream.hpp"
#include "encoders/column_traits.hpp"
#include "encoders/report_json.hpp"
#include "engine/json_line.hpp"
#include "jss/admin/partitions.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "jss/payload/marker_body.hpp"
#include "model/index_hints.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"
#include "query/store_tables.hpp"
#include "store/get.hpp"
#include "store/row_stream.hpp"
#include "store/scan_settings.hpp"
#include "store/view_pool.hpp"

namespace varve::python {

namespace {

using Unlocked = py::call_guard<WithoutGil>;

class Store {
 public:
  Store(const std::string& path, const std::string& format, unsigned threads,
        std::uint64_t max_memory_bytes, const Words& words)
      : views_(source_of(locate(path, format), threads, max_memory_bytes, words)) {
    open();  // so that what is no store is told here
  }

  std::string format() const { return std::string(views_.source().format->name()); }
  const std::string& path() const { return views_.source().path; }
  void close() {
    closed_ = true;
    views_.clear();
  }
  RawText info() const { return {output::info_json(unwrap(open()->info())).text()}; }
  RawText verify(bool quick, unsigned threads) const {
    VerifyRequest request;
    request.quick = quick;
    request.threads = threads;
    FindingList findings;
    const auto began = std::chrono::steady_clock::now();
    const VerifyReport report = unwrap(open()->verify(request, findings));
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
    return {output::verify_json(report, findings, took.count()).text()};
  }
  RawText plan(const ScanArguments& arguments) const {
    return {unwrap(open()->plan(request(arguments))).text()};
  }
  std::vector<std::string> unused_options(const ScanArguments& arguments) const {
    ScanRequest wanted;
    wanted.face = arguments.face == "state" ? Face::state : Face::log;
    wanted.options.insert(arguments.words.begin(), arguments.words.end());
    // A refusal is raised when the scan is read.
    return store::unused_scan_options(source_format(), views_.source().open, wanted)
        .value_or(std::vector<std::string>());
  }
  bool can_partition() const {
    return std::ranges::count(source_format().filters(), "partition", &FilterSpec::name) != 0;
  }
  RawText partitions(const ScanArguments& arguments, std::uint64_t bytes) const {
    ScanRequest wanted = request(arguments);
    wanted.options[jss::k_partition_bytes_option] = std::to_string(bytes);
    return {unwrap(open()->plan(wanted)).text()};
  }
  std::vector<std::string> tables() const {
    std::vector<std::string> names;
    const store::ViewSource& source = views_.source();
    for (model::TypedTable& table :
         unwrap(model::typed_tables(*source.format, source.open.options))) {
      names.push_back(std::move(table.name));
    }
    return names;
  }
  std::string face_of_table(const std::string& name) const {
    auto options = views_.source().open.options;
    return unwrap(model::choose_table(*views_.source().format, name, options)) == Face::log
               ? "log"
               : "state";
  }
  std::vector<std::string> columns(const ScanArguments& arguments) const {
    const auto view = open();
    std::vector<std::string> names;
    for (const Field& field : view->schema(request(arguments).face).fields) {
      names.push_back(field.name);
    }
    return names;
  }
  // For each column whose conditions can narrow a scan: "seq", "time", "uri", "thread", "reference"
  // or a filter.
  std::map<std::string, std::string> pushdown(const ScanArguments& arguments) const {
    const Face face = request(arguments).face;
    const auto view = open();
    const auto shape = query::face_shape(*views_.source().format, face, view->schema(face));
    const auto* const table = dynamic_cast<const model::ReferringTable*>(view.get());
    const bool applies_references = table != nullptr && table->is_builtin();
    std::map<std::string, std::string> columns;
    for (const query::TableColumn& column : shape.columns) {
      if (column.pushdown == query::Pushdown::filter && !column.is_argument) {
        columns[column.name] = column.filter->name;
      } else if (column.pushdown == query::Pushdown::seq) {
        columns[column.name] = "seq";
      } else if (column.pushdown == query::Pushdown::time) {
        columns[column.name] = "time";
      } else if (column.pushdown == query::Pushdown::uri) {
        columns[column.name] = "uri";
      } else if (column.pushdown == query::Pushdown::thread) {
        columns[column.name] = "thread";
      } else if (column.pushdown == query::Pushdown::reference && applies_references) {
        columns[column.name] = "reference";
      }
    }
    return columns;
  }
  // The document, and the raw bytes if there are any.
  auto get(const std::string& key, const std::string& payload, bool allow_gap,
           SharedFindings& findings) const {
    const auto& options = views_.source().open.options;
    GetResult result = unwrap(
        store::get_completely(*open(), path(), key, render_of(payload, options),
                              allow_gap || options.contains(model::k_allow_gap_option), findings));
    return std::pair(RawText{result.document.text()},
                     result.raw ? std::optional(RawText{*std::move(result.raw)}) : std::nullopt);
  }
  py::tuple sql(const std::string& statement, const py::dict& parameters,
                const ScanArguments& arguments,
                const std::optional<std::string>& duckdb_installation,
                const std::vector<std::string>& readable_paths,
                std::optional<std::uint64_t> duckdb_memory_bytes, SharedFindings& findings) const {
    refuse_if_closed();
    query::StoreSource source;
    static_cast<store::ViewSource&>(source) = views_.source();
    source.request = request(arguments);
    source.request.strict = arguments.strict;
    source.open.options = source.request.options;
    source.readable_paths = readable_paths;
    source.duckdb_memory_bytes = duckdb_memory_bytes;
    return run_statement(std::move(source), statement, parameters, duckdb_installation, findings);
  }

  const Format& source_format() const { return *views_.source().format; }
  std::shared_ptr<StoreView> open() const {
    refuse_if_closed();
    return unwrap(views_.take());
  }
  ScanRequest request(const ScanArguments& arguments) const {
    return request_of(*views_.source().format, views_.source().open, arguments);
  }

 private:
  void refuse_if_closed() const {
    if (closed_) {
      refuse("closed", "the store is closed");
    }
  }
  static store::ViewSource source_of(const store::Located& at, unsigned threads,
                                     std::uint64_t max_memory_bytes, const Words& words) {
    auto options = options_of(*at.format, words);
    model::use_stored_tables(*at.format, at.path, options);
    return {.format = at.format,
            .files = &io::posix_file_system(),
            .path = at.path,
            .open = {threads, max_memory_bytes, std::move(options)},
            .live = true};
  }

  mutable store::ViewPool views_;
  std::atomic<bool> closed_ = false;
};

// Passes the findings of one scan to varve._damage.report, until that has reported damage. Call it
// without the interpreter's lock, from any thread; it takes the lock only if there are findings.
class DamageReporter {
 public:
  DamageReporter(std::shared_ptr<SharedFindings> findings, std::string path, bool strict)
      : findings_(std::move(findings)), path_(std::move(path)), strict_(strict) {}

  // Throws py::error_already_set if the scan is strict or warnings are errors.
  void poll() {
    const std::string unseen = reported_ ? "" : findings_->take_unseen();
    if (!unseen.empty() && Py_IsInitialized() != 0) {
      const WithGil locked;
      const py::object parsed = py::module_::import("json").attr("loads")(py::bytes(unseen));
      const py::object report = py::module_::import("varve._damage").attr("report");
      reported_ = report(py::bytes(path_), parsed, strict_).cast<bool>();
    }
  }

  // The same for a consumer that is not Python: the exception becomes an error.
  Result<void> operator()() {
    try {
      poll();
      return {};
    } catch (const py::error_already_set& raised) {
      const WithGil locked;
      return fail(ErrorCode::damaged, "damage", py::str(raised.value()).cast<std::string>());
    }
  }

 private:
  std::shared_ptr<SharedFindings> findings_;
  std::string path_;
  bool strict_;
  bool reported_ = false;
};

// The name of a struct ("at") stands for its members ("at.segment", ...).
void expand_structs(const Schema& schema, std::vector<std::string>& columns) {
  std::vector<std::string> expanded;
  for (const std::string& name : columns) {
    const std::size_t before = expanded.size();
    for (const Field& field : schema.fields) {
      if (field.name == name || field.name.starts_with(name + ".")) {
        expanded.push_back(field.name);
      }
    }
    if (expanded.size() == before) {
      std::string known;
      for (const Field& field : schema.fields) {
        known += (known.empty() ? "" : ", ") + field.name;
      }
      refuse("column", base::format("unknown column '{}' (available: {})", name, known));
    }
  }
  columns = std::move(expanded);
}

// Appends the columns below `node` as a JSON object.
void append_object(const Batch& batch, const output::ArrowNode& node, std::size_t row,
                   const RenderOptions& render, std::string& out) {
  model::JsonLine line(out, render);
  for (const output::ArrowNode& child : node.children) {
    if (child.field < 0) {
      append_object(batch, child, row, render, line.key(child.name));
      continue;
    }
    const auto index = static_cast<std::size_t>(child.field);
    const Field& field = batch.schema->fields[index];
    const Column& column = batch.columns[index];
    if (!column.is_null(row) && field.type == ColumnType::bytes) {
      base::append_json_bytes(line.key(child.name), base::as_bytes(column.bytes(row)));
    } else if (!column.is_null(row) && output::is_json_column(field) &&
               !column.bytes(row).empty()) {
      line.key(child.name) += column.bytes(row);
    } else {
      line.column(batch, index, row);
    }
  }
  out += '}';
}

// The rows of a scan as JSON Lines, some thousands at a time.
class LineScan {
 public:
  LineScan(const Store& store, const ScanArguments& arguments,
           std::shared_ptr<SharedFindings> findings)
      : view_(store.open()),
        findings_(std::move(findings)),
        reporter_(findings_, store.path(), arguments.strict) {
    ScanRequest request = store.request(arguments);
    face_ = request.face;
    render_ = render_of(arguments.payload, request.options);
    if (!request.columns.empty()) {
      expand_structs(view_->schema(face_), request.columns);
      columns_ = unwrap(output::arrow_layout(view_->schema(face_), request.columns));
    }
    if (!arguments.selects_nothing()) {
      scan_ = std::make_unique<store::RowStream>(
          [view = view_, path = store.path(), request = std::move(request)](BatchSink& sink,
                                                                            FindingSink& met) {
            return store::scan_completely(*view, path, request, sink, met);
          });
    }
  }
  // Empty at the end.
  RawText next() {
    const std::scoped_lock lock(mutex_);
    std::string lines;
    while (scan_ && lines.empty()) {
      auto batch = scan_->next(*findings_);
      if (!batch || !*batch) {
        scan_.reset();
      }
      if (!batch) {
        throw Failure{std::move(batch).error()};
      }
      reporter_.poll();
      if (const std::optional<Batch>& rows = *batch) {
        append_lines(*rows, lines);
      }
    }
    return {std::move(lines)};
  }
  void close() {
    const std::scoped_lock lock(mutex_);
    scan_.reset();
  }

 private:
  void append_lines(const Batch& batch, std::string& lines) const {
    if (!columns_) {
      view_->render(face_, batch, render_, lines);
      return;
    }
    for (std::size_t row = 0; row < batch.rows; ++row) {
      append_object(batch, *columns_, row, render_, lines);
      lines += '\n';
    }
  }

  std::shared_ptr<StoreView> view_;
  std::shared_ptr<SharedFindings> findings_;
  DamageReporter reporter_;
  Face face_ = Face::log;
  RenderOptions render_;
  std::optional<output::ArrowNode> columns_;  // if the scan names any
  std::unique_ptr<store::RowStream> scan_;
  std::mutex mutex_;
};

void release_capsule(PyObject* capsule) {
  auto* stream =
      static_cast<ArrowArrayStream*>(PyCapsule_GetPointer(capsule, "arrow_array_stream"));
  if (stream == nullptr) {
    PyErr_Clear();
    return;
  }
  // A consumer that took the stream has set release to null.
  const WithoutGil unlocked;
  if (stream->release != nullptr) {
    stream->release(stream);
  }
  delete stream;
}

py::object as_capsule(std::unique_ptr<ArrowArrayStream> stream) {
  PyObject* capsule = PyCapsule_New(stream.get(), "arrow_array_stream", release_capsule);
  if (capsule == nullptr) {
    stream->release(stream.get());
    throw py::error_already_set();
  }
  static_cast<void>(stream.release());  // the capsule has it now
  return py::reinterpret_steal<py::object>(capsule);
}

py::object arrow_stream(const Store& store, const ScanArguments& arguments,
                        const std::shared_ptr<SharedFindings>& findings) {
  auto stream = std::make_unique<ArrowArrayStream>();
  const auto poll_for_consumer = [poll = std::make_shared<ConsumerPoll>()] { return (*poll)(); };
  {
    const WithoutGil unlocked;
    auto view = store.open();
    ScanRequest request = store.request(arguments);
    expand_structs(view->schema(request.face), request.columns);
    unwrap(output::make_arrow_stream(
        std::move(view), std::move(request), findings,
        {arguments.dictionaries ? output::ArrowText::dictionaries : output::ArrowText::plain,
         arguments.selects_nothing(), DamageReporter(findings, store.path(), arguments.strict),
         poll_for_consumer, store.path(), k_option_names},
        stream.get()));
  }
  return as_capsule(std::move(stream));
}

py::object result_stream(const std::vector<std::string>& names, const py::list& rows,
                         const ResultTypes& types) {
  auto stream = std::make_unique<ArrowArrayStream>();
  export_result(names, rows, types, stream.get());
  return as_capsule(std::move(stream));
}

RawText export_scan(const Store& store, const ScanArguments& arguments,
                    const exports::ExportOptions& options, SharedFindings& findings) {
  const auto view = store.open();
  ScanRequest request = store.request(arguments);
  request.strict = arguments.strict;
  expand_structs(view->schema(request.face), request.columns);
  return {export_rows({store.source_format(), *view, store.path()}, std::move(request), options,
                      findings)};
}

// Ends a scan without the interpreter's lock: its thread is waited for.
struct EndUnlocked {
  void operator()(LineScan* scan) const {
    const WithoutGil unlocked;
    delete scan;
  }
};

void define_reading(py::module_& module) {
  module.def("is_account_deletion", [](const std::string& payload) {
    return jss::is_account_deletion(base::as_bytes(payload));
  });
  // None if the account row does not say whether the account is active.
  module.def("hides_account", [](const std::string& payload) {
    const auto body = jss::MarkerBody::read(base::as_bytes(payload));
    return body.active.has_value() ? std::optional(body.is_hidden()) : std::nullopt;
  });
  py::class_<ScanArguments>(module, "ScanArguments")
      .def(py::init<>())
      .def_readwrite("dictionaries", &ScanArguments::dictionaries)
      .def_readwrite("face", &ScanArguments::face)
      .def_readwrite("seq_first", &ScanArguments::seq_first)
      .def_readwrite("seq_last", &ScanArguments::seq_last)
      .def_readwrite("since_us", &ScanArguments::since_us)
      .def_readwrite("until_us", &ScanArguments::until_us)
      .def_readwrite("limit", &ScanArguments::limit)
      .def_readwrite("reverse", &ScanArguments::reverse)
      .def_readwrite("strict", &ScanArguments::strict)
      .def_readwrite("partial", &ScanArguments::partial)
      .def_readwrite("threads", &ScanArguments::threads)
      .def_readwrite("payload", &ScanArguments::payload)
      .def_readwrite("columns", &ScanArguments::columns)
      .def_readwrite("schema_only", &ScanArguments::schema_only)
      .def_readwrite("empty_filters", &ScanArguments::empty_filters)
      .def_readwrite("uris", &ScanArguments::uris)
      .def_readwrite("thread_roots", &ScanArguments::thread_roots)
      .def_readwrite("references", &ScanArguments::references)
      .def_readwrite("words", &ScanArguments::words);
  py::class_<SharedFindings, std::shared_ptr<SharedFindings>>(module, "Findings")
      .def(py::init<>())
      .def("json", [](const SharedFindings& findings) { return py::bytes(findings.json()); });
  define_export_options(module);
  py::class_<Store>(module, "Store")
      .def(
          py::init<const std::string&, const std::string&, unsigned, std::uint64_t, const Words&>(),
          Unlocked())
      .def("format", &Store::format)
      .def("close", &Store::close, Unlocked())
      .def("info", &Store::info, Unlocked())
      .def("verify", &Store::verify, Unlocked())
      .def("plan", &Store::plan, Unlocked())
      .def("partitions", &Store::partitions, Unlocked())
      .def("unused_options", &Store::unused_options)
      .def("can_partition", &Store::can_partition)
      .def("tables", &Store::tables, Unlocked())
      .def("face_of_table", &Store::face_of_table, Unlocked())
      .def("columns", &Store::columns, Unlocked())
      .def("pushdown", &Store::pushdown, Unlocked())
      .def("path", [](const Store& store) { return py::bytes(store.path()); })
      .def("get", &Store::get, Unlocked())
      .def("sql", &Store::sql)
      .def_static("result_stream", result_stream)
      .def("export", &export_scan, Unlocked())
      .def("arrow", &arrow_stream);
  py::class_<LineScan, std::unique_ptr<LineScan, EndUnlocked>>(module, "LineScan")
      .def(py::init([](const Store& store, const ScanArguments& arguments,
                       const std::shared_ptr<SharedFindings>& findings) {
        const WithoutGil unlocked;
        return std::unique_ptr<LineScan, EndUnlocked>(new LineScan(store, arguments, findings));
      }))
      .def("next", &LineScan::next, Unlocked())
      .def("close", &LineScan::close, Unlocked());
}

const ModulePart k_reading_part(define_reading);

}  // namespace

}  // namespace varve::python
