// SPDX-License-Identifier: MIT OR Apache-2.0
// In varve_author_checks, `attempts` counts the lookups since the last complete one, or since the
// event that made the account due. Such an event stores its time negated, so the latest goes first.
#include "database/rows/author_table.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"
#include "database/drivers/foreign_keys.hpp"
#include "exports/export_target.hpp"
#include "model/bluesky_types.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_authors_table = "authors";
constexpr std::string_view k_author_checks_table = "varve_author_checks";
constexpr std::string_view k_author_bans_table = "varve_author_bans";

constexpr std::chrono::microseconds k_author_fresh_time = std::chrono::minutes(10);
// A day less than a week, for a queue or an outage.
constexpr std::chrono::microseconds k_author_check_interval = std::chrono::days(6);
// Shorter than the pause between two commits of a quiet feed.
constexpr std::chrono::microseconds k_label_search_interval = std::chrono::seconds(4);
// It doubles with each attempt, to about six hours.
constexpr std::chrono::microseconds k_first_author_pause = std::chrono::seconds(10);
constexpr int k_max_author_pause_doublings = 11;
// Of one transaction. Records wait for them, but a distant database must still make progress.
constexpr std::chrono::milliseconds k_answer_storing_time(10);
constexpr std::size_t k_min_stored_answers = 16;
constexpr std::size_t k_max_stored_answers = 400;

void note_did(std::set<std::string>& dids, std::string_view did) {
  if (did.starts_with("did:") && did.size() <= k_max_indexed_key_bytes) {
    std::string scratch;
    dids.emplace(stored_key(did, scratch));
  }
}

}  // namespace

// Bluesky's own types would make the whole network an author.
bool AuthorTable::makes_authors(const Table& table) {
  return !model::is_bluesky_type(table.collection);
}

std::int64_t AuthorTable::now_us() const {
  return source_ != nullptr ? source_->now_us() : io::system_environment().now_us();
}

std::string AuthorTable::with_keys(std::string_view statement) const {
  return base::format("{} did {}", statement, database_.dialect().is_key);
}

Result<void> AuthorTable::open(AuthorSource* source, bool has_loaded) {
  source_ = source;
  authors_ = layout_.own(k_authors_table);
  checks_ = layout_.own(k_author_checks_table);
  const auto rival =
      std::ranges::find(layout_.tables, layout_.own_name(k_authors_table), &Table::name);
  if (rival != layout_.tables.end()) {
    if (source == nullptr) {
      return {};
    }
    return exports::usage_error(
        base::format("--app keeps handles in the table {}; give that record "
                     "type another name with --table NAME={}",
                     rival->name, rival->collection));
  }
  if (source == nullptr) {
    VARVE_ASSIGN(const bool has_checks, layout_.has_own(database_, k_author_checks_table));
    VARVE_ASSIGN(const bool has_authors, layout_.has_own(database_, k_authors_table));
    if (!has_checks || !has_authors) {
      return {};
    }
  }
  VARVE_ASSIGN(const bool lacks_authors,
               layout_.prepare_own(database_, k_authors_table,
                                   "did text not null primary key, handle text unique, "
                                   "display_name text, description text, avatar_cid text, pds text",
                                   "(pds)"));
  VARVE_ASSIGN(const bool lacks_checks,
               layout_.prepare_own(database_, k_author_checks_table,
                                   "did text primary key, due_us bigint not null, asked_us bigint "
                                   "not null default 0, attempts integer not null default 0",
                                   "(due_us)"));
  bans_ = layout_.own(k_author_bans_table);
  VARVE_TRY(layout_.prepare_own(database_, k_author_bans_table, "did text primary key",
                                "(did) where did = ''"));
  exists_ = true;
  VARVE_ASSIGN(const auto deleted,
               database_.run(base::format("select did from {} c where not exists (select 1 from {} "
                                          "a where a.did = c.did)",
                                          checks_, authors_)));
  changed_.insert(deleted.begin(), deleted.end());
  // Each start tries the unfinished lookups again.
  VARVE_TRY(database_.run(
      base::format("update {} set due_us = 0 where attempts > 0 and due_us > 0", checks_)));
  if (has_loaded || lacks_authors || lacks_checks) {
    return add_all();
  }
  return {};
}

Result<void> AuthorTable::doubt_accounts_of(const std::string& quoted_table) {
  VARVE_ASSIGN(const auto dids, database_.run("select distinct did from " + quoted_table));
  for (const std::string& did : dids) {
    note_did(removers_, did);
  }
  return {};
}

Result<void> AuthorTable::add_all() {
  for (const Table& table : layout_.tables) {
    VARVE_TRY(see_loaded_table(table));
  }
  return doubt_accounts_of(authors_);
}

Result<void> AuthorTable::see_loaded_table(const Table& table) {
  if (!exists_ || !makes_authors(table)) {
    return {};
  }
  return doubt_accounts_of(base::in_quotes(table.name));
}

void AuthorTable::see_records(const Table& table, std::span<const SqlRow> rows) {
  if (exists_ && makes_authors(table)) {
    for (const SqlRow& one : rows) {
      note_did(writers_, one.batch->columns[store::k_feed_did].bytes(one.row));
    }
  }
}

void AuthorTable::see_removals(const Table& table, std::span<const std::string> uris) {
  constexpr std::string_view k_scheme = "at://";
  if (!exists_ || !makes_authors(table)) {
    return;
  }
  for (std::string_view uri : uris) {
    uri.remove_prefix(uri.starts_with(k_scheme) ? k_scheme.size() : uri.size());
    note_did(removers_, uri.substr(0, uri.find('/')));
    note_did(writers_, uri.substr(0, uri.find('/')));
  }
}

void AuthorTable::see_accounts(const PendingAccounts& accounts) {
  if (exists_) {
    for (const auto& [did, account] : accounts) {
      note_did(changed_, did);
    }
  }
}

void AuthorTable::see_labels(std::span<const std::string> subjects) {
  if (exists_) {
    for (const std::string& subject : subjects) {
      note_did(changed_, subject);
    }
  }
}

Result<void> AuthorTable::doubt_all() {
  if (exists_) {
    VARVE_TRY(
        database_.run("update " + checks_ + " set due_us = 1, attempts = 0 where due_us > 1"));
    next_due_us_ = 0;
  }
  return {};
}

// Returns false if a constraint or trigger of the application refuses the change.
Result<bool> AuthorTable::attempt(const std::function<Result<Database::Texts>()>& change) {
  VARVE_TRY(database_.run("savepoint varve_author"));
  const Result<Database::Texts> done = change();
  if (!done) {
    if (failure_of(done.error()) != Failure::bad_row ||
        !database_.run("rollback to varve_author")) {
      return std::unexpected(done.error());
    }
    refusal = done.error().message;
  }
  VARVE_TRY(database_.run("release varve_author"));
  return done.has_value();
}

// Returns the DIDs for which it was refused.
Result<Database::Texts> AuthorTable::change_each(const std::string& statement,
                                                 const Database::Texts& dids) {
  Database::Texts refused;
  if (dids.empty()) {
    return refused;
  }
  VARVE_ASSIGN(const bool has_all, attempt([&] { return database_.for_keys(statement, dids); }));
  for (std::size_t at = 0; at < dids.size() && !has_all; ++at) {
    VARVE_ASSIGN(const bool is_done,
                 attempt([&] { return database_.for_keys(statement, {&dids[at], 1}); }));
    if (!is_done) {
      refused.push_back(dids[at]);
    }
  }
  return refused;
}

Result<void> AuthorTable::add_checks(const Database::Texts& dids) {
  static const Schema schema{{{.name = "did"}, {.name = "due_us", .type = ColumnType::int64}}};
  const std::int64_t due_us = -now_us();
  BatchBuilder builder(schema);
  Batch batch;
  std::vector<SqlRow> rows;
  for (const std::string& did : dids) {
    builder.add_bytes(0, did);
    builder.add_i64(1, due_us);
    builder.end_row();
    rows.push_back({&batch, rows.size()});
  }
  batch = builder.finish();
  return database_.insert({layout_.own_name(k_author_checks_table),
                           {{"did", SqlType::key, 0}, {"due_us", SqlType::integer, 1}}},
                          rows, {"on conflict (did) do nothing"});
}

// For those of the accounts that have a check.
Result<void> AuthorTable::add_rows(const Database::Texts& dids) {
  VARVE_TRY(
      change_each(with_keys(base::format("insert into {0} (did) select did from {1} c where "
                                         "not exists (select 1 from {0} a where a.did = c.did) and",
                                         authors_, checks_)),
                  dids));
  return {};
}

Result<void> AuthorTable::add_ahead_of(const Table& table, std::span<const SqlRow> rows) {
  if (!exists_ || !makes_authors(table) || rows.empty()) {
    return {};
  }
  if (!is_referenced_.has_value()) {
    VARVE_ASSIGN(const auto keys, read_foreign_keys(database_));
    is_referenced_ =
        std::ranges::count(keys, layout_.own_name(k_authors_table), &ForeignKey::parent) != 0;
  }
  if (is_referenced_ == false) {
    return {};
  }
  Dids writers;
  for (const SqlRow& one : rows) {
    note_did(writers, one.batch->columns[store::k_feed_did].bytes(one.row));
  }
  const Database::Texts dids(writers.begin(), writers.end());
  removers_.merge(writers);
  if (!dids.empty()) {
    VARVE_TRY(add_checks(dids));
  }
  return add_rows(dids);
}

// Of these accounts, those that are hidden or labeled, or have no row.
Result<void> AuthorTable::remove_absent(const Database::Texts& dids) {
  std::vector<std::string> has_rows{"1 = 0"};
  for (const Table& table : layout_.tables) {
    if (makes_authors(table)) {
      has_rows.push_back(base::format("exists (select 1 from {} t where t.did = c.did)",
                                      base::in_quotes(table.name)));
    }
  }
  const std::string is_author = base::join(has_rows, " or ");
  const std::string is_labeled = layout_.is_labeled("c.did");
  VARVE_TRY(database_.for_keys(
      with_keys(base::format("insert into {} select did from {} c where ({}) and {} and", bans_,
                             checks_, is_author, is_labeled)) +
          " on conflict do nothing",
      dids));
  const std::string remove =
      with_keys(base::format("delete from {} as c where (not ({}) or {} or "
                             "exists (select 1 from {} a where a.did = c.did and a.hidden)) and",
                             checks_, is_author, is_labeled, layout_.own("accounts")));
  VARVE_ASSIGN(const auto absent, database_.for_keys(remove + " returning did", dids));
  VARVE_ASSIGN(const auto kept,
               change_each(with_keys("delete from " + authors_ + " where"), absent));
  // The application refers to these rows, which must not show the account all the same.
  VARVE_TRY(change_each(with_keys("update " + authors_ +
                                  " set handle = null, display_name = null, description = null, "
                                  "avatar_cid = null, pds = null where"),
                        kept));
  return {};
}

Result<void> AuthorTable::search_labels_if_due() {
  const std::int64_t time_us = now_us();
  if (searched_us_ && std::abs(time_us - *searched_us_) < k_label_search_interval.count()) {
    return {};
  }
  searched_us_ = time_us;
  const std::string is_labeled = layout_.is_labeled("c.did");
  for (const std::string& statement :
       {base::format("select did from {} c where {}", checks_, is_labeled),
        base::format("delete from {} as c where not {} returning did", bans_, is_labeled)}) {
    VARVE_ASSIGN(const auto dids, database_.run(statement));
    changed_.insert(dids.begin(), dids.end());
  }
  return {};
}

Result<void> AuthorTable::follow_changes() {
  VARVE_TRY(search_labels_if_due());
  const std::int64_t time_us = now_us();
  Dids doubted = std::exchange(removers_, {});
  Dids due = std::exchange(writers_, {});
  if (!due.empty()) {
    VARVE_ASSIGN(const auto fresh,
                 database_.for_keys(with_keys(base::format(
                                        "select did from {} where (due_us <= 0 or asked_us "
                                        "between {} and {}) and",
                                        checks_, time_us - k_author_fresh_time.count(), time_us)),
                                    Database::Texts(due.begin(), due.end())));
    for (const std::string& did : fresh) {
      due.erase(did);
    }
  }
  due.merge(std::exchange(changed_, {}));
  doubted.insert(due.begin(), due.end());
  if (doubted.empty()) {
    return {};
  }
  const Database::Texts dids(doubted.begin(), doubted.end());
  VARVE_TRY(add_checks(dids));
  VARVE_TRY(remove_absent(dids));
  VARVE_TRY(add_rows(dids));
  VARVE_TRY(database_.for_keys(
      with_keys(base::format("update {} set due_us = {}, attempts = 0 where", checks_, -time_us)),
      Database::Texts(due.begin(), due.end())));
  next_due_us_ = 0;
  return {};
}

// A row is written only if it changes, for the application's triggers.
Result<Database::Texts> AuthorTable::store(const AuthorAnswer& answer) {
  const auto run = [&](std::string_view statement, const Database::Texts& parameters) {
    return database_.run(
        base::format_runtime(statement, authors_, database_.dialect().differs, checks_),
        parameters);
  };
  // A row without a check is one that remove_absent() has blanked since the lookup began.
  const auto fill = [&](const std::string& update, const Database::Texts& parameters) {
    return run(update + " and exists (select 1 from {2} c where c.did = {0}.did)", parameters);
  };
  switch (answer.kind) {
    case AuthorAnswer::Kind::document:
      VARVE_TRY(run("update {0} set handle = null where did = $1 and handle <> $2",
                    {answer.did, answer.handle}));
      return fill("update {0} set pds = nullif($1, '') where did = $2 and pds {1} nullif($1, '')",
                  {answer.pds, answer.did});
    case AuthorAnswer::Kind::handle:
      VARVE_TRY(run("update {0} set handle = null where handle = $1 and did <> $2",
                    {answer.handle, answer.did}));
      return fill(
          "update {0} set handle = nullif($1, '') where did = $2 and handle {1} nullif($1, '')",
          {answer.handle, answer.did});
    case AuthorAnswer::Kind::profile:
      return fill(
          "update {0} set display_name = nullif($1, ''), description = nullif($2, ''), avatar_cid "
          "= nullif($3, '') where did = $4 and (display_name, description, avatar_cid) {1} "
          "(nullif($1, ''), nullif($2, ''), nullif($3, ''))",
          {answer.display_name, answer.description, answer.avatar_cid, answer.did});
    case AuthorAnswer::Kind::complete:
      break;
  }
  return database_.run(
      base::format("update {} set due_us = {}, attempts = 0 where did = $1 and asked_us = {} and "
                   "attempts > 0",
                   checks_, answer.asked_us + k_author_check_interval.count(), answer.asked_us),
      {answer.did});
}

Result<void> AuthorTable::ask_due() {
  const std::int64_t time_us = now_us();
  const std::int64_t due_us = std::min(time_us, last_due_us_);
  const std::size_t capacity = source_->capacity();
  if (due_us < next_due_us_ || capacity == 0) {
    return {};
  }
  VARVE_ASSIGN(const auto due,
               database_.run(base::format("select did from {} where due_us <= {} order by due_us "
                                          "limit {}",
                                          checks_, due_us, capacity)));
  VARVE_TRY(remove_absent(due));  // the application may have deleted their rows
  const std::string postpone = with_keys(base::format(
      "update {0} set asked_us = {1}, attempts = attempts + 1, due_us = {1} + cast({2} as bigint) "
      "* (1 << case when attempts < {3} then attempts else {3} end) where",
      checks_, time_us, k_first_author_pause.count(), k_max_author_pause_doublings));
  VARVE_ASSIGN(const auto asked, database_.query_keys(postpone + " returning did, attempts", due));
  for (const Database::Texts& row : asked) {
    source_->ask(row[0], time_us, row[1] == "1");
  }
  VARVE_ASSIGN(const auto next, database_.run("select min(due_us) from " + checks_));
  next_due_us_ = base::whole_number<std::int64_t>(next.at(0)).value_or(INT64_MAX);
  return {};
}

Result<void> AuthorTable::write() {
  if (!exists_) {
    return {};
  }
  VARVE_TRY(follow_changes());
  if (source_ == nullptr) {
    return {};
  }
  const auto deadline = std::chrono::steady_clock::now() + k_answer_storing_time;
  stored_answers_ = 0;
  for (const AuthorAnswer& answer : source_->answers(k_max_stored_answers)) {
    VARVE_TRY(attempt([&] { return store(answer); }));
    if (++stored_answers_ >= k_min_stored_answers && std::chrono::steady_clock::now() > deadline) {
      break;
    }
  }
  return ask_due();
}

void AuthorTable::committed() {
  is_referenced_.reset();
  if (stored_answers_ != 0) {
    source_->acknowledge(std::exchange(stored_answers_, 0));
  }
}

bool AuthorTable::has_news() const {
  return exists_ && source_ != nullptr &&
         (!source_->answers(1).empty() ||
          (next_due_us_ <= std::min(now_us(), last_due_us_) && source_->capacity() != 0));
}

bool AuthorTable::finish() {
  if (!exists_ || source_ == nullptr) {
    return false;
  }
  last_due_us_ = std::min(last_due_us_, now_us());
  return source_->is_busy() || next_due_us_ <= last_due_us_;
}

}  // namespace varve::database
