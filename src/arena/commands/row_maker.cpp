// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/commands/row_maker.hpp"

#include "arena/log/record_index.hpp"
#include "arena/read/findings.hpp"
#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "engine/row_batcher.hpp"
#include "model/log_numbers.hpp"

namespace varve::arena {

std::optional<std::uint64_t> from_number(const ScanRequest& request) {
  const auto from = request.options.find("from");
  return from != request.options.end() ? base::whole_number<std::uint64_t>(from->second)
                                       : std::nullopt;
}

Result<LogRequest> log_request(const ScanRequest& request, const OpenOptions& opened,
                               const StoreMap& map) {
  const model::Projection wanted = model::project(log_schema(), request.columns);
  const auto wants = [&](LogColumn column) { return wanted[static_cast<std::size_t>(column)]; };
  LogRequest out{
      wants(LogColumn::payload) || request.mapper != nullptr || wants(LogColumn::mutations),
      model::filter_values(request.predicate, "id"), wants(LogColumn::mutations)};
  const std::uint64_t first = map.first_number();
  const std::uint64_t from = from_number(request).value_or(first);
  if (from < first) {
    return number_dropped(from, first, map.path);
  }
  out.first_frame = from - first;
  out.first_number = first;
  VARVE_ASSIGN(out.numbers, NumberFilter::of(request.predicate));
  out.wants_number = wants(LogColumn::number) || out.numbers.is_set() ||
                     opened.options.contains("numbers") ||
                     (map.is_bare() && opened.options.contains(model::k_numbers_if_bare_option));
  return out;
}

void report_unfiltered(std::uint64_t payloads, const StoreMap& map, ScanSummary& summary,
                       FindingSink& findings) {
  if (payloads == 0) {
    return;
  }
  summary.verdict = worse(summary.verdict, Verdict::unknown);
  findings.add(
      error_finding("filter-incomplete", map.live_prefix,
                    base::format("the id filter left out {} payload(s) that are encrypted, "
                                 "malformed or of an unknown form; "
                                 "read without the filter, or supply the key of an encrypted store",
                                 payloads),
                    Verdict::unknown));
}

}  // namespace varve::arena
