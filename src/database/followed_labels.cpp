// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/followed_labels.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <ranges>
#include <set>
#include <utility>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"
#include "model/bluesky_types.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_label_checks_table = "varve_label_checks";
constexpr const char* k_choice_state = "choice";
// It describes only this database, so the copy does not have it.
constexpr const char* k_asked_state = "asked";
constexpr std::size_t k_max_asked_subjects = 1000;
constexpr std::int64_t k_label_pruning_interval_us = 3'600'000'000;
// The archive that replaces a lost one is young, and may still fetch older records.
constexpr std::int64_t k_min_label_age_us = 7 * 24 * k_label_pruning_interval_us;

// Moderators take down what has content.
bool may_be_taken_down(const std::string& collection) {
  return model::is_bluesky_type(collection) &&
         !base::lists_word(
             "app.bsky.feed.like app.bsky.feed.repost app.bsky.graph.follow app.bsky.graph.block",
             collection);
}

std::string labeler_in_words(const std::string& did) {
  return did == k_bluesky_labeler ? "Bluesky's moderation service" : "the labeler " + did;
}

}  // namespace

std::string FollowedLabels::Progress::text() const {
  return base::format("{} {} {} {}", position.cursor ? std::to_string(*position.cursor) : "-",
                      since_us, position.is_replaying ? "replaying" : "current",
                      labeler.applies_to_accounts ? "all" : "records");
}

std::optional<FollowedLabels::Progress> FollowedLabels::Progress::parse(const std::string& did,
                                                                        const std::string& text) {
  const std::vector<std::string> words = base::split_words(text);
  if (words.size() < 4) {
    return std::nullopt;
  }
  return Progress{{.did = did, .applies_to_accounts = words[3] == "all"},
                  {base::whole_number<std::int64_t>(words[0]), words[2] == "replaying"},
                  base::whole_number<std::int64_t>(words[1]).value_or(0)};
}

Result<void> FollowedLabels::open(const LabelState& state) {
  if (source_ == nullptr) {
    return {};
  }
  VARVE_TRY(layout_.prepare_own(database_, k_label_checks_table, "uri text primary key",
                                "(uri) where uri = ''"));
  has_asked_all_ = state.contains(k_asked_state);
  std::ranges::copy_if(state, std::inserter(state_, state_.end()), [](const auto& entry) {
    return entry.first.starts_with("did:") || entry.first == k_choice_state ||
           entry.first == k_label_version;
  });
  VARVE_ASSIGN(
      LabelState latest,
      copy_.emplace(database_, layout_, labels_, *source_, observer_).load_if_newer(state_));
  VARVE_TRY(choose(latest));
  VARVE_TRY(store_state(std::move(latest)));
  std::vector<FollowedLabeler> followed;
  for (const auto& [did, progress] : labelers_) {
    if (progress.labeler.is_followed) {
      followed.push_back({did, progress.labeler.is_named, progress.position});
    }
  }
  return source_->follow(followed);
}

Result<void> FollowedLabels::choose(LabelState& state) {
  const auto stored = base::split_words(state[k_choice_state]);
  const std::set<std::string> choice =
      combine_labelers({stored.begin(), stored.end()}, options_.labelers);
  state[k_choice_state] = base::join(choice, " ");
  if (choice.empty()) {
    state.erase(k_choice_state);
  }
  std::vector<std::string> collections;
  std::ranges::transform(layout_.tables, std::back_inserter(collections), &Table::collection);
  for (const ChosenLabeler& labeler :
       choose_labelers(choice, collections, options_.is_on_bluesky)) {
    const bool is_bluesky = labeler.did == k_bluesky_labeler;
    const auto line = state.extract(labeler.did);
    std::optional<Progress> progress =
        line ? Progress::parse(labeler.did, line.mapped()) : std::nullopt;
    if (!progress && !labeler.is_followed) {
      continue;
    }
    if (is_bluesky &&
        (!progress || progress->labeler.applies_to_accounts != labeler.applies_to_accounts)) {
      has_asked_all_ = false;
    }
    if (!progress) {
      progress = {
          labeler, {is_bluesky ? std::nullopt : std::optional<std::int64_t>(0)}, source_->now_us()};
      observer_.say(
          base::format("following {}{}", labeler_in_words(labeler.did),
                       is_bluesky ? " from now on, so its earlier labels are missed" : ""));
    } else if (progress->labeler.applies_to_accounts && !labeler.applies_to_accounts) {
      VARVE_TRY(labels_.remove(LabelTable::is_from(labeler.did) +
                               " and uri not like 'at://%/app.bsky.%' and uri not like "
                               "'at://%/chat.bsky.%' and uri not like 'at://%/com.atproto.%'"));
    }
    if (labeler.is_named && !options_.labelers.empty() &&
        !options_.labelers.contains(labeler.did)) {
      observer_.say(base::format("still following {}; to end that, pass --drop-labeler {}",
                                 labeler_in_words(labeler.did), labeler.did));
    }
    progress->labeler = labeler;
    labelers_[labeler.did] = *progress;
  }
  for (const std::string& name : std::views::keys(LabelState(state))) {
    if (name.starts_with("did:")) {
      VARVE_TRY(labels_.remove(LabelTable::is_from(name)));
      observer_.say("no longer following " + labeler_in_words(name) + ", and removing its labels");
      state.erase(name);
    }
  }
  return {};
}

// `state` lacks the labelers. It has the version of its rows, unless those have changed since.
Result<void> FollowedLabels::store_state(LabelState state) {
  for (const auto& [did, progress] : labelers_) {
    state[did] = progress.text();
  }
  has_changed_rows_ = unlisted_.take_change() || has_changed_rows_;
  has_unsaved_rows_ = has_unsaved_rows_ || has_changed_rows_;
  if (!std::exchange(has_changed_rows_, false) && state == state_) {
    return {};
  }
  // Of two databases that have used one archive, the later one wins.
  state[k_label_version] = std::to_string(std::max(version_of(state) + 1, source_->now_us()));
  for (const auto& [name, value] : state) {
    if (const auto before = state_.extract(name); !before || before.mapped() != value) {
      VARVE_TRY(labels_.set_state(name, value));
    }
  }
  for (const std::string& name : std::views::keys(state_)) {
    VARVE_TRY(labels_.set_state(name, ""));
  }
  state_ = std::move(state);
  return {};
}

bool FollowedLabels::asks_about_history() const {
  return options_.has_bluesky_history && labelers_.contains(k_bluesky_labeler);
}

Result<void> FollowedLabels::see_loaded(std::span<const Table* const> loaded) {
  if (source_ == nullptr) {
    return {};
  }
  if (!asks_about_history()) {
    return labels_.set_state(k_asked_state, "");  // a later history may concern any row
  }
  const auto add = [&](const char* column, const Table& table) {
    return database_.run(
        base::format("insert into {0} select distinct {1} from {2} where length({1}) < {3} on "
                     "conflict do nothing",
                     layout_.own(k_label_checks_table), column, base::in_quotes(table.name),
                     k_max_indexed_key_bytes / 4));
  };
  for (const Table& table : layout_.tables) {
    if (has_asked_all_ && std::ranges::count(loaded, &table) == 0) {
      continue;
    }
    if (may_be_taken_down(table.collection)) {
      VARVE_TRY(add("uri", table));
    }
    if (labelers_.at(k_bluesky_labeler).labeler.applies_to_accounts) {
      VARVE_TRY(add("did", table));
    }
  }
  return labels_.set_state(k_asked_state, "all");
}

Result<void> FollowedLabels::ask_about(const PendingChanges& applied) {
  std::set<std::string> subjects;
  if (asks_about_history()) {
    const ChosenLabeler& labeler = labelers_.at(k_bluesky_labeler).labeler;
    for (const PendingChanges::Arrival& arrival : applied.arrivals) {
      if (arrival.numbers.kind != model::Change::Kind::restate || !arrival.row.batch) {
        continue;
      }
      const std::string uri = PendingChanges::key_of(arrival.numbers, arrival.row);
      if (uri.size() < k_max_indexed_key_bytes && labeler.applies_to_accounts) {
        subjects.emplace(account_of_subject(uri));
      }
      if (uri.size() < k_max_indexed_key_bytes &&
          may_be_taken_down(layout_.tables[arrival.row.table].collection)) {
        subjects.insert(uri);
      }
    }
  }
  VARVE_TRY(insert_keys(database_, layout_.own_name(k_label_checks_table), "uri",
                        Database::Texts(subjects.begin(), subjects.end())));
  has_checks_ = has_checks_ || !subjects.empty();
  if (!has_checks_ || !source_->takes_subjects(k_bluesky_labeler)) {
    return {};
  }
  VARVE_ASSIGN(auto next, database_.run(base::format("select uri from {} limit {}",
                                                     layout_.own(k_label_checks_table),
                                                     k_max_asked_subjects)));
  has_checks_ = !next.empty();
  source_->ask(k_bluesky_labeler, std::move(next));
  return {};
}

Result<void> FollowedLabels::apply(const Progress& progress, std::vector<Label> labels,
                                   bool may_be_live) {
  const ChosenLabeler& labeler = progress.labeler;
  std::erase_if(labels, [&](const Label& label) { return !labeler.applies_to(label.uri); });
  if (labeler.did == k_bluesky_labeler) {
    VARVE_TRY(unlisted_.leave_out_strangers(labels));
  }
  std::map<std::pair<std::string, std::string>, const Label*> latest;
  for (const Label& label : labels) {
    latest[{label.uri, label.val}] = &label;
  }
  const std::int64_t now_us = source_->now_us();
  std::vector<LabelRow> live;
  std::vector<LabelRow> earlier;
  std::map<std::string, Database::Texts> ended;  // by value
  for (const Label* const label : std::views::values(latest)) {
    if (label->is_negation || label->expires_us.value_or(INT64_MAX) <= now_us) {
      ended[label->val].push_back(label->uri);
      continue;
    }
    const bool is_live = may_be_live && label->created_us >= progress.since_us;
    (is_live ? live : earlier)
        .push_back({labeler.did, label->uri, label->val, label->expires_us,
                    std::max(now_us, progress.since_us)});
  }
  VARVE_TRY(labels_.put(live, true));
  VARVE_TRY(labels_.put(earlier, false));
  for (const auto& [val, subjects] : ended) {
    VARVE_TRY(
        labels_.remove(subjects, base::format("{} and val = {}", LabelTable::is_from(labeler.did),
                                              base::in_quotes(val, '\''))));
  }
  has_changed_rows_ = has_changed_rows_ || !labels.empty();
  return {};
}

Result<void> FollowedLabels::take(LabelNews news) {
  using enum LabelNews::Kind;
  VARVE_ENSURE(labelers_.contains(news.src));
  Progress& progress = labelers_.at(news.src);
  progress.position = news.position;
  VARVE_TRY(apply(progress, std::move(news.labels), news.kind == stream));
  if (news.kind == reset) {
    progress.since_us = std::max(source_->now_us(), version_of(state_)) + 1;
  } else if (news.kind == replay_end) {
    VARVE_TRY(labels_.remove(base::format("{} and noted_at < {}", LabelTable::is_from(news.src),
                                          labels_.time(progress.since_us))));
    has_changed_rows_ = true;
  } else if (news.kind == answer) {
    VARVE_TRY(database_.for_keys(
        base::format("delete from {} where uri {}", layout_.own(k_label_checks_table),
                     database_.dialect().is_key),
        news.subjects));
  }
  return {};
}

// A label can precede its record, which any load may take from the archive. So it goes only once it
// is older than all that the archive has.
Result<void> FollowedLabels::remove_needless() {
  const std::int64_t now_us = source_->now_us();
  if (!labelers_.contains(k_bluesky_labeler) ||
      (pruned_us_ && std::abs(now_us - *pruned_us_) < k_label_pruning_interval_us)) {
    return {};
  }
  pruned_us_ = now_us;
  const std::int64_t before_us = std::clamp<std::int64_t>(
      source_->first_row_us(), 0, std::max<std::int64_t>(now_us - k_min_label_age_us, 0));
  // In any collation, the records' URIs sort before that letter, and the DIDs after it.
  std::string statement = base::format(
      "delete from {} as l where uri < 'b' and {} and noted_at < {}", layout_.own(k_labels_table),
      LabelTable::is_from(k_bluesky_labeler), labels_.time(before_us));
  for (const Table& table : layout_.tables) {
    statement += base::format(" and not exists (select 1 from {} t where t.uri = l.uri)",
                              base::in_quotes(table.name));
  }
  VARVE_ASSIGN(const auto removed, database_.run(statement + " returning 1"));
  has_changed_rows_ = has_changed_rows_ || !removed.empty();
  return {};
}

Result<void> FollowedLabels::write(const PendingChanges& applied) {
  if (!labelers_.empty()) {
    for (LabelNews& news : source_->take_news()) {
      VARVE_TRY(take(std::move(news)));
    }
    VARVE_TRY(ask_about(applied));
    VARVE_TRY(remove_needless());
  }
  return store_state(state_);
}

Result<void> FollowedLabels::save_copy_if_due(bool is_last) {
  if (!copy_) {
    return {};
  }
  return copy_->save_if_due(state_, std::exchange(has_unsaved_rows_, false), is_last);
}

bool FollowedLabels::has_news() const {
  return !labelers_.empty() &&
         (source_->has_news() || (has_checks_ && source_->takes_subjects(k_bluesky_labeler)));
}

bool FollowedLabels::is_awaited() const { return !labelers_.empty() && source_->is_awaited(); }

}  // namespace varve::database
