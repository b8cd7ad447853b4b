// SPDX-License-Identifier: MIT OR Apache-2.0
// A log that is followed on a thread of its own, a few batches ahead of the caller.
#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

#include "bindings/python/requests.hpp"
#include "model/table_names.hpp"
#include "store/change_feed.hpp"
#include "store/row_stream.hpp"

namespace varve::python {

namespace {

// Passes the records between two cursors on as one row: their lines, and the cursor after them.
class FollowedLines final : public store::FollowOutput {
 public:
  FollowedLines(BatchSink& sink, FindingSink& findings, const std::optional<model::Cursor>& start)
      : sink_(sink), findings_(findings), last_(start) {}

  Result<bool> write(std::string_view line) override {
    lines_ += line;
    return true;
  }
  Result<bool> reached(const model::Cursor& cursor) override {
    if (std::exchange(last_, cursor) == cursor && lines_.empty()) {
      return true;
    }
    // Never destroyed, because this thread may still run while the process exits.
    static const auto* const k_schema = new Schema{{{.name = "lines"}, {.name = "cursor"}}};
    BatchBuilder builder(*k_schema);
    builder.add_bytes(0, lines_);
    builder.add_bytes(1, cursor.text());
    builder.end_row();
    lines_.clear();
    return sink_.consume(builder.finish());
  }
  bool flush() override { return true; }
  void interrupted(const model::Continuity& how) override {
    Finding finding;
    finding.severity = Severity::warning;
    finding.code =
        how.kind == model::Continuity::Kind::restarted ? "restarted" : model::k_gap_reason;
    finding.message = how.text();
    findings_.add(std::move(finding));
  }
  bool wait(std::chrono::milliseconds time) override {
    for (; time.count() > 0; time -= base::k_interrupt_interval) {
      base::interruption_point();
      std::this_thread::sleep_for(std::min(time, base::k_interrupt_interval));
    }
    return true;
  }

 private:
  BatchSink& sink_;
  FindingSink& findings_;
  std::optional<model::Cursor> last_;
  std::string lines_;
};

// For one thread at a time.
class Following {
 public:
  Following(const std::string& path, const std::string& format, std::uint64_t max_memory_bytes,
            const Words& words, const ScanArguments& arguments,
            const std::optional<std::string>& cursor, bool from_end,
            std::optional<std::int64_t> from_time_us, std::optional<std::int64_t> idle_exit_us,
            bool allow_gap, const std::vector<std::string>& tables, bool with_accounts) {
    const store::Located at = locate(path, format);
    store::FollowRequest request;
    request.path = at.path;
    request.open = {arguments.threads, max_memory_bytes, options_of(*at.format, words)};
    model::use_stored_tables(*at.format, at.path, request.open.options);
    request.scan = request_of(*at.format, request.open, arguments);
    request.render = render_of(arguments.payload, request.scan.options);
    request.allow_gap = allow_gap;
    request.from_end = from_end;
    request.from_time_us = from_time_us;
    if (idle_exit_us) {
      request.idle_exit = std::chrono::microseconds(*idle_exit_us);
    }
    if (cursor) {
      request.cursor = model::Cursor::parse(*cursor);
      if (!request.cursor) {
        refuse("cursor", "not a cursor; pass the `cursor` of a batch, or None");
      }
    }
    if (!tables.empty()) {
      const store::TableChoice choice{tables, std::exchange(request.scan.columns, {})};
      unwrap(store::print_changes(*at.format, io::posix_file_system(), choice, with_accounts,
                                  request));
    }
    stream_ = std::make_unique<store::RowStream>(
        [at, request](BatchSink& sink, FindingSink& findings) -> Result<ScanSummary> {
          FollowedLines lines(sink, findings, request.cursor);
          VARVE_TRY(store::follow(*at.format, io::posix_file_system(), request, lines, findings));
          return ScanSummary();
        });
  }

  // The lines and the cursor of the next batch; None at the end.
  std::optional<std::pair<RawText, std::string>> next(SharedFindings& findings) {
    const std::optional<Batch> batch = stream_ ? unwrap(stream_->next(findings)) : std::nullopt;
    if (!batch) {
      return std::nullopt;
    }
    return std::pair(RawText{std::string(batch->columns[0].bytes(0))},
                     std::string(batch->columns[1].bytes(0)));
  }
  void close() { stream_.reset(); }

 private:
  std::unique_ptr<store::RowStream> stream_;
};

void define_following(py::module_& module) {
  py::class_<Following>(module, "Following")
      .def(py::init<const std::string&, const std::string&, std::uint64_t, const Words&,
                    const ScanArguments&, const std::optional<std::string>&, bool,
                    std::optional<std::int64_t>, std::optional<std::int64_t>, bool,
                    const std::vector<std::string>&, bool>())
      .def("next", &Following::next, py::call_guard<WithoutGil>())
      .def("close", &Following::close, py::call_guard<WithoutGil>());
}

const ModulePart k_following_part(define_following);

}  // namespace

}  // namespace varve::python
