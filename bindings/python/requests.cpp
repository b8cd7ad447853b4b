// SPDX-License-Identifier: MIT OR Apache-2.0
#include "bindings/python/requests.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "base/time_text.hpp"
#include "base/words.hpp"
#include "encoders/report_json.hpp"
#include "model/index_hints.hpp"
#include "model/missing_product.hpp"
#include "model/uri_option.hpp"
#include "store/damage_advice.hpp"
#include "store/scan_settings.hpp"

namespace varve::python {

namespace {

bool names(auto&& specs, const std::string& name) {
  return std::ranges::any_of(specs, [&](const auto& spec) { return spec.name == name; });
}

// Refuses `name`, which is not among `specs`, and lists those as keywords.
void refuse_keyword(const Format& format, const char* kind, const std::string& name,
                    const auto&... specs) {
  std::string known;
  const auto add = [&](const auto& spec) {
    known.append(known.empty() ? "" : ", ").append(spec.name);
  };
  (std::ranges::for_each(specs, add), ...);
  std::ranges::replace(known, '-', '_');
  refuse(name, base::format("{} has no {} '{}' (available: {})", format.name(), kind, name, known));
}

// varve.Error(text) with what the error knows as attributes.
void raise(const py::object& type, const Error& error) {
  py::object raised =
      type(store::text_with_advice(store::with_option_names(error, k_option_names)));
  raised.attr("code") = std::string(to_text(error.code));
  raised.attr("exit_code") = exit_code(error);
  raised.attr("path") = py::reinterpret_steal<py::object>(PyUnicode_DecodeFSDefaultAndSize(
      error.path.data(), static_cast<Py_ssize_t>(error.path.size())));
  raised.attr("offset") = error.offset;
  raised.attr("length") = error.length;
  raised.attr("unit") = error.unit;
  raised.attr("reason") = error.reason;
  raised.attr("expected") = to_text(error.expected);
  raised.attr("actual") = to_text(error.actual);
  raised.attr("errno") = error.system_errno;
  PyErr_SetObject(type.ptr(), raised.ptr());
}

// Python calls this for a name that the module lacks.
void refuse_missing_name(const std::string& name) {
  constexpr std::pair<const char*, const char*> k_names_of[] = {
      {"log", "LogReader NumberedLog Consumer"},
      {"queue", "JobStore ask_job_owner check_job"},
      {"feed", "Store ScanArguments Findings LineScan Following ExportOptions"}};
  for (const auto& [product, defined] : k_names_of) {
    if (base::lists_word(defined, name)) {
      throw Failure{model::missing_product("this call", product).error()};
    }
  }
  throw py::attribute_error("module 'varve._varve' has no attribute '" + name + "'");
}

std::vector<void (*)(py::module_&)>& module_parts() {
  static std::vector<void (*)(py::module_&)> parts;
  return parts;
}

}  // namespace

ModulePart::ModulePart(void (*define)(py::module_& module)) { module_parts().push_back(define); }

store::Located locate(const std::string& path, const std::string& format) {
  store::Located located = unwrap(store::locate(formats(), io::posix_file_system(), path, format));
  unwrap(model::require_built(*located.format, path));
  return located;
}

std::map<std::string, std::string> options_of(const Format& format, const Words& words) {
  unwrap(model::require_built(format, ""));
  std::map<std::string, std::string> options;
  for (const auto& [name, value] : words) {
    if (!names(format.options(), name)) {
      refuse_keyword(format, "option", name, format.options());
    }
    options[name] = value;
  }
  return options;
}

ScanRequest request_of(const Format& format, const OpenOptions& options,
                       const ScanArguments& arguments) {
  ScanRequest request;
  request.face = arguments.face == "state" ? Face::state : Face::log;
  if ((arguments.seq_first || arguments.seq_last) && !format.has_seq()) {
    refuse("seq", std::string(format.name()) + " records have no sequence numbers");
  }
  if ((arguments.since_us || arguments.until_us) && !format.has_time()) {
    refuse("time", std::string(format.name()) + " records have no times");
  }
  request.predicate.seq_first = arguments.seq_first;
  request.predicate.seq_last = arguments.seq_last;
  request.predicate.since_us = arguments.since_us;
  request.predicate.until_us = arguments.until_us;
  request.limit = arguments.limit.value_or(request.limit);
  request.reverse = arguments.reverse;
  request.partial = arguments.partial;
  request.threads = arguments.threads;
  request.columns = arguments.columns;
  request.max_memory_bytes = options.max_memory_bytes;
  for (const std::string& name : arguments.empty_filters) {
    if (!names(format.filters(), name)) {
      refuse_keyword(format, "filter", name, format.filters());
    }
  }
  Words settings;
  for (const auto& [name, value] : arguments.words) {
    if (names(format.filters(), name)) {
      request.predicate.terms.push_back({name, value});
    } else if (names(format.options(), name)) {
      settings.emplace_back(name, value);
    } else {
      refuse_keyword(format, "filter or option", name, format.filters(), format.options());
    }
  }
  // What the store was opened with counts for its scans, unless they say otherwise.
  request.options = options_of(format, settings);
  unwrap(store::settle_scan_options(format, options, request));
  for (const std::string& uri : arguments.uris) {
    model::want_uri(request, uri);
  }
  for (const std::string& root : arguments.thread_roots) {
    model::want_uri(request, root, model::k_threads_option);
  }
  for (const auto& [column, target] : arguments.references) {
    model::want_reference(request, column, target);
  }
  return request;
}

RenderOptions render_of(const std::string& payload,
                        const std::map<std::string, std::string>& options) {
  static const std::map<std::string, PayloadForm, std::less<>> forms = {
      {"json", PayloadForm::json}, {"base64", PayloadForm::base64},
      {"hex", PayloadForm::hex},   {"sha256", PayloadForm::sha256},
      {"none", PayloadForm::none}, {"text", PayloadForm::text}};
  RenderOptions render;
  const auto form = forms.find(payload);
  if (form == forms.end()) {
    refuse("payload", "payload must be one of json, base64, hex, sha256, none, text");
  }
  render.payload = form->second;
  if (const auto as = options.find("as"); as != options.end()) {
    render.as = as->second;
  }
  return render;
}

std::string SharedFindings::json() const {
  const std::scoped_lock lock(mutex_);
  return output::findings_json(list_).text();
}

std::string SharedFindings::take_unseen() {
  const std::scoped_lock lock(mutex_);
  return unseen_.total() == 0 ? ""
                              : output::findings_json(std::exchange(unseen_, FindingList())).text();
}

}  // namespace varve::python

PYBIND11_MODULE(_varve, module) {
  namespace py = pybind11;
  using namespace varve::python;
  static PyObject* const type = PyErr_NewException("varve.Error", PyExc_Exception, nullptr);
  module.add_object("Error", py::reinterpret_borrow<py::object>(type));
  py::register_exception_translator([](std::exception_ptr thrown) {
    try {
      if (thrown) {
        std::rethrow_exception(thrown);
      }
    } catch (const Failure& failure) {
      raise(py::reinterpret_borrow<py::object>(type), failure.error);
    } catch (const varve::base::Interrupted&) {
      if (PyErr_Occurred() == nullptr) {  // else a signal handler has set its own
        PyErr_SetNone(PyExc_KeyboardInterrupt);
      }
    }
  });
  watch_interpreter();
  module.def("read_for_consumer", read_for_consumer);
  module.def("version", [] { return std::string(varve::version()); });
  module.def("formats", [] {
    std::vector<std::string> names;
    for (const varve::Format* format : varve::formats()) {
      if (varve::model::is_built(*format)) {
        names.emplace_back(format->name());
      }
    }
    return names;
  });
  // Whether each option of a format takes a value.
  module.def("format_options", [](const std::string& name) {
    std::map<std::string, bool> options;
    if (const varve::Format* const format = varve::find_format(name)) {
      for (const varve::OptionSpec& option : format->options()) {
        options.emplace(option.name, !option.value_name.empty());
      }
    }
    return options;
  });
  module.def("parse_time", [](const std::string& text) {
    const auto time = varve::base::parse_typed_time(text, varve::io::system_environment().now_us());
    if (!time) {
      throw py::value_error("'" + text + "': " + varve::base::time_refusal(text));
    }
    return py::make_tuple(time->microseconds, time->warning);
  });
  if (!varve::model::missing_products(varve::formats()).empty()) {
    module.def("__getattr__", refuse_missing_name);
  }
  for (const auto define : module_parts()) {
    define(module);
  }
}
