// SPDX-License-Identifier: MIT OR Apache-2.0
#include "terminal/progress.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "terminal/numbers.hpp"
#include "terminal/style.hpp"

namespace varve::terminal {

namespace {

// Work that is done sooner than this needs no progress line.
constexpr std::chrono::milliseconds k_first_after{700};
constexpr std::chrono::milliseconds k_line_interval{100};
constexpr std::chrono::milliseconds k_json_interval{500};

}  // namespace

ProgressMode progress_mode(std::string_view when, bool error_is_terminal) {
  if (when == "json") {
    return ProgressMode::json;
  }
  return when != "never" && error_is_terminal ? ProgressMode::line : ProgressMode::never;
}

Json progress_json(std::string_view verb, std::string_view path) {
  return Json::object().set("schema", "varve.progress/1").set("verb", verb).set("path", path);
}

Progress::Progress(OutputStream& err, ProgressMode mode, std::string verb, std::string path)
    : err_(err), mode_(mode), verb_(std::move(verb)), path_(std::move(path)) {}

double Progress::elapsed_s() const {
  return std::chrono::duration<double>(Clock::now() - start_).count();
}

bool Progress::due() {
  if (mode_ == ProgressMode::never) {
    return false;
  }
  const Clock::time_point now = Clock::now();
  const auto interval = mode_ == ProgressMode::json ? k_json_interval : k_line_interval;
  if (now - shown_ < interval || (mode_ == ProgressMode::line && now - start_ < k_first_after)) {
    return false;
  }
  shown_ = now;
  return true;
}

void Progress::show(std::string line) {
  const auto width = static_cast<std::size_t>(terminal_width(err_.descriptor()) - 1);
  // A long path gives way to the numbers.
  const std::size_t for_name = width - std::min(width, line.size() + 2);
  line =
      shortened(verb_ + ' ' + printable(path_), std::max(for_name, verb_.size() + 1)) + ": " + line;
  err_.print("\r" + shortened(line, width) + "\x1b[K");
  err_.flush();
  line_shown_ = true;
}

void Progress::update_rows(std::uint64_t rows, std::string_view unit) {
  if (SharedProgress* const shared = err_.shared()) {
    const std::scoped_lock lock(shared->mutex);
    shared->rows = rows;
    return;
  }
  if (!due()) {
    return;
  }
  const double seconds = elapsed_s();
  if (mode_ == ProgressMode::json) {
    err_.print(progress_json(verb_, path_).set("done_rows", rows).set("elapsed_s", seconds).text() +
               '\n');
    err_.flush();
    return;
  }
  show(base::format("{}, {}/s", counted(rows, unit),
                    grouped(static_cast<std::uint64_t>(static_cast<double>(rows) / seconds))));
}

void Progress::print_json(std::uint64_t done, std::uint64_t total,
                          std::optional<std::uint64_t> rows) {
  Json json = progress_json(verb_, path_).set("done_bytes", done).set("total_bytes", total);
  if (rows) {
    json.set("done_rows", *rows);
  }
  const std::uint64_t percent = done >= total ? 100 : done * 100 / total;
  err_.print(json.set("elapsed_s", elapsed_s()).set("percent", percent).text() + '\n');
  err_.flush();
}

bool Progress::update(std::uint64_t done, std::uint64_t total, std::optional<std::uint64_t> rows) {
  if (!due()) {
    return false;
  }
  if (mode_ == ProgressMode::json) {
    print_json(done, total, rows);
    return true;
  }
  const double seconds = elapsed_s();
  const double rate = static_cast<double>(done) / seconds;
  std::string line = human_bytes(static_cast<double>(done));
  line += knows_total_ ? " of " + human_bytes(static_cast<double>(total))
                       : " read, " + human_bytes(rate) + "/s";
  if (knows_total_ && total > 0 && done > 0) {
    const double share = std::min(1.0, static_cast<double>(done) / static_cast<double>(total));
    const double left_s = seconds * (1 - share) / share;
    line += base::format(", {:.0f} %, {}/s, {} left", share * 100, human_bytes(rate),
                         human_seconds(left_s));
  }
  show(rows ? line + ", " + counted(*rows, "row") : line);
  return true;
}

void Progress::complete(std::uint64_t bytes, std::optional<std::uint64_t> rows) {
  finish();
  if (mode_ == ProgressMode::json) {
    print_json(bytes, bytes, rows);
  }
}

void Progress::finish() {
  if (line_shown_) {
    err_.print("\r\x1b[K");
    err_.flush();
    line_shown_ = false;
  }
}

}  // namespace varve::terminal
