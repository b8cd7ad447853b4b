// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/label_copy.hpp"

#include <algorithm>
#include <cstdlib>
#include <ranges>
#include <vector>

#include "base/format.hpp"
#include "base/whole_number.hpp"
#include "database/unlisted_accounts.hpp"

namespace varve::database {

namespace {

constexpr std::size_t k_labels_per_page = 1000;
// Each save writes all rows, so this keeps the writes to about 10 kB per second.
constexpr std::int64_t k_save_pause_us_per_row = 10'000;
// For a change of only the cursors, and after a failure.
constexpr std::int64_t k_idle_save_pause_us = 60'000'000;

enum CopiedColumn : std::uint8_t {
  k_copied_uri,
  k_copied_src,
  k_copied_val,
  k_copied_expiry,
  k_copied_noted,
  k_copied_columns
};

// The condition for the rows of these labelers.
std::string is_followed_in(const LabelState& state) {
  std::vector<std::string> sources{"1 = 0"};
  for (const std::string& name : std::views::keys(state)) {
    if (name.starts_with("did:")) {
      sources.push_back(LabelTable::is_from(name));
    }
  }
  return base::format("({}) and noted_at is not null", base::join(sources, " or "));
}

}  // namespace

std::int64_t version_of(const LabelState& state) {
  const auto found = state.find(k_label_version);
  return found != state.end() ? base::whole_number<std::int64_t>(found->second).value_or(0) : 0;
}

Result<void> ArchivedLabels::load_rows(const LabelState& state) {
  const std::int64_t loaded_us = version_of(state);
  return source_.read_copy([&](const LabelRows& page) {
    std::vector<LabelRow> rows;
    for (const Database::Texts& row : page) {
      if (row.size() == k_copied_columns && row[k_copied_src] != k_unlisted_src) {
        rows.push_back({row[k_copied_src], row[k_copied_uri], row[k_copied_val],
                        base::whole_number<std::int64_t>(row[k_copied_expiry]),
                        base::whole_number<std::int64_t>(row[k_copied_noted]).value_or(loaded_us)});
      }
    }
    return labels_.put(rows, false);
  });
}

Result<LabelState> ArchivedLabels::load_if_newer(const LabelState& stored) {
  VARVE_ASSIGN(const LabelCopy copy, source_.check_copy());
  version_ = copy.is_damaged ? -1 : version_of(copy.state);
  if (copy.is_damaged && version_of(stored) == 0) {
    observer_.warn(
        "the archive's copy of the labels is damaged, so the database gets only its intact part, "
        "and the labelers are followed as if they were new");
    VARVE_TRY(load_rows(copy.state));
    LabelState chosen = copy.state;
    std::erase_if(chosen, [](const auto& entry) { return entry.first.starts_with("did:"); });
    return chosen;
  }
  if (version_ <= version_of(stored)) {
    return stored;
  }
  const std::string outdated = labels_.time(0);
  VARVE_TRY(
      database_.run(base::format("update {} set noted_at = {} where {}",
                                 layout_.own(k_labels_table), outdated, is_followed_in(stored))));
  VARVE_TRY(load_rows(copy.state));
  VARVE_TRY(labels_.remove(base::format("{} and noted_at = {}", is_followed_in(stored), outdated)));
  observer_.say("loaded the labels from the archive's copy");
  return copy.state;
}

Result<LabelRows> ArchivedLabels::read_page(const LabelState& state, const Database::Texts& after) {
  const std::string_view micros = database_.dialect().micros_of;
  return database_.query(
      base::format("select uri, src, val, {}, {} from {} where (uri, src, val) > ($1, $2, $3) and "
                   "({} or {}) order by uri, src, val limit {}",
                   base::format_runtime(micros, "expires_at"),
                   base::format_runtime(micros, "noted_at"), layout_.own(k_labels_table),
                   is_followed_in(state), LabelTable::is_from(k_unlisted_src), k_labels_per_page),
      after);
}

Result<void> ArchivedLabels::save_if_due(const LabelState& state, bool has_new_rows, bool is_last) {
  lacks_rows_ = lacks_rows_ || has_new_rows;
  if (version_ == version_of(state)) {
    return {};
  }
  const std::int64_t now_us = source_.now_us();
  const std::int64_t pause_us = std::max(saved_rows_ * k_save_pause_us_per_row,
                                         lacks_rows_ && !has_failed_ ? 0 : k_idle_save_pause_us);
  if (!is_last && saved_us_ && std::abs(now_us - *saved_us_) < pause_us) {
    return {};
  }
  saved_us_ = now_us;
  saved_rows_ = 0;
  // Nobody else writes these rows, so the pages fit together without a transaction.
  Database::Texts after(k_copied_expiry);
  Result<void> read;
  const Result<void> written = source_.write_copy(state, [&]() -> Result<LabelRows> {
    auto page = read_page(state, after);
    if (!page) {
      read = std::unexpected(page.error());
    } else if (!page->empty()) {
      after.assign(page->back().begin(), page->back().begin() + k_copied_expiry);
      saved_rows_ += std::ssize(*page);
    }
    return page;
  });
  VARVE_TRY(read);
  if (written) {
    version_ = version_of(state);
    lacks_rows_ = false;
  } else if (!has_failed_) {
    observer_.warn("the archive's copy of the labels cannot be updated: " + written.error().text() +
                   "; trying again");
  }
  has_failed_ = !written;
  return {};
}

}  // namespace varve::database
