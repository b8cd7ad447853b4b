// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores and scans. Every call that reads lets go of the interpreter's lock. It has a view to
// itself, so that several may run at once, and each sees what was written before it.
#include <atomic>
#include <chrono>
#include <memory>

#include "base/time_text.hpp"
#include "output/report_json.hpp"
#include "requests.hpp"
#include "store/get.hpp"
#include "store/output_place.hpp"
#include "store/row_stream.hpp"
#include "store/view_pool.hpp"
#include "varve/arrow.hpp"

namespace varve::python {

namespace {

using Unlocked = py::call_guard<py::gil_scoped_release>;

class Store {
 public:
  Store(const std::string& path, const std::string& format, unsigned threads,
        std::uint64_t max_memory_bytes, const Words& words)
      : views_(source_of(locate(path, format), threads, max_memory_bytes, words)) {
    open();  // so that what is no store is told here
  }

  std::string format() const { return std::string(views_.source().format->name()); }
  void close() {
    closed_ = true;
    views_.clear();
  }
  std::string info() const { return output::info_json(unwrap(open()->info())).text(); }
  std::string verify(bool quick, unsigned threads) const {
    VerifyRequest request;
    request.quick = quick;
    request.threads = threads;
    FindingList findings;
    const auto began = std::chrono::steady_clock::now();
    const VerifyReport report = unwrap(open()->verify(request, findings));
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
    return output::verify_json(report, findings, took.count()).text();
  }
  std::string plan(const ScanArguments& arguments) const {
    return unwrap(open()->plan(request(arguments))).text();
  }
  GetResult get(const std::string& key, const std::string& payload, FindingSink& findings) const {
    return unwrap(
        store::get(*open(), key, render_of(payload, views_.source().open.options), findings));
  }

  std::shared_ptr<StoreView> open() const {
    if (closed_) {
      refuse("closed", "the store is closed");
    }
    return unwrap(views_.take());
  }
  ScanRequest request(const ScanArguments& arguments) const {
    return request_of(*views_.source().format, views_.source().open, arguments);
  }

 private:
  static store::ViewSource source_of(const store::Located& at, unsigned threads,
                                     std::uint64_t max_memory_bytes, const Words& words) {
    return {.format = at.format,
            .files = &io::posix_file_system(),
            .path = at.path,
            .open = {threads, max_memory_bytes, options_of(*at.format, words)},
            .live = true};
  }

  mutable store::ViewPool views_;
  std::atomic<bool> closed_ = false;
};

// The rows of a scan as JSON Lines, some thousands at a time.
class LineScan {
 public:
  LineScan(const Store& store, const ScanArguments& arguments)
      : view_(store.open()), findings_(std::make_shared<SharedFindings>()) {
    ScanRequest request = store.request(arguments);
    if (!request.columns.empty()) {
      refuse("columns", "rows as JSON have all their columns");
    }
    face_ = request.face;
    render_ = render_of(arguments.payload, request.options);
    scan_ = std::make_unique<store::RowStream>(view_, std::move(request));
  }
  // Empty at the end.
  std::string next() {
    const std::scoped_lock lock(mutex_);
    std::string lines;
    while (scan_ && lines.empty()) {
      auto batch = scan_->next(*findings_);
      if (batch && *batch) {
        view_->render(face_, **batch, render_, lines);
        continue;
      }
      scan_.reset();
      if (!batch) {
        throw Failure{std::move(batch).error()};
      }
    }
    return lines;
  }
  void close() {
    const std::scoped_lock lock(mutex_);
    scan_.reset();
  }
  std::string findings() const { return findings_->json(); }

 private:
  std::shared_ptr<StoreView> view_;
  std::shared_ptr<SharedFindings> findings_;
  Face face_ = Face::log;
  RenderOptions render_;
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
  const py::gil_scoped_release unlocked;
  if (stream->release != nullptr) {
    stream->release(stream);
  }
  delete stream;
}

py::object arrow_stream(const Store& store, const ScanArguments& arguments,
                        const std::shared_ptr<SharedFindings>& findings) {
  auto stream = std::make_unique<ArrowArrayStream>();
  {
    const py::gil_scoped_release unlocked;
    unwrap(export_arrow_stream(store.open(), store.request(arguments), findings, stream.get()));
  }
  PyObject* capsule = PyCapsule_New(stream.get(), "arrow_array_stream", release_capsule);
  if (capsule == nullptr) {
    stream->release(stream.get());
    throw py::error_already_set();
  }
  static_cast<void>(stream.release());  // the capsule has it now
  return py::reinterpret_steal<py::object>(capsule);
}

// Ends a scan without the interpreter's lock: its thread is waited for.
struct EndUnlocked {
  void operator()(LineScan* scan) const {
    const py::gil_scoped_release unlocked;
    delete scan;
  }
};

std::string salvage(const std::string& path, const std::string& format, const std::string& target,
                    unsigned threads, const Words& words) {
  const store::Located at = locate(path, format);
  SalvageRequest request;
  request.target = target;
  request.threads = threads;
  request.options = options_of(*at.format, words);
  if (!target.empty()) {
    unwrap(store::keep_output_outside(formats(), io::posix_file_system(), at.path, target));
  }
  FindingList findings;
  return to_json(unwrap(at.format->salvage(io::posix_file_system(), at.path, request, findings)))
      .text();
}

}  // namespace

void define_reading(py::module_& module) {
  module.def("parse_time", [](const std::string& text) {
    const auto time = base::parse_typed_time(text, io::system_environment().now_us());
    if (!time) {
      throw py::value_error("'" + text + "': " + std::string(base::k_time_forms));
    }
    return py::make_tuple(time->microseconds, time->warning);
  });
  py::class_<ScanArguments>(module, "ScanArguments")
      .def(py::init<>())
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
      .def_readwrite("words", &ScanArguments::words);
  py::class_<SharedFindings, std::shared_ptr<SharedFindings>>(module, "Findings")
      .def(py::init<>())
      .def("json", [](const SharedFindings& findings) { return py::bytes(findings.json()); });
  py::class_<Store>(module, "Store")
      .def(
          py::init<const std::string&, const std::string&, unsigned, std::uint64_t, const Words&>(),
          Unlocked())
      .def("format", &Store::format)
      .def("close", &Store::close, Unlocked())
      .def("info", [](const Store& store) { return unlocked([&] { return store.info(); }); })
      .def("verify",
           [](const Store& store, bool quick, unsigned threads) {
             return unlocked([&] { return store.verify(quick, threads); });
           })
      .def("plan",
           [](const Store& store, const ScanArguments& arguments) {
             return unlocked([&] { return store.plan(arguments); });
           })
      .def("get",
           [](const Store& store, const std::string& key, const std::string& payload,
              SharedFindings& findings) {
             const auto [document, raw] = [&] {
               const py::gil_scoped_release unlocked;
               GetResult result = store.get(key, payload, findings);
               return std::pair(result.document.text(), std::move(result.raw));
             }();
             py::object own = py::none();
             if (raw) {
               own = py::bytes(*raw);
             }
             return py::make_tuple(py::bytes(document), own);
           })
      .def("arrow", &arrow_stream);
  py::class_<LineScan, std::unique_ptr<LineScan, EndUnlocked>>(module, "LineScan")
      .def(py::init([](const Store& store, const ScanArguments& arguments) {
        const py::gil_scoped_release unlocked;
        return std::unique_ptr<LineScan, EndUnlocked>(new LineScan(store, arguments));
      }))
      .def("next", [](LineScan& scan) { return unlocked([&] { return scan.next(); }); })
      .def("close", &LineScan::close, Unlocked())
      .def("findings", [](const LineScan& scan) { return py::bytes(scan.findings()); });
  module.def("salvage", [](const std::string& path, const std::string& format,
                           const std::string& target, unsigned threads, const Words& words) {
    return unlocked([&] { return salvage(path, format, target, threads, words); });
  });
}

}  // namespace varve::python
