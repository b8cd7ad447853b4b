// SPDX-License-Identifier: MIT OR Apache-2.0
// The change feed as JSON Lines. With `active-only`, hiding an account ends its records, and its
// return restates those that the store still has.
#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "engine/function_sink.hpp"
#include "engine/json_line.hpp"
#include "model/json_column.hpp"
#include "model/table_options.hpp"
#include "store/change_feed.hpp"

namespace varve::store {

namespace {

class ChangeLines {
 public:
  using Kind = model::Change::Kind;

  ChangeLines(ChangeFeed feed, RenderOptions render, bool with_accounts, bool active_only)
      : feed_(std::move(feed)),
        render_(std::move(render)),
        with_accounts_(with_accounts),
        active_only_(active_only) {}

  Result<void> append(const Batch& log, std::string& out, FindingSink& findings) {
    VARVE_TRY(recall(log, findings));
    model::JsonLine line(out, render_);
    return feed_.decode(log, [&](const model::Change& change, const FeedRow& row) -> Result<void> {
      last_seq_ = change.seq;
      if (!change.is_of_record()) {
        return write_account(change, line, findings);
      }
      if (row.batch && !hidden_.contains(change.did)) {
        write_record(change.kind, feed_.tables()[row.table], *row.batch, row.row, line);
      }
      return {};
    });
  }

 private:
  static void write_kind(Kind kind, model::JsonLine& line) {
    constexpr std::array k_words{"create",  "update", "create_resync", "delete",
                                 "account", "sync",   "status",        "identity"};
    line.text("kind", k_words.at(static_cast<std::size_t>(kind)));
  }

  static void write_record(Kind kind, const FeedTable& table, const Batch& batch, std::size_t row,
                           model::JsonLine& line) {
    write_kind(kind, line);
    line.text("$table", table.name);  // no column can have this name
    for (std::size_t i = 0; i < batch.columns.size(); ++i) {
      const Field& field = batch.schema->fields[i];
      const Column& column = batch.columns[i];
      if (column.layout == Column::Layout::absent || (kind == Kind::remove && i >= k_feed_keys)) {
        continue;
      }
      if (!column.is_null(row) && model::is_json_column(field)) {
        line.key(field.name) += column.bytes(row);
      } else {
        line.column(batch, i, row);
      }
    }
    line.end_line();
  }

  static void write_marker(Kind kind, const model::Change& change, model::JsonLine& line) {
    const auto text_or_null = [&](std::string_view name, std::string_view value) {
      if (value.empty()) {
        line.key(name) += "null";
      } else {
        line.text(name, value);
      }
    };
    write_kind(kind, line);
    line.text("did", change.did);
    line.number("seq", change.seq);
    line.number("witnessed_at", change.witnessed_at);
    if (kind == Kind::identity) {
      text_or_null("handle", change.handle);
    } else if (kind == Kind::status) {
      line.key("active") += change.active == true ? "true" : "false";
      text_or_null("status", change.status);
      line.key("hidden") += change.hidden ? "true" : "false";
    }
    line.end_line();
  }

  // Whether the change hides an account or lets it return.
  bool note_status(const model::Change& change) {
    return active_only_ && change.active.has_value() &&
           (change.hidden ? hidden_.emplace(change.did).second
                          : hidden_.erase(std::string(change.did)) != 0);
  }

  Result<void> write_account(const model::Change& change, model::JsonLine& line,
                             FindingSink& findings) {
    if (with_accounts_ && (change.kind == Kind::identity || change.active.has_value())) {
      write_marker(change.active.has_value() ? Kind::status : Kind::identity, change, line);
    }
    const bool turned = note_status(change);
    if (change.kind == Kind::end || change.kind == Kind::reset) {
      write_marker(change.kind, change, line);
    } else if (turned && change.hidden) {
      write_marker(Kind::end, change, line);
    } else if (turned) {
      for (const FeedTable& table : feed_.tables()) {
        VARVE_TRY(restate(change, table, line, findings));
      }
    }
    return {};
  }

  // A record that has changed since the return follows later in the log.
  Result<void> restate(const model::Change& change, const FeedTable& table, model::JsonLine& line,
                       FindingSink& findings) const {
    model::FunctionSink sink([&](const Batch& batch) {
      for (std::size_t row = 0; row < batch.rows; ++row) {
        if (batch.columns[k_feed_did].bytes(row) == change.did) {
          write_record(Kind::restate, table, batch, row, line);
        }
      }
      return true;
    });
    model::Snapshot snapshot;
    Predicate rows;
    rows.seq_last = change.seq;
    rows.terms = {{"did", std::string(change.did)}};
    auto done = feed_.scan_live(snapshot, table, rows, sink, findings);
    if (!done && done.error().code == ErrorCode::invalid_argument) {
      rows.terms.clear();  // the filter refuses a malformed DID, which a store may contain
      return feed_.scan_live(snapshot, table, rows, sink, findings);
    }
    return done;
  }

  // At the start, and if the log went back: reads the earlier rows that affect the coming ones.
  Result<void> recall(const Batch& log, FindingSink& findings) {
    const Column& seqs = log.columns[static_cast<std::size_t>(log.schema->find("seq"))];
    if (seqs.value<std::uint64_t>(0) > last_seq_) {
      return {};
    }
    const model::Change first = feed_.tables().front().decoder->changes(log).front();
    Predicate rows;
    rows.seq_last = std::max<std::uint64_t>(first.seq, 1) - 1;
    rows.terms = {{"kind", "sync"}, {"kind", "account"}};
    if (!active_only_) {
      rows.since_us = first.witnessed_at;  // all rows of a resync have one time
    }
    hidden_.clear();
    model::Snapshot snapshot;
    const auto note = [&](const model::Change& change, const FeedRow&) {
      note_status(change);
      return Result<void>();
    };
    FindingList ignored(0);  // without the option, earlier damage cannot change the tables
    return feed_.replay(snapshot, rows, note, active_only_ ? findings : ignored);
  }

  ChangeFeed feed_;
  RenderOptions render_;
  bool with_accounts_;
  bool active_only_;
  std::set<std::string, std::less<>> hidden_;  // empty without `active_only_`
  std::uint64_t last_seq_ = UINT64_MAX;
};

}  // namespace

Result<void> print_changes(const Format& format, io::FileSystem& files, const TableChoice& choice,
                           bool with_accounts, FollowRequest& request) {
  std::vector<FilterTerm>& terms = request.scan.predicate.terms;
  const auto loses_changes = [](const FilterTerm& term) {
    return term.name == "kind" || term.name == "collection";
  };
  if (std::ranges::any_of(terms, loses_changes) || !request.render.as.empty() ||
      request.render.payload != PayloadForm::json) {
    return fail(ErrorCode::invalid_argument, "usage",
                "--kind, --collection, --as and --payload do not apply to the changes of tables");
  }
  const bool active_only = request.scan.options.erase(model::k_active_only_option) != 0;
  request.open.options.erase(model::k_active_only_option);
  VARVE_ASSIGN(ChangeFeed feed, ChangeFeed::open(format, files, request, choice));
  for (const FeedTable& table : feed.tables()) {
    terms.push_back({"collection", table.decoder->collection()});
  }
  request.convert = std::bind_front(
      &ChangeLines::append,
      std::make_shared<ChangeLines>(std::move(feed), request.render, with_accounts, active_only));
  return {};
}

}  // namespace varve::store
