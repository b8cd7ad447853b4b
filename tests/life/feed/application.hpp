// SPDX-License-Identifier: MIT OR Apache-2.0
// The application of a feed's life: it deletes rows, backs its database up and restores it, and
// compares the tables with the true repositories.
#pragma once

#include <format>

#include "database/drivers/database.hpp"
#include "database/export_database.hpp"
#include "tests/life/archive/copies.hpp"
#include "tests/life/feed/consumer.hpp"
#include "tests/support.hpp"

namespace varve::test {

// The index of the version that was the latest just before this time.
inline std::size_t version_before(const std::vector<Repositories::Version>& versions,
                                  std::int64_t time_us) {
  std::size_t at = 0;
  while (at + 1 < versions.size() && versions[at + 1].time_us < time_us) {
    ++at;
  }
  return at;
}

inline bool has_value_from(const std::vector<Repositories::Version>& versions, std::size_t first,
                           const std::string& value) {
  return std::ranges::count(versions.begin() + static_cast<std::ptrdiff_t>(first), versions.end(),
                            value, &Repositories::Version::value) != 0;
}

class FeedApplication {
 public:
  // An empty `url` means SQLite.
  FeedApplication(ProductLife& life, const Repositories& truth, const std::string& url)
      : life_(life), truth_(truth) {
    options.choice.tables = {"posts", "profiles"};
    options.postgres_url = url;
    options.source.idle_exit = std::chrono::seconds(0);
    options.source.open.threads = options.source.scan.threads = 1;
    options.resync_wait = std::chrono::seconds(0);
    if (!url.empty()) {
      sql_ = must(database::open_postgres(url, "life_"));
      run("drop schema public cascade");
      run("create schema public");
      return;
    }
    options.sqlite_path = scratch_ / "app.db";
    // Each new directory ticks the clock, which must not depend on the depth of TMPDIR.
    const std::int64_t start_ns = life_.environment.now_ns();
    must(life_.disk.add_directory(scratch_.path()));
    life_.environment.set_now_ns(start_ns + 4'000'000);
    must(life_.disk.put(options.sqlite_path, {}));  // for the lock next to it
    life_.disk.settle();
    sql_ = must(database::open_sqlite(life_.disk, options.sqlite_path, "life_"));
    run("pragma synchronous = off");
  }

  // Call it just before the feed's first start.
  void consume_changes() {
    options.keeps_changes = true;
    const std::int64_t start_us = truth_.events.empty() ? 0 : truth_.events.back().time_us + 1;
    consumer_.emplace(life_, truth_, *sql_, start_us, [this](const auto& uri, const auto& value) {
      return may_be_replayed(uri, value);
    });
  }
  void see_stream_start(std::size_t event) {
    if (consumer_) {
      consumer_->see_stream_start(event);
    }
  }
  void handle_changes() {
    if (consumer_) {
      consumer_->handle_changes();
    }
  }

  // A third of all posts break it, and the remainder says which. Returns its path.
  std::string write_lexicon(std::uint64_t remainder) {
    constexpr std::uint64_t k_max_valid_event = 6000;
    std::string texts = R"("")";
    for (std::uint64_t number = 0; number < k_max_valid_event; ++number) {
      texts += number % 3 == remainder ? "" : std::format(R"(,"<{}>")", number);
    }
    const std::string path = scratch_ / "post.json";
    write_file(path, std::format(R"({{"id": "{}", "defs": {{"main": {{"type": "record", "record":
        {{"type": "object", "properties": {{"text": {{"type": "string", "enum": [{}]}}}}}}}}}}}})",
                                 k_life_posts, texts));
    return path;
  }
  // Of each post, by its CID.
  std::map<std::string, bool> validity() {
    std::map<std::string, bool> found;
    for (const auto& row : must(sql_->query("select cid, invalid from posts"))) {
      found[row[0]] = row[1].empty();
    }
    return found;
  }
  // After the feed has added that column. restore() could not take it away again.
  void use_records() {
    consumer_->has_records = true;
    saved_.reset();
  }

  void delete_rows() {
    for (const auto& [subject, value] : values()) {
      if (subject.contains(k_life_posts) && life_.one_in(2)) {
        must(sql_->run("delete from posts where uri = $1", {subject}));
        if (consumer_) {
          consumer_->forget(subject);
        }
        state_.deleted[subject] = value;
        if (listed_gaps() != 0 && was_written_since(subject, value, state_.exact_us)) {
          state_.deleted_in_gap.emplace(subject, value);
        }
        life_.tell(subject);
      }
    }
  }

  void back_up() {
    for (const std::string& table : tables()) {
      run("drop table if exists saved_" + table);
      run(std::format("create table saved_{0} as select * from {0}", table));
    }
    saved_ = state_;
  }
  void restore() {
    if (!saved_) {
      return;
    }
    for (const std::string& table : tables()) {
      run("delete from " + table);
      run(std::format("insert into {0} select * from saved_{0}", table));
    }
    state_ = *saved_;
    life_.note_outcome("restored database");
  }

  std::size_t listed_gaps() { return run("select 1 from varve_gaps").size(); }
  // The tables were exact at this time, so they lack no earlier event.
  std::int64_t exact_us() const { return state_.exact_us; }

  // The server never rests, so each subject may have any version from `time_us` on. While a gap is
  // listed, it may have any from the last exact time on.
  void judge(std::int64_t time_us) {
    if (listed_gaps() == 0) {
      state_.exact_us = time_us;
    }
    const TableValues found = values();
    for (const auto& [subject, value] : found) {
      VARVE_RULE(one_meaning, truth_.versions.contains(subject), "the tables invent " + subject);
    }
    for (const auto& [subject, versions] : truth_.versions) {
      judge(subject, versions, found.contains(subject) ? found.at(subject) : "");
    }
  }

  // `bans` is as in LifeLabeler. The last commit was between the two times.
  void judge_labels(const std::map<std::string, std::int64_t>& bans, std::int64_t since_us,
                    std::int64_t until_us) {
    const auto stored = run("select uri || ' ' || val from varve_labels");
    for (const std::string& label : stored) {
      VARVE_RULE(one_meaning, bans.contains(label) && bans.at(label) > since_us,
                 "the database still has the label " + label);
    }
    for (const auto& [label, end_us] : bans) {
      VARVE_RULE(loss_is_told, end_us <= until_us || std::ranges::count(stored, label) == 1,
                 "the database lacks the label " + label);
      if (end_us != 0 && end_us <= since_us) {
        life_.note("expired label");
      }
    }
    const auto shown = run("select uri from active_posts");
    for (const std::string& uri :
         run("select uri from posts t where not exists "
             "(select 1 from accounts a where a.did = t.did and hidden)")) {
      const bool is_banned = std::ranges::any_of(stored, [&](const std::string& label) {
        return label.starts_with(uri + ' ') || label.starts_with(Repositories::did_of(uri) + ' ');
      });
      VARVE_RULE(one_meaning, is_banned == (std::ranges::count(shown, uri) == 0),
                 "the view and the labels disagree about " + uri);
      life_.note(is_banned ? "labeled post" : "unlabeled post");
    }
  }

  std::string text() {
    std::string out;
    for (const std::string& row : run("select description from varve_gaps")) {
      out += "listed: " + row + '\n';
    }
    return out + "cursor: " + run("select cursor from varve_place").at(0) + '\n';
  }

  database::DatabaseOptions options;
  std::string archive;         // its path
  bool resyncs_revive = true;  // the rows that it has deleted
  bool has_lost_recorders_note = false;
  // What damage has taken from the archive.
  struct Losses {
    std::set<std::pair<std::string, std::string>> rows;  // subject and value
    std::set<std::string> ends;  // the accounts whose sync or deletion is among those

    bool touch(const std::string& subject, const std::string& value) const {
      return rows.contains({subject, value}) || ends.contains(Repositories::did_of(subject));
    }
  };
  Losses losses;
  Losses before_rewind;  // those up to the last damage after which the recorder resumed by time

 private:
  // What a backup has, besides the tables.
  struct State {
    TableValues deleted;  // by the application
    // Those whose time the database may still have listed as missed.
    std::set<std::pair<std::string, std::string>> deleted_in_gap;
    std::int64_t exact_us = 0;
  };

  bool was_written_since(const std::string& subject, const std::string& value,
                         std::int64_t time_us) const {
    return std::ranges::any_of(truth_.versions.at(subject), [&](const Repositories::Version& one) {
      return one.value == value && one.time_us >= time_us;
    });
  }

  bool may_be_replayed(const std::string& subject, const std::string& value) const {
    return (has_lost_recorders_note ? losses : before_rewind).touch(subject, value);
  }

  void judge(const std::string& subject, const std::vector<Repositories::Version>& versions,
             const std::string& value) {
    const std::size_t first = version_before(versions, state_.exact_us);
    const auto deleted = state_.deleted.find(subject);
    if (deleted != state_.deleted.end() && value == deleted->second) {
      // A resync sends the record again, as a new event.
      const bool is_resent =
          resyncs_revive && std::ranges::count(versions, value, &Repositories::Version::value) > 1;
      const bool is_replayed = may_be_replayed(subject, value);
      const bool is_fetched_again =
          has_lost_recorders_note && state_.deleted_in_gap.contains({subject, value});
      VARVE_RULE(told_beforehand,
                 is_resent || (is_replayed && life_.excuse("replayed loss")) ||
                     (is_fetched_again && life_.excuse("repeated fetch")),
                 std::format("the application has deleted {}, but '{}' is back", subject, value));
    } else if (deleted != state_.deleted.end() && value.empty() &&
               has_value_from(versions, first, deleted->second)) {
      life_.note("row stays deleted");
      return;
    }
    VARVE_RULE(loss_is_told, has_value_from(versions, first, value),
               std::format("the tables have '{}' for {}, and not '{}' of event {}", value, subject,
                           versions[first].value, versions[first].event + 1));
  }

  database::Database::Texts run(const std::string& text) {
    return must(sql_->run(text), text.c_str());
  }
  database::Database::Texts tables() {
    auto names = run(options.postgres_url.empty()
                         ? "select name from sqlite_master where type = 'table'"
                         : "select tablename from pg_tables where schemaname = 'public'");
    std::erase_if(names, [](const std::string& name) { return name.starts_with("saved_"); });
    return names;
  }
  TableValues values() {
    TableValues found;
    for (const std::string& row :
         run("select uri || ' ' || text from posts union all "
             "select uri || ' ' || display_name from profiles union all "
             "select did || ' ' || coalesce(status, 'active') from accounts")) {
      found[row.substr(0, row.find(' '))] = row.substr(row.find(' ') + 1);
    }
    return found;
  }

  ProductLife& life_;
  const Repositories& truth_;
  ScratchDirectory scratch_;
  std::unique_ptr<database::Database> sql_;
  std::optional<ChangeConsumer> consumer_;
  State state_;
  std::optional<State> saved_;
};

}  // namespace varve::test
