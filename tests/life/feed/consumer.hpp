// SPDX-License-Identifier: MIT OR Apache-2.0
// The part of a feed's application that knows only varve_changes. It looks up what each change
// names, and keeps a copy of the views. All its state is in the database, and is restored with it.
#pragma once

#include <algorithm>
#include <format>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "database/drivers/database.hpp"
#include "tests/life/archive/network.hpp"

namespace varve::test {

class ChangeConsumer {
 public:
  using VersionTest = std::function<bool(const std::string& uri, const std::string& value)>;

  // `start_us`: no event before it is live.
  ChangeConsumer(ProductLife& life, const Repositories& truth, database::Database& sql,
                 std::int64_t start_us, VersionTest may_be_replayed)
      : life_(life),
        truth_(truth),
        sql_(sql),
        start_us_(start_us),
        may_be_replayed_(std::move(may_be_replayed)) {
    query("create table copied (uri text primary key, did text, value text)");
    query("create table handled (id bigint primary key, uri text, is_live_record integer)");
  }

  // The application has deleted this row itself. FeedApplication judges whether it may return.
  void forget(const std::string& uri) {
    forgotten_.insert(uri);
    query("delete from copied where uri = $1", {uri});
    query(
        "update handled set is_live_record = 0 where id = "
        "(select max(id) from handled where uri = $1 and is_live_record = 1)",
        {uri});
  }

  // The stream no longer has the events before this one. Only a resync's events share a time.
  void see_stream_start(std::size_t first) {
    const auto& events = truth_.events;
    for (std::size_t at = first;
         first != 0 && at < events.size() && events[at].time_us == events[first - 1].time_us;
         ++at) {
      without_sync_.insert(at);
    }
  }

  void handle_changes() {
    query("begin");
    judge_counting();
    for (const auto& change :
         query("select id, table_name, uri, did, action, (select 1 where live) "
               "from varve_changes order by id")) {
      handle(change[0], change[1], change[2], change[3], change[4], !change[5].empty());
    }
    query("delete from varve_changes");
    query("commit");
    const auto shown =
        query(rows_of("posts") + " union all " + rows_of("profiles") + " order by 1");
    const auto copied = query("select uri, did, value from copied order by 1");
    const auto [ours, theirs] = std::ranges::mismatch(copied, shown);
    VARVE_RULE(one_meaning, copied == shown,
               std::format("the copy has {}, and the views have {}",
                           ours == copied.end() ? "no more" : (*ours)[0] + ' ' + (*ours)[2],
                           theirs == shown.end() ? "no more" : (*theirs)[0] + ' ' + (*theirs)[2]));
  }

  bool has_records = false;  // the tables have the column `record`

 private:
  database::Database::Rows query(const std::string& text,
                                 const database::Database::Texts& values = {}) {
    return must(sql_.query(text, values), text.c_str());
  }

  std::string rows_of(const std::string& table) const {
    return std::format("select uri, did, cid{} from active_{}",
                       has_records ? " || coalesce(cast(record as text), '')" : "", table);
  }

  void handle(const std::string& id, const std::string& table, const std::string& uri,
              const std::string& did, const std::string& action, bool is_live) {
    VARVE_RULE(one_meaning, query("select 1 from handled where id >= " + id).empty(),
               "the id " + id + " does not increase");
    const bool is_live_record = is_live && (action == "create" || action == "update");
    query(std::format("insert into handled values ({}, $1, {:d})", id, is_live_record), {uri});
    life_.note((is_live ? "live " : "other ") + action);
    if (is_live_record) {
      judge_live(uri);
    }
    if (table != "accounts") {
      query("delete from copied where uri = $1", {uri});
      query("insert into copied " + rows_of(table) + " where uri = $1", {uri});
      return;
    }
    query("delete from copied where did = $1", {did});
    for (const char* const each : {"posts", "profiles"}) {
      query("insert into copied " + rows_of(each) + " where did = $1", {did});
    }
  }

  // A counter adds for a `create` without `old`, and subtracts for a `delete`, so neither may come
  // twice. It counts an account again if that is hidden or shown.
  void judge_counting() {
    std::map<std::string, bool> is_counted;
    for (const auto& change :
         query("select uri, action, (select 1 where c.old is not null), (select 1 from copied "
               "where uri = c.uri) from varve_changes c where did not in (select did from "
               "varve_changes where uri is null) order by id")) {
      const std::string& action = change[1];
      const bool has_old = !change[2].empty();
      bool& counted = is_counted.try_emplace(change[0], !change[3].empty()).first->second;
      VARVE_RULE(one_meaning, has_old || action == "create", change[0] + " lacks `old`");
      VARVE_RULE(one_meaning,
                 counted == (has_old && action != "erase") || forgotten_.contains(change[0]),
                 std::format("{} has the change {}, although it was {}in its view", change[0],
                             action, counted ? "" : "not "));
      counted = action == "create" || action == "update";
    }
  }

  // Each version that was written since the start allows one live change. A resync only repeats a
  // version, and a history has older ones. But only its `sync` shows that a create is a repeat.
  void judge_live(const std::string& uri) {
    std::set<std::string> values{""};
    std::size_t written = 0;
    std::size_t unmarked = 0;
    std::size_t replayed = 0;
    for (const Repositories::Version& version : truth_.versions.at(uri)) {
      written += values.insert(version.value).second && version.time_us >= start_us_ ? 1U : 0U;
      replayed += !version.value.empty() && may_be_replayed_(uri, version.value) ? 1U : 0U;
      unmarked += !version.value.empty() && without_sync_.contains(version.event) ? 1U : 0U;
    }
    const auto live = query("select 1 from handled where uri = $1 and is_live_record = 1", {uri});
    VARVE_RULE(
        told_beforehand,
        live.size() <= written ||
            (live.size() <= written + unmarked && life_.excuse("resync without its start")) ||
            (live.size() <= written + unmarked + replayed && life_.excuse("replayed loss")),
        std::format("{} has had {} live changes, but only {} writes since the start", uri,
                    live.size(), written));
  }

  ProductLife& life_;
  const Repositories& truth_;
  database::Database& sql_;
  const std::int64_t start_us_;
  const VersionTest may_be_replayed_;
  std::set<std::string> forgotten_;     // the application has deleted their rows at some time
  std::set<std::size_t> without_sync_;  // the events of resyncs whose start the stream has dropped
};

}  // namespace varve::test
