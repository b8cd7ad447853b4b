// SPDX-License-Identifier: MIT OR Apache-2.0
// The change feed as JSON Lines. With `active-only`, hiding an account ends its records, and its
// return restates those that the store still has.
//
// 1. While the live records of all accounts fit in memory, they are kept as they pass, so a return
//    reads nothing.
// 2. After that, a return looks ahead for the next ones, and reads the earlier records of as many
//    of those accounts as fit. Together that is one more pass. Their later records are kept as they
//    pass.
// 3. An account that does not fit alone is printed as it is read.
#include <algorithm>
#include <array>
#include <map>
#include <unordered_map>
#include <utility>

#include "engine/function_sink.hpp"
#include "engine/json_line.hpp"
#include "model/hidden_accounts.hpp"
#include "model/json_column.hpp"
#include "model/table_options.hpp"
#include "store/change_feed.hpp"

namespace varve::store {

namespace {

// Of one scan for returning accounts, and of the lines that wait for the output.
constexpr std::size_t k_max_returning_accounts = 100'000;
constexpr std::uint64_t k_max_restated_bytes = std::uint64_t{128} << 20;
constexpr std::size_t k_max_waiting_bytes = std::size_t{1} << 20;
// What a container and the allocator add to a kept account or record.
constexpr std::uint64_t k_kept_node_bytes = 160;

class ChangeLines {
 public:
  using Kind = model::Change::Kind;

  ChangeLines(ChangeFeed feed, const FollowRequest& request, bool with_accounts, bool active_only)
      : feed_(std::move(feed)),
        render_(request.render),
        max_restated_bytes_(std::min(request.scan.max_memory_bytes / 4, k_max_restated_bytes)),
        terms_(request.scan.predicate.terms),
        with_accounts_(with_accounts),
        active_only_(active_only) {}

  Result<void> append(const Batch& log, FollowLines& out, FindingSink& findings) {
    VARVE_TRY(recall(log, findings));
    model::JsonLine line(out.text, render_);
    return feed_.decode(log, [&](const model::Change& change, const FeedRow& row) -> Result<void> {
      last_seq_ = change.seq;
      keep(change, row);
      if (!change.is_of_record()) {
        return write_account(change, line) ? restate(change, out, findings) : Result<void>();
      }
      if (row.batch && !hidden_.contains(change.did)) {
        write_record(change.kind, feed_.tables()[row.table], *row.batch, row.row, line);
      }
      return {};
    });
  }

 private:
  // The live records of an account.
  struct Kept {
    using Line = std::pair<std::uint64_t, std::string>;              // with the record's seq
    std::uint64_t last_seq = UINT64_MAX;                             // of its last known return
    std::map<std::pair<std::size_t, std::string>, Line> lines = {};  // by table and key
    std::uint64_t bytes = 0;
  };
  using ChangeVisit = std::function<bool(const model::Change&, const FeedRow&)>;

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

  // Returns whether the account has returned.
  bool write_account(const model::Change& change, model::JsonLine& line) {
    if (with_accounts_ && (change.kind == Kind::identity || change.active.has_value())) {
      write_marker(change.active.has_value() ? Kind::status : Kind::identity, change, line);
    }
    const bool turned = active_only_ && hidden_.apply(change);
    if (change.kind == Kind::end || change.kind == Kind::reset) {
      write_marker(change.kind, change, line);
      return false;
    }
    if (turned && change.hidden) {
      write_marker(Kind::end, change, line);
    }
    return turned && !change.hidden;
  }

  void forget(const std::string& did) {
    if (const auto account = kept_.extract(did)) {
      kept_bytes_ -= account.mapped().bytes;
    }
  }
  void forget_all() {
    kept_ = decltype(kept_)();
    returning_.clear();
    kept_bytes_ = 0;
    keeps_all_ = false;
  }

  // Applies a change to the kept records. The accounts that return last are dropped until the rest
  // fit.
  void keep(const model::Change& change, const FeedRow& row) {
    if (!keeps_all_ && (kept_.empty() || !kept_.contains(std::string(change.did)))) {
      return;
    }
    Kept& account = kept_[std::string(change.did)];
    kept_bytes_ -= account.bytes;
    if (change.kind == Kind::end || change.kind == Kind::reset || account.lines.empty()) {
      account.lines.clear();
      account.bytes = k_kept_node_bytes + change.did.size();
    }
    if (row.batch) {
      const std::pair key(row.table, std::string(change.rkey));
      const std::uint64_t node_bytes = k_kept_node_bytes + change.rkey.size();
      if (const auto old = account.lines.extract(key)) {
        account.bytes -= node_bytes + old.mapped().second.size();
      }
      if (change.is_put()) {
        rendered_.clear();
        model::JsonLine line(rendered_, render_);
        write_record(Kind::restate, feed_.tables()[row.table], *row.batch, row.row, line);
        account.lines.try_emplace(key, change.seq, rendered_);
        account.bytes += node_bytes + rendered_.size();
      }
    }
    kept_bytes_ += account.bytes;
    for (; kept_bytes_ > max_restated_bytes_ && !returning_.empty(); returning_.pop_back()) {
      forget(returning_.back());
    }
    if (kept_bytes_ > max_restated_bytes_) {
      forget_all();
    }
  }

  // Visits the changes before this seq, while `visit` returns true. An unsealed segment has no
  // index, so only the row of that seq ends the scan early.
  Result<void> replay_before(std::uint64_t seq, Predicate rows, const ChangeVisit& visit,
                             FindingSink& findings) {
    rows.seq_last = seq;
    bool has_ended = false;
    const auto take = [&](const model::Change& change, const FeedRow& row) -> Result<void> {
      has_ended = change.seq >= seq || !visit(change, row);
      return has_ended ? fail(ErrorCode::limit, "ended", "") : Result<void>();
    };
    model::Snapshot snapshot;
    const Result<void> done = feed_.replay(snapshot, std::move(rows), take, findings);
    return has_ended ? Result<void>() : done;
  }

  // Calls `read` for the rows of these accounts, and perhaps of others.
  Result<void> read_accounts(const std::vector<std::string>& dids,
                             const std::function<Result<void>(Predicate)>& read) const {
    Predicate rows;
    for (const std::string& did : dids) {
      rows.terms.push_back({"did", did});
    }
    const Result<void> done = read(rows);
    // The filter refuses a malformed DID, which a store may contain.
    return done || done.error().code != ErrorCode::invalid_argument ? done : read({});
  }

  // Starts to keep the account of this return, and those of the next ones.
  Result<void> prepare_returns(const model::Change& first, FindingSink& findings) {
    const auto expect = [this](const model::Change& change) {
      const auto [account, is_new] = kept_.try_emplace(std::string(change.did));
      account->second.last_seq = change.seq;
      returning_.insert(returning_.end(), is_new ? 1 : 0, account->first);
    };
    forget_all();
    expect(first);
    model::HiddenSet later;
    const auto note = [&](const model::Change& change, const FeedRow&) {
      if ((later.apply(change) || hidden_.contains(change.did)) && change.kind == Kind::status &&
          change.active && !change.hidden) {
        expect(change);
      }
      return returning_.size() < k_max_returning_accounts;
    };
    Predicate ahead;
    ahead.terms = terms_;
    ahead.seq_first = std::min(first.seq, UINT64_MAX - 1) + 1;
    ahead.terms.push_back({"kind", "account"});
    FindingList ignored(0);  // the run reports damage when it gets there
    VARVE_TRY(replay_before(UINT64_MAX, ahead, note, ignored));
    const auto take = [this](const model::Change& change, const FeedRow& row) {
      keep(change, row);
      return !kept_.empty();
    };
    return read_accounts(returning_, [&](Predicate rows) {
      return replay_before(first.seq, std::move(rows), take, findings);
    });
  }

  static Result<bool> spill(FollowLines& out) {
    return out.text.size() < k_max_waiting_bytes ? true : out.spill();
  }

  // A record that has changed since the return follows later in the log.
  Result<void> restate_as_read(const model::Change& change, FollowLines& out,
                               FindingSink& findings) {
    model::JsonLine line(out.text, render_);
    model::Snapshot snapshot;
    for (const FeedTable& table : feed_.tables()) {
      model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
        Result<bool> more = true;
        for (std::size_t row = 0; row < batch.rows && more.value_or(false); ++row) {
          if (batch.columns[k_feed_did].bytes(row) == change.did) {
            write_record(Kind::restate, table, batch, row, line);
          }
          more = spill(out);
        }
        return more;
      });
      VARVE_TRY(read_accounts({std::string(change.did)}, [&](Predicate rows) {
        rows.seq_last = change.seq;
        return feed_.scan_live(snapshot, table, std::move(rows), sink, findings);
      }));
    }
    return {};
  }

  Result<void> restate(const model::Change& change, FollowLines& out, FindingSink& findings) {
    const std::string did(change.did);
    if (!kept_.contains(did)) {
      VARVE_TRY(prepare_returns(change, findings));
    }
    const auto account = kept_.find(did);
    if (account == kept_.end()) {
      return restate_as_read(change, out, findings);
    }
    std::map<std::pair<std::size_t, std::uint64_t>, std::string_view> in_order;
    for (const auto& [key, line] : account->second.lines) {
      in_order[{key.first, line.first}] = line.second;
    }
    for (const auto& [place, text] : in_order) {
      out.text += text;
      VARVE_TRY(spill(out));
    }
    if (change.seq >= account->second.last_seq) {
      forget(did);
    }
    return {};
  }

  // At the start, and if the log went back: reads the earlier rows that affect the coming ones.
  Result<void> recall(const Batch& log, FindingSink& findings) {
    const Column& seqs = log.columns[static_cast<std::size_t>(log.schema->find("seq"))];
    if (seqs.value<std::uint64_t>(0) > last_seq_) {
      return {};
    }
    const model::Change first = feed_.tables().front().decoder->changes(log).front();
    hidden_ = {};
    forget_all();
    keeps_all_ = active_only_;
    Predicate rows;
    rows.terms = terms_;
    if (!active_only_) {
      rows.since_us = first.witnessed_at;  // all rows of a resync have one time
    }
    bool reads_all = active_only_;
    const auto take = [&](const model::Change& change, const FeedRow& row) {
      hidden_.apply(active_only_ ? change : model::Change());
      keep(change, row);
      return keeps_all_ || !reads_all;
    };
    FindingList met(0);
    VARVE_TRY(replay_before(first.seq, rows, take, met));
    // Without the option, earlier damage cannot change the tables.
    if (!active_only_ || (keeps_all_ && met.verdict() <= Verdict::torn)) {
      return {};
    }
    forget_all();
    reads_all = false;
    rows.terms = {{"kind", "sync"}, {"kind", "account"}};
    return replay_before(first.seq, rows, take, findings);
  }

  ChangeFeed feed_;
  RenderOptions render_;
  std::uint64_t max_restated_bytes_;
  std::vector<FilterTerm> terms_;  // of the run
  bool with_accounts_;
  bool active_only_;
  model::HiddenSet hidden_;  // empty without `active_only_`
  std::unordered_map<std::string, Kept> kept_;
  bool keeps_all_ = false;
  std::vector<std::string>
      returning_;  // otherwise, the kept accounts in the order of their returns
  std::uint64_t kept_bytes_ = 0;
  std::string rendered_;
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
  request.expand = std::bind_front(
      &ChangeLines::append,
      std::make_shared<ChangeLines>(std::move(feed), request, with_accounts, active_only));
  return {};
}

}  // namespace varve::store
