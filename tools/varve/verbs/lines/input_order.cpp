// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/lines/input_order.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "verbs/lines/json_input.hpp"

namespace varve::cli {

namespace {

// A file may begin with a cut line, and with the notices of a new connection.
constexpr unsigned k_max_lines_before_event = 100;

std::optional<model::StreamPosition> first_event_of(const std::string& path,
                                                    const model::BulkAppender& appender,
                                                    std::uint64_t max_line_bytes) {
  JsonInput input(path, -1, max_line_bytes);
  input.expect_cut_lines();
  for (unsigned line = 0; line < k_max_lines_before_event; ++line) {
    const auto next = input.next(Deadline::max());
    if (!next || next->status != InputStatus::data) {
      break;
    }
    if (const auto position = appender.position_of(next->text)) {
      return position;
    }
  }
  return std::nullopt;
}

}  // namespace

void sort_by_first_event(std::vector<std::string>& paths, const model::BulkAppender& appender,
                         std::uint64_t max_line_bytes) {
  std::vector<std::pair<model::StreamPosition, std::string>> files;
  model::StreamPosition position{0, INT64_MIN};
  bool has_seqs = true;  // one false time would misplace its file
  for (std::string& path : paths) {
    if (const auto first = first_event_of(path, appender, max_line_bytes)) {
      position = *first;
      has_seqs = has_seqs && first->seq != 0;
    }
    files.emplace_back(position, std::move(path));
  }
  std::ranges::stable_sort(files, [has_seqs](const auto& a, const auto& b) {
    return has_seqs ? a.first.seq < b.first.seq : a.first.time_us < b.first.time_us;
  });
  std::ranges::transform(files, paths.begin(), [](auto& file) { return std::move(file.second); });
}

}  // namespace varve::cli
