// SPDX-License-Identifier: MIT OR Apache-2.0
// Making stores, appending to them, keeping them up.
#include <algorithm>
#include <iterator>
#include <memory>

#include "bindings/python/requests.hpp"
#include "encoders/report_json.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "io/writer_guard.hpp"
#include "store/backup/restore.hpp"
#include "store/damage_advice.hpp"
#include "store/output_place.hpp"
#include "store/repair/repair.hpp"
#include "store/repair/salvage.hpp"

namespace varve::python {

namespace {

using Handled = py::call_guard<InHandle>;

WriteRequest write_request_of(const Format& format, unsigned threads, bool dry_run,
                              const Words& words) {
  WriteRequest request;
  request.threads = threads;
  request.dry_run = dry_run;
  request.options = options_of(format, words);
  return request;
}

// One writer a store; its calls take turns.
class Writer {
 public:
  Writer(const std::string& path, const std::string& format, unsigned threads, const Words& words)
      : guard_(path) {
    const store::Located at = locate(path, format);
    appender_ = unwrap(at.format->open_appender(
        io::posix_file_system(), at.path, write_request_of(*at.format, threads, false, words)));
  }
  // Returns a warning about the record, or null.
  const char* append(const std::string& line) {
    const auto lock = unwrap(guard_.lock(mutex_));
    constexpr std::string_view k_byte_order_mark = "\xEF\xBB\xBF";
    const std::size_t start = line.starts_with(k_byte_order_mark) ? k_byte_order_mark.size() : 0;
    unwrap(appender().append_line(std::string_view(line).substr(start)));
    return appender_->last_warning();
  }
  std::uint64_t flush() {
    const auto lock = unwrap(guard_.lock(mutex_));
    return unwrap(appender().flush());
  }
  std::uint64_t sync() {
    const auto lock = unwrap(guard_.lock(mutex_));
    return unwrap(appender().sync());
  }
  void close() {
    if (guard_.inherited()) {
      return;
    }
    const std::scoped_lock lock(mutex_);
    if (const auto owned = std::move(appender_)) {
      unwrap(owned->end_of_input());
      unwrap(owned->sync());
      unwrap(owned->close());
    }
  }
  void abandon() {
    if (guard_.inherited()) {
      return;
    }
    const std::scoped_lock lock(mutex_);
    appender_.reset();
  }

 private:
  Appender& appender() {
    if (!appender_) {
      refuse("closed", "the writer is closed");
    }
    return *appender_;
  }

  io::WriterGuard guard_;  // keeps a forked child away from mutex_
  std::unique_ptr<Appender> appender_;
  std::mutex mutex_;
};

RawText keep_up(const std::string& verb, const std::string& path, const std::string& format,
                const std::string& target, unsigned threads, bool dry_run, Words words) {
  io::FileSystem& files = io::posix_file_system();
  store::Located at;
  if (verb == "init") {
    at = {find_format(format), path, Confidence::none};
    if (at.format == nullptr) {
      refuse("format", "unknown format '" + format + "'");
    }
    unwrap(store::keep_out_of_stores(formats(), files, path));
  } else {
    at = locate(path, format);
  }
  Words shared;  // the options of every format
  if (verb == "backup") {
    unwrap(store::keep_output_outside(formats(), files, at.path, target));
    const auto is_since = [](const auto& word) { return word.first == model::k_since_option; };
    std::ranges::copy_if(words, std::back_inserter(shared), is_since);
    std::erase_if(words, is_since);
  }
  WriteRequest request = write_request_of(*at.format, threads, dry_run, words);
  request.options.insert(shared.begin(), shared.end());
  const WriteReport report =
      unwrap(verb == "init"      ? at.format->init(files, at.path, request)
             : verb == "seal"    ? at.format->seal(files, at.path, request)
             : verb == "recover" ? at.format->recover(files, at.path, request)
             : verb == "compact" ? at.format->compact(files, at.path, request)
                                 : at.format->backup(files, at.path, target, request));
  return {output::write_json(verb, at.path, at.format->name(), report).text()};
}

// Returns the report and a warning, which may be empty.
std::pair<RawText, RawText> salvage(const std::string& path, const std::string& format,
                                    const std::string& target, unsigned threads,
                                    const std::optional<std::string>& max_loss, bool replace,
                                    const Words& source_options, const Words& words) {
  io::FileSystem& files = io::posix_file_system();
  SalvageRequest request;
  request.target = target;
  request.threads = threads;
  if (max_loss) {
    request.max_loss = unwrap(store::parse_max_loss(*max_loss));
  }
  if (replace) {
    unwrap(store::finish_killed_swap(files, path));
  }
  const store::Located at = locate(path, format);
  request.options = options_of(*at.format, words);
  request.options.insert(source_options.begin(), source_options.end());
  if (!target.empty()) {
    unwrap(store::keep_output_outside(formats(), files, at.path, target));
  }
  FindingList findings;
  auto salvaged = unwrap(store::salvage(*at.format, files, at.path, request, replace, findings));
  return {{to_json(salvaged.report).text()}, {std::move(salvaged.warning)}};
}

// `consent` has the members of RepairConsent, in their order.
RawText repair(const std::string& path, const std::string& backups, const std::string& restore,
               const std::string& format, unsigned threads, std::uint64_t max_memory_bytes,
               bool dry_run, const std::tuple<bool, bool, bool>& consent, const Words& words) {
  RepairRequest request;
  request.backups = backups;
  request.restore = restore;
  request.dry_run = dry_run;
  request.consent = {std::get<0>(consent), std::get<1>(consent), std::get<2>(consent)};
  request.threads = threads;
  request.max_memory_bytes = max_memory_bytes;
  request.options.insert(words.begin(), words.end());
  return {to_json(unwrap(store::repair(formats(), path, request, format))).text()};
}

RawText restore(const std::string& backup, const std::string& target, bool dry_run) {
  store::RestoreRequest request{backup, target};
  request.write.dry_run = dry_run;
  const auto restored = unwrap(store::restore(formats(), io::posix_file_system(), request));
  return {output::write_json("restore", backup, restored.format->name(), restored.report).text()};
}

void define_writing(py::module_& module) {
  py::class_<Writer>(module, "Writer")
      .def(py::init<const std::string&, const std::string&, unsigned, const Words&>(), Handled())
      .def("append", &Writer::append, Handled())
      .def("flush", &Writer::flush, Handled())
      .def("sync", &Writer::sync, Handled())
      .def("close", &Writer::close, Handled())
      .def("abandon", &Writer::abandon, Handled());
  const py::call_guard<WithoutGil> without_gil;
  module.def("salvage", &salvage, without_gil);
  module.def("repair", &repair, without_gil);
  module.def("damage_advice", [](const std::string& path) {
    return RawText{store::damage_advice(io::posix_file_system(), path)};
  });
  module.def("restore", &restore, without_gil);
  module.def("keep_up", &keep_up, without_gil);
}

const ModulePart k_writing_part(define_writing);

}  // namespace

}  // namespace varve::python
