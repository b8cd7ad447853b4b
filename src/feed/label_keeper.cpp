// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/label_keeper.hpp"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "base/checksum.hpp"
#include "base/ensure.hpp"
#include "base/format.hpp"
#include "database/interface/labelers.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/read/label_note.hpp"
#include "jss/write/record_note.hpp"
#include "record/accounts/account_options.hpp"

namespace varve::feed {

namespace {

// With the longest subject, it still fits into a key of PostgreSQL.
constexpr std::size_t k_max_labeler_did_bytes = 300;

Result<void> check_labeler(const std::string& value) {
  const bool is_dropped = value.starts_with(database::k_dropped_labeler);
  const std::string did = value.substr(is_dropped ? 1 : 0);
  const bool is_labeler = (did.starts_with("did:plc:") || did.starts_with("did:web:")) &&
                          jss::is_did(did) && did.size() <= k_max_labeler_did_bytes;
  if (is_labeler || value == database::k_no_default_labeler ||
      value == database::k_default_labeler) {
    return {};
  }
  return fail(ErrorCode::invalid_argument, "labeler",
              base::format("{} '{}': expected a did:plc or a did:web{}{}",
                           is_dropped ? "--drop-labeler" : "--labeler", serve::shown_address(did),
                           is_dropped ? "" : ", none, or default", jss::handle_advice(did)));
}

}  // namespace

Result<void> choose_labels(FeedOptions& options, const std::vector<std::string>& labelers,
                           serve::AccountOptions hosts) {
  for (const std::string& value : labelers) {
    VARVE_TRY(check_labeler(value));
    if (std::ranges::count(labelers, database::k_dropped_labeler + value) != 0) {
      return fail(ErrorCode::invalid_argument, "labeler",
                  "pass either --labeler or --drop-labeler for " + value);
    }
  }
  std::set<std::string>& chosen = options.database.labelers;
  chosen = {labelers.begin(), labelers.end()};
  if (chosen.contains(database::k_no_default_labeler) &&
      chosen.contains(database::k_default_labeler)) {
    return fail(ErrorCode::invalid_argument, "labeler",
                "pass either --labeler none or --labeler default");
  }
  serve::RecordOptions record;
  record.accounts = std::move(hosts);
  VARVE_ASSIGN(auto settled, serve::settled_account_options(options.urls, record));
  VARVE_ENSURE(settled.has_value());
  options.label_hosts = *std::move(settled);
  options.database.is_on_bluesky = serve::uses_bluesky_network(options.label_hosts);
  return {};
}

void LabelKeeper::see_filter(const std::vector<FilterTerm>& terms) {
  auto list = std::make_shared<database::AccountList>();
  list->dids = serve::HistoryScope::of(terms).accounts.names;
  list->digest =
      base::format("{:016x}", base::xxh3_64(base::as_bytes(base::join(list->dids, " "))));
  list->last_row_us = counters_.record.last_time_us;
  const base::MutexLock lock(mutex_);
  list_ = std::move(list);
}

std::shared_ptr<const database::AccountList> LabelKeeper::account_list() {
  const base::MutexLock lock(mutex_);
  return list_;
}

// A recorder resumes somewhat before that time.
std::int64_t LabelKeeper::recorded_until_us() {
  const auto recorded = jss::read_record_note(home_.directory());
  return recorded ? recorded->quiet_until_us - options_.record.rewind.count() : 0;
}

std::int64_t LabelKeeper::first_row_us() { return home_.first_row_us().value_or(0); }

void LabelKeeper::report(const database::FollowedLabeler& labeler,
                         std::optional<LabelerHealth> health) {
  const base::MutexLock lock(mutex_);
  health_[labeler.did] = health.value_or(LabelerHealth());
  health_[labeler.did].has_failed &= labeler.is_named;
  std::int64_t behind_since_us = INT64_MAX;
  for (const LabelerHealth& one : std::views::values(health_)) {
    behind_since_us = std::min(behind_since_us, one.behind_since_us.value_or(INT64_MAX));
  }
  counters_.labels_behind_since_us = behind_since_us != INT64_MAX ? behind_since_us : 0;
  counters_.failed_labelers = static_cast<std::uint64_t>(
      std::ranges::count_if(std::views::values(health_), &LabelerHealth::has_failed));
}

Result<void> LabelKeeper::follow(std::span<const database::FollowedLabeler> labelers) {
  for (auto stream = streams_.begin(); stream != streams_.end();) {
    const auto wanted = std::ranges::find(labelers, stream->first, &database::FollowedLabeler::did);
    if (wanted != labelers.end() && stream->second->continues(wanted->position)) {
      ++stream;
      continue;
    }
    const std::string did = stream->first;
    stream = streams_.erase(stream);
    report({did}, std::nullopt);
  }
  for (const database::FollowedLabeler& labeler : labelers) {
    if (streams_.contains(labeler.did)) {
      continue;
    }
    const auto watch = [this, labeler](const LabelerHealth& health) { report(labeler, health); };
    VARVE_ASSIGN(auto stream,
                 LabelStream::start({world_, options_.label_hosts, options_.remote,
                                     options_.record.silence, options_.record.notify, watch},
                                    labeler));
    streams_[labeler.did] = std::move(stream);
  }
  return {};
}

bool LabelKeeper::has_news() {
  return std::ranges::any_of(std::views::values(streams_), &LabelStream::has_news);
}

std::vector<database::LabelNews> LabelKeeper::take_news() {
  std::vector<database::LabelNews> all;
  for (const auto& stream : std::views::values(streams_)) {
    std::ranges::move(stream->take_news(), std::back_inserter(all));
  }
  return all;
}

bool LabelKeeper::takes_subjects(const std::string& did) {
  return streams_.contains(did) && streams_.at(did)->takes_subjects();
}

void LabelKeeper::ask(const std::string& did, std::vector<std::string> subjects) {
  streams_.at(did)->ask(std::move(subjects));
}

bool LabelKeeper::is_awaited() {
  return is_finishing_ && std::ranges::any_of(std::views::values(streams_), &LabelStream::is_busy);
}

Result<database::LabelCopy> LabelKeeper::check_copy() {
  if (!copy_) {
    VARVE_ASSIGN(jss::LabelNote note, jss::read_label_note(home_.directory()));
    if (note.is_newer) {
      return fail(ErrorCode::unsupported, "labels",
                  "a later release of Varve has written these labels; use that release",
                  std::string(jss::k_label_note_name));
    }
    copy_ = {std::move(note.state), note.is_damaged};
  }
  return *copy_;
}

Result<void> LabelKeeper::read_copy(
    const std::function<Result<void>(const database::LabelRows&)>& visit) {
  VARVE_ASSIGN(const jss::LabelNote note, jss::read_label_note(home_.directory(), visit));
  // The database would take the rows that it has missed for removed ones.
  if (!copy_ || note.state != copy_->state || note.is_damaged != copy_->is_damaged) {
    copy_.reset();
    return fail(ErrorCode::locked, "labels", "the archive's copy of the labels has changed",
                home_.path());
  }
  return {};
}

Result<void> LabelKeeper::write_copy(
    const database::LabelState& state,
    const std::function<Result<database::LabelRows>()>& next_page) {
  copy_.reset();
  VARVE_TRY(jss::write_label_note(home_.directory(), state, next_page, home_.newest_segment()));
  copy_ = {state, false};
  return {};
}

}  // namespace varve::feed
