// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/change_watch.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"
#include "database/interface/labelers.hpp"
#include "database/rows/writer.hpp"

namespace varve::database {

namespace {

// It exceeds a batch of events, so only a load or a sweep is compared in parts.
constexpr std::size_t k_max_watched_bytes = std::size_t{24} << 20;
// What a row or an account takes, without its references.
constexpr std::size_t k_watched_key_bytes = 450;
// A change without an event, such as that of a record which has waited, follows the others.
constexpr std::uint64_t k_no_event_seq = UINT64_MAX;

enum StateColumn : std::uint8_t {
  k_state_uri,
  k_state_public,
  k_state_hidden,
  k_state_labeled,
  k_state_account_labeled,
  k_state_did,
  k_state_cid,
  k_state_seq,
  k_state_references  // and then the other values
};

}  // namespace

Result<void> ChangeWatch::read_fetched_rows() {
  if (!fetched_) {
    VARVE_ASSIGN(fetched_, options_.keeper->fetched_rows());
  }
  return {};
}

// From a fetch, or from the application.
bool ChangeWatch::came_from_elsewhere(const RowState& row) const {
  return !row.seq || (fetched_ && fetched_->includes(*row.seq));
}

const ChangeWatch::Events& ChangeWatch::events_of(const std::string& key) const {
  static constexpr Events k_none{k_no_event_seq};
  const auto found = events_.find(key);
  return found != events_.end() ? found->second : k_none;
}

bool ChangeWatch::is_live(const std::string& key) const {
  return events_of(key).is_live || live_labels_.contains(key);
}

Result<void> ChangeWatch::see_events(const PendingChanges& changes) {
  using enum model::Change::Kind;
  if (!is_on() || changes.arrivals.empty()) {
    return {};
  }
  VARVE_TRY(read_fetched_rows());
  for (const PendingChanges::Arrival& arrival : changes.arrivals) {
    const model::Change change = arrival.change();
    if (change.kind == identity || change.kind == reset) {
      continue;
    }
    const std::int64_t time_us = change.indexed_at != 0 ? change.indexed_at : change.witnessed_at;
    // A fetch appends deletions and statuses that look like the stream's.
    const bool is_live = change.kind != restate && time_us >= table_.live_since_us() &&
                         !(fetched_ && fetched_->includes(change.seq));
    Events& events =
        events_.try_emplace(PendingChanges::key_of(change, arrival.row), Events{change.seq})
            .first->second;
    events.is_live |= is_live;
    events.has_live_create |= is_live && change.kind == create;
    events.has_live_end |= is_live && change.kind == end;
    events.ends_in_put = change.is_put();
  }
  return {};
}

// As in DatabaseLayout::view_query(), without the account.
std::string ChangeWatch::public_condition(const Table& table) const {
  return base::format(
      "not exists (select 1 from {} r where r.uri = t.uri and r.action = 'delete') and not {}{}",
      layout_.own("varve_rejected"), layout_.is_labeled("t.uri"),
      table.validation.hides ? " and t." + base::in_quotes(table.validation.column) + " is null"
                             : "");
}

Result<void> ChangeWatch::read_states(const Table& table, std::span<const std::string> uris,
                                      bool with_values, States& states) {
  const ReferenceColumns references(table);
  std::string values = with_values ? references.selection() : "";
  for (const SqlColumn& column : table.columns) {
    if (with_values && column.field >= store::k_feed_keys && !column.is_reference) {
      // Only a null then reads as an empty text.
      values += base::format(", '=' || cast(t.{} as text)", base::in_quotes(column.name));
    }
  }
  VARVE_ASSIGN(
      Database::Rows rows,
      database_.query_keys(
          base::format(
              "select t.uri, (select 1 where {}), (select 1 from {} a where a.did = t.did and "
              "a.hidden), (select 1 where {}), (select 1 where {}), t.did, t.{}, t.seq{} from {} t "
              "where t.uri {}",
              public_condition(table), layout_.own("accounts"), layout_.is_labeled("t.uri"),
              layout_.is_labeled("t.did"), base::in_quotes(table.cid), values,
              base::in_quotes(table.name), database_.dialect().is_key),
          uris));
  for (Database::Texts& row : rows) {
    const auto has = [&](StateColumn column) { return !row[column].empty(); };
    const auto selected = std::span(row).subspan(k_state_references);
    std::string joined;
    for (const std::string& value : selected) {
      joined.append(value).push_back('\0');
    }
    RowState& state = states[std::move(row[k_state_uri])];
    state = {.is_public = has(k_state_public),
             .is_account_hidden = has(k_state_hidden) || has(k_state_account_labeled),
             .is_labeled = has(k_state_labeled) || has(k_state_account_labeled),
             .did = std::move(row[k_state_did]),
             .cid = std::move(row[k_state_cid]),
             .seq = base::whole_number<std::uint64_t>(row[k_state_seq]),
             .values = base::xxh3_64(base::as_bytes(joined))};
    if (with_values && state.is_public) {
      state.references = references.to_json(selected.first(references.size()));
      watched_bytes_ += state.references.size();
    }
  }
  return {};
}

// A labeled account need not have a row in `accounts`.
Result<ChangeWatch::AccountStates> ChangeWatch::read_accounts(std::span<const std::string> dids) {
  VARVE_ASSIGN(
      const auto rows,
      database_.query_keys(
          base::format("select k.did, (select 1 from {} a where a.did = k.did and a.hidden), "
                       "(select 1 where {}) from (select {} as did) k",
                       layout_.own("accounts"), layout_.is_labeled("k.did"),
                       database_.dialect().each_key),
          dids));
  AccountStates states;
  for (const Database::Texts& row : rows) {
    const bool is_labeled = !row[2].empty();
    states[row[0]] = {.is_hidden = !row[1].empty() || is_labeled, .is_labeled = is_labeled};
  }
  return states;
}

Result<void> ChangeWatch::watch_rows(const Table& table, std::span<const std::string> uris) {
  if (new_tables_.contains(&table) || uris.empty()) {
    return {};
  }
  States& states = rows_[&table];
  Database::Texts unseen;
  for (const std::string& uri : uris) {
    if (states.try_emplace(uri).second) {
      unseen.push_back(uri);
    }
  }
  watched_bytes_ += unseen.size() * k_watched_key_bytes;
  return read_states(table, unseen, true, states);
}

Result<void> ChangeWatch::watch_accounts(std::span<const std::string> dids) {
  VARVE_ASSIGN(AccountStates now, read_accounts(dids));
  const std::size_t known = accounts_.size();
  accounts_.merge(now);
  watched_bytes_ += (accounts_.size() - known) * k_watched_key_bytes;
  return {};
}

Result<void> ChangeWatch::watch_labels(std::span<const std::string> subjects, bool is_live) {
  if (!is_on()) {
    return {};
  }
  if (is_live) {
    live_labels_.insert(subjects.begin(), subjects.end());
  }
  std::map<std::string_view, Database::Texts> by_collection;
  for (const std::string& subject : subjects) {
    by_collection[collection_of_subject(subject)].push_back(subject);
  }
  for (const Table& table : layout_.tables) {
    VARVE_TRY(watch_rows(table, by_collection[table.collection]));
  }
  return watch_accounts(by_collection[""]);
}

Result<void> ChangeWatch::watch(const SqlTable& table, std::span<const std::string> keys) {
  if (!is_on()) {
    return {};
  }
  if (&table == &layout_.accounts) {
    return watch_accounts(keys);
  }
  for (const Table& records : layout_.tables) {
    if (&records == &table) {
      return watch_rows(records, keys);
    }
  }
  return {};
}

Result<void> ChangeWatch::watch(const Table& table, std::span<const SqlRow> rows) {
  if (!is_on()) {
    return {};
  }
  Database::Texts uris;
  std::ranges::transform(rows, std::back_inserter(uris), &SqlRow::key);
  return watch_rows(table, uris);
}

Result<void> ChangeWatch::watch_children(const Table& table, std::span<const std::string> uris) {
  if (!is_on() || uris.empty()) {
    return {};
  }
  if (!foreign_keys_) {
    VARVE_ASSIGN(foreign_keys_, read_foreign_keys(database_));
  }
  std::set<std::pair<const Table*, std::string>> met;  // records can refer to each other
  std::vector<std::pair<const Table*, Database::Texts>> open{{&table, {uris.begin(), uris.end()}}};
  while (!open.empty()) {
    const auto [parent, parents] = std::move(open.back());
    open.pop_back();
    for (const ForeignKey& key : *foreign_keys_) {
      const auto child = std::ranges::find(layout_.tables, key.child, &Table::name);
      if (key.parent != parent->name || child == layout_.tables.end() ||
          std::ranges::count(key.parent_columns, "") != 0) {
        continue;
      }
      VARVE_ASSIGN(const Database::Rows pairs, children_by(key, parents));
      Database::Texts children;
      for (const Database::Texts& pair : pairs) {
        if (met.emplace(&*child, pair[0]).second) {
          const Events cause = events_of(pair[1]);
          events_.try_emplace(pair[0], Events{cause.first_seq, cause.is_live});
          children.push_back(pair[0]);
        }
      }
      VARVE_TRY(watch_rows(*child, children));
      if (!children.empty()) {
        open.emplace_back(&*child, std::move(children));
      }
    }
  }
  return {};
}

Result<Database::Rows> ChangeWatch::children_by(const ForeignKey& key,
                                                std::span<const std::string> parents) {
  std::vector<std::string> equal;
  for (std::size_t at = 0; at < key.child_columns.size(); ++at) {
    equal.push_back(base::format("c.{} = p.{}", base::in_quotes(key.child_columns[at]),
                                 base::in_quotes(key.parent_columns[at])));
  }
  return database_.query_keys(
      base::format("select c.uri, p.uri from {} p join {} c on {} where p.uri {}",
                   key.quoted_parent, base::in_quotes(key.child), base::join(equal, " and "),
                   database_.dialect().is_key),
      parents);
}

void ChangeWatch::see_new_table(const Table& table) {
  if (is_on()) {
    new_tables_.insert(&table);
  }
}

void ChangeWatch::compare_row(const Table& table, const std::string& uri, const RowState& before,
                              const RowState& after, std::optional<ChangeNote> note,
                              Findings& findings) const {
  const Events& events = events_of(uri);
  const bool is_first_event =
      events.has_live_create && came_from_elsewhere(before) && note != ChangeNote::reported;
  const bool has_new_version = !after.cid.empty() && after.cid != before.cid;
  const bool is_paid = note == ChangeNote::owed && has_new_version;
  // The end of a label is never live, so a label also ends the wait.
  const bool is_labeled = before.is_labeled || after.is_labeled;
  const bool is_first_shown = note == ChangeNote::unshown && after.is_shown() && !is_labeled;
  const ChangeAction action = judge_change(before, after, is_first_event || is_first_shown);
  if (action != ChangeAction::none) {
    const std::string& did = after.did.empty() ? before.did : after.did;
    const Events& account = events_of(did);
    const bool has_ended = !after.is_public && account.has_live_end;
    const bool has_live_cause = is_live(uri) || is_paid || is_first_shown || has_ended;
    const bool ends_label = action == ChangeAction::create && before.is_labeled;
    findings.changes.push_back(
        {{table.name, uri, did, action, has_live_cause && !ends_label, before.references},
         has_ended ? std::min(events.first_seq, account.first_seq) : events.first_seq});
  }
  const bool arrives_live = is_first_event || is_paid || (events.is_live && before.cid.empty());
  if (findings.refused.contains(uri)) {
    findings.new_notes[uri] = ChangeNote::owed;
  } else if (!after.cid.empty() && arrives_live && !after.is_shown() && !is_labeled) {
    findings.new_notes[uri] = ChangeNote::unshown;
  } else if (!after.cid.empty() && (events.has_live_create || is_first_shown) &&
             came_from_elsewhere(after)) {
    findings.new_notes[uri] = ChangeNote::reported;
  } else if (note && (is_paid || is_first_shown || (note == ChangeNote::unshown && is_labeled) ||
                      (after.did.empty() && !events.ends_in_put))) {
    findings.ended_notes.push_back(uri);
  }
}

Result<void> ChangeWatch::compare_rows(const Table& table, States& watched, Findings& findings) {
  Database::Texts old_uris;
  Database::Texts new_uris;
  for (auto& [uri, before] : watched) {
    (before.is_public ? old_uris : new_uris).push_back(uri);
    // The status may have changed before the row was watched.
    if (const auto account = accounts_.find(before.did); account != accounts_.end()) {
      before.is_account_hidden = account->second.is_hidden;
      before.is_labeled |= account->second.is_labeled;
    }
  }
  States now;
  VARVE_TRY(read_states(table, old_uris, true, now));
  VARVE_TRY(read_states(table, new_uris, false, now));
  Database::Texts uris;
  Database::Texts unstored;
  for (const auto& [uri, before] : watched) {
    const RowState& after = now[uri];
    const Events& events = events_of(uri);
    uris.push_back(uri);
    if (after.cid == before.cid && events.ends_in_put && events.is_live) {
      unstored.push_back(uri);
    }
  }
  VARVE_ASSIGN(const ChangeNotes notes, table_.notes_of(uris));
  VARVE_ASSIGN(
      const auto refused,
      database_.for_keys(base::format("select uri from {} where uri {} and action = 'put'",
                                      layout_.own("varve_rejected"), database_.dialect().is_key),
                         unstored));
  findings.refused = {refused.begin(), refused.end()};
  for (const auto& [uri, before] : watched) {
    const auto note = notes.find(uri);
    compare_row(table, uri, before, now[uri],
                note != notes.end() ? std::optional(note->second) : std::nullopt, findings);
  }
  return {};
}

Result<void> ChangeWatch::compare_accounts(Findings& findings) {
  Database::Texts dids;
  for (const auto& [did, before] : accounts_) {
    dids.push_back(did);
  }
  VARVE_ASSIGN(AccountStates now, read_accounts(dids));
  std::erase_if(
      dids, [&](const std::string& did) { return accounts_[did].is_hidden == now[did].is_hidden; });
  Database::Texts returned = dids;
  std::erase_if(returned, [&](const std::string& did) { return now[did].is_hidden; });
  std::set<std::string> with_rows;
  for (const Table& table : layout_.tables) {
    if (new_tables_.contains(&table)) {
      continue;
    }
    VARVE_ASSIGN(const auto found,
                 database_.for_keys(
                     base::format("select k.did from (select {} as did) k where exists (select 1 "
                                  "from {} t where t.did = k.did and {})",
                                  database_.dialect().each_key, base::in_quotes(table.name),
                                  public_condition(table)),
                     dids));
    with_rows.insert(found.begin(), found.end());
    VARVE_ASSIGN(const auto unshown, table_.unshown_rows(table, returned));
    VARVE_TRY(watch_rows(table, unshown));
  }
  for (const std::string& did : with_rows) {
    const ChangeAction action = now[did].is_hidden ? ChangeAction::hide : ChangeAction::show;
    findings.changes.push_back(
        {{layout_.accounts.name, "", did, action, is_live(did) && !accounts_[did].is_labeled},
         events_of(did).first_seq});
  }
  return {};
}

Result<void> ChangeWatch::compare() {
  Findings findings;
  VARVE_TRY(compare_accounts(findings));
  for (auto& [table, watched] : rows_) {
    VARVE_TRY(compare_rows(*table, watched, findings));
  }
  rows_.clear();
  accounts_.clear();
  watched_bytes_ = 0;
  std::ranges::sort(findings.changes, {}, [](const Found& one) {
    return std::tie(one.seq, one.change.table, one.change.uri, one.change.did);
  });
  std::vector<NotedChange> changes;
  for (Found& one : findings.changes) {
    changes.push_back(std::move(one.change));
  }
  VARVE_TRY(table_.add(changes));
  VARVE_TRY(table_.remove_notes(findings.ended_notes));
  return table_.set_notes(findings.new_notes);
}

Result<void> ChangeWatch::write_if_full() {
  if (watched_bytes_ < k_max_watched_bytes) {
    return {};
  }
  return compare();
}

Result<std::int64_t> ChangeWatch::write() {
  if (is_on()) {
    VARVE_TRY(table_.check_presence());
  }
  std::int64_t oldest_us = 0;
  if (is_on()) {
    // An application that keeps up handles this transaction's changes long before the next count.
    if (options_.counts_lists) {
      VARVE_ASSIGN(oldest_us, table_.oldest_us());
    }
    VARVE_TRY(compare());
    for (const Table* const table : new_tables_) {
      VARVE_TRY(table_.add_new_table(*table));
    }
    VARVE_TRY(table_.finish());
  }
  events_.clear();
  fetched_.reset();
  foreign_keys_.reset();
  new_tables_.clear();
  live_labels_.clear();
  rows_.clear();
  accounts_.clear();
  watched_bytes_ = 0;
  return oldest_us;
}

}  // namespace varve::database
