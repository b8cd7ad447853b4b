// SPDX-License-Identifier: MIT OR Apache-2.0
// What the Python module's classes share: errors as Python exceptions, and requests from the plain
// values that varve/__init__.py hands over.
#pragma once

#include <pybind11/pybind11.h>
#include <pybind11/stl.h>

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bindings/python/interpreter.hpp"
#include "store/complete_scan.hpp"
#include "store/open.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::python {

namespace py = pybind11;

inline constexpr store::OptionNames k_option_names{"partial=True", "allow_gap=True"};

// Carries an Error to the translator that makes varve.Error of it. The interpreter's lock may be
// away where it is thrown.
struct Failure {
  Error error;
};

template <class T>
T unwrap(Result<T> result) {
  if (!result) {
    throw Failure{std::move(result).error()};
  }
  if constexpr (!std::is_void_v<T>) {
    return *std::move(result);
  }
}

inline void refuse(std::string reason, std::string message) {
  throw Failure{fail(ErrorCode::invalid_argument, std::move(reason), std::move(message)).error()};
}

// Names and values of a format's options and filters, as the program's --NAME VALUE.
using Words = std::vector<std::pair<std::string, std::string>>;

store::Located locate(const std::string& path, const std::string& format);

// The words that are options; refuses one that is not.
std::map<std::string, std::string> options_of(const Format& format, const Words& words);

struct ScanArguments {
  std::string face = "log";
  std::optional<std::uint64_t> seq_first, seq_last;
  std::optional<std::int64_t> since_us, until_us;
  std::optional<std::uint64_t> limit;
  bool reverse = false, partial = false;
  bool strict = false;        // damage raises an exception even if the scan is partial
  bool dictionaries = false;  // in Arrow, for repeated text
  bool schema_only = false;   // no rows are wanted
  unsigned threads = 0;
  std::string payload = "json";
  std::vector<std::string> columns;
  Words words;
  std::vector<std::string> uris, thread_roots;                  // the hints of model/uri_option.hpp
  std::vector<std::pair<std::string, std::string>> references;  // columns and their wanted values
  std::vector<std::string> empty_filters;  // names of filters that were given no value

  bool selects_nothing() const { return schema_only || !empty_filters.empty(); }
};

ScanRequest request_of(const Format& format, const OpenOptions& options,
                       const ScanArguments& arguments);
RenderOptions render_of(const std::string& payload,
                        const std::map<std::string, std::string>& options);

// Findings of a scan on another thread.
class SharedFindings final : public FindingSink {
 public:
  void add(Finding finding) override {
    const std::scoped_lock lock(mutex_);
    if (finding.severity != Severity::note) {
      unseen_.add(finding);
    }
    list_.add(std::move(finding));
  }
  std::string json() const;
  // The errors and warnings since the last call, as JSON; empty if there are none.
  std::string take_unseen();

 private:
  mutable std::mutex mutex_;
  FindingList list_;
  FindingList unseen_;
};

// Text that Python receives as bytes. Unlike py::bytes, it can be made without the GIL.
struct RawText {
  std::string bytes;
};

// Access to the object of a handle, for as long as this holds the handle's lock.
template <class T, class Lock>
struct Held {
  Lock lock;
  T& object;

  T* operator->() const { return &object; }
};

// Returns a function that adds a method to the class of a handle. The method runs without the GIL.
template <class Class>
auto handle_methods(Class methods) {
  return [methods](const char* name, auto call) mutable {
    methods.def(name, call, py::call_guard<InHandle>());
  };
}

// A base for pybind11's caster of a type that Python receives as what `convert` makes of it.
template <auto convert>
struct CastThrough {
  static constexpr auto name = py::detail::const_name("object");

  static py::handle cast(const auto& value, py::return_value_policy, py::handle) {
    return py::cast(convert(value)).release();
  }
};

// A product's part of the module. It adds itself while the module is loaded, so that a wheel has
// the parts that it links.
struct ModulePart {
  explicit ModulePart(void (*define)(py::module_& module));
};

}  // namespace varve::python

// These run once a call has the GIL again.
namespace pybind11::detail {

template <>
struct type_caster<varve::python::RawText> {
  static constexpr auto name = const_name("bytes");

  static handle cast(const varve::python::RawText& text, return_value_policy, handle) {
    return bytes(text.bytes).release();
  }
};

// A call may return a Result: Python receives its value, or its error as an exception.
template <class T>
struct type_caster<varve::Result<T>> {
  static constexpr auto name = const_name("object");

  static handle cast(varve::Result<T> result, return_value_policy, handle) {
    if constexpr (std::is_void_v<T>) {
      varve::python::unwrap(std::move(result));
      return none().release();
    } else {
      return pybind11::cast(varve::python::unwrap(std::move(result))).release();
    }
  }
};

}  // namespace pybind11::detail
