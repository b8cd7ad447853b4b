// SPDX-License-Identifier: MIT OR Apache-2.0
// The change feed as JSON Lines. With `active-only`, hiding an account ends its records, and its
// return restates those that the store still has.
//
// Finding an account's records means reading every unsealed block. So the first return looks ahead
// for the next ones, and one scan renders the records of as many as fit in memory. An account that
// does not fit alone is printed as it is read.
#include <algorithm>
#include <array>
#include <map>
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
constexpr std::uint64_t k_max_restated_bytes = std::uint64_t{64} << 20;
constexpr std::size_t k_max_waiting_bytes = std::size_t{1} << 20;

class ChangeLines {
 public:
  using Kind = model::Change::Kind;

  ChangeLines(ChangeFeed feed, const FollowRequest& request, bool with_accounts, bool active_only)
      : feed_(std::move(feed)),
        render_(request.render),
        max_restated_bytes_(std::min(request.scan.max_memory_bytes / 8, k_max_restated_bytes)),
        with_accounts_(with_accounts),
        active_only_(active_only) {
    std::ranges::copy_if(request.scan.predicate.terms, std::back_inserter(account_terms_),
                         [](const FilterTerm& term) { return term.name == "did"; });
  }

  Result<void> append(const Batch& log, FollowLines& out, FindingSink& findings) {
    VARVE_TRY(recall(log, findings));
    model::JsonLine line(out.text, render_);
    return feed_.decode(log, [&](const model::Change& change, const FeedRow& row) -> Result<void> {
      last_seq_ = change.seq;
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
  // The live records of an account that will return.
  struct Returning {
    std::uint64_t last_seq = 0;                                     // of its last known return
    std::vector<std::pair<std::uint64_t, std::string>> lines = {};  // with the records' seqs
    std::uint64_t bytes = 0;
  };
  using RecordVisit = std::function<Result<bool>(const FeedTable&, const Batch&, std::size_t row)>;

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

  // Visits the live records of these accounts, and perhaps of others, while `visit` returns true.
  Result<void> scan_records(const std::vector<std::string>& dids, std::uint64_t last_seq,
                            const RecordVisit& visit, FindingSink& findings) const {
    Predicate rows;
    rows.seq_last = last_seq;
    for (const std::string& did : dids) {
      rows.terms.push_back({"did", did});
    }
    bool wants_more = true;
    model::Snapshot snapshot;
    for (auto table = feed_.tables().begin(); table != feed_.tables().end() && wants_more;
         ++table) {
      model::FunctionSink sink([&](const Batch& batch) -> Result<bool> {
        for (std::size_t row = 0; row < batch.rows && wants_more; ++row) {
          VARVE_ASSIGN(wants_more, visit(*table, batch, row));
        }
        return wants_more;
      });
      auto done = feed_.scan_live(snapshot, *table, rows, sink, findings);
      if (!done && done.error().code == ErrorCode::invalid_argument) {
        rows.terms.clear();  // the filter refuses a malformed DID, which a store may contain
        done = feed_.scan_live(snapshot, *table, rows, sink, findings);
      }
      VARVE_TRY(std::move(done));
    }
    return {};
  }

  // Lists this return and the next ones in `returning_`, and returns their accounts in order.
  Result<std::vector<std::string>> find_returns(const model::Change& first) {
    std::vector<std::string> dids{std::string(first.did)};
    returning_ = {{dids.front(), {first.seq}}};
    model::HiddenSet later;
    const auto note = [&](const model::Change& change, const FeedRow&) {
      const bool returns = (later.apply(change) || hidden_.contains(change.did)) &&
                           change.kind == Kind::status && change.active && !change.hidden;
      if (returns && dids.size() < k_max_returning_accounts) {
        const auto [account, is_new] = returning_.try_emplace(std::string(change.did));
        account->second.last_seq = change.seq;
        dids.insert(dids.end(), is_new ? 1 : 0, account->first);
      }
      return Result<void>();
    };
    Predicate rows;
    rows.seq_first = std::min(first.seq, UINT64_MAX - 1) + 1;
    rows.terms = account_terms_;
    rows.terms.push_back({"kind", "account"});
    model::Snapshot snapshot;
    FindingList ignored(0);  // the run reports damage when it gets there
    VARVE_TRY(feed_.replay(snapshot, rows, note, ignored));
    return dids;
  }

  // Fills `returning_`. The accounts that return last are dropped until the rest fit.
  Result<void> prepare_returns(const model::Change& first, FindingSink& findings) {
    VARVE_ASSIGN(const std::vector<std::string> dids, find_returns(first));
    std::uint64_t last_seq = 0;
    for (const auto& [did, account] : returning_) {
      last_seq = std::max(last_seq, account.last_seq);
    }
    std::uint64_t bytes = 0;
    const auto keep = [&](const FeedTable& table, const Batch& batch, std::size_t row) {
      const auto found = returning_.find(batch.columns[k_feed_did].bytes(row));
      if (found != returning_.end()) {
        Returning& account = found->second;
        auto& [seq, text] = account.lines.emplace_back();
        seq = batch.columns[k_feed_seq].value<std::uint64_t>(row);
        model::JsonLine line(text, render_);
        write_record(Kind::restate, table, batch, row, line);
        account.bytes += text.capacity() + sizeof(account.lines.front());
        bytes += text.capacity() + sizeof(account.lines.front());
      }
      while (bytes > max_restated_bytes_) {
        bytes -= returning_.extract(dids[returning_.size() - 1]).mapped().bytes;
      }
      return !returning_.empty();
    };
    return scan_records(dids, last_seq, keep, findings);
  }

  // A record that has changed since the return follows later in the log.
  Result<void> restate(const model::Change& change, FollowLines& out, FindingSink& findings) {
    if (const auto known = returning_.find(change.did);
        known == returning_.end() || known->second.last_seq < change.seq) {
      VARVE_TRY(prepare_returns(change, findings));
    }
    const auto spill = [&] { return out.text.size() < k_max_waiting_bytes ? true : out.spill(); };
    const auto found = returning_.find(change.did);
    if (found == returning_.end()) {
      model::JsonLine line(out.text, render_);
      const auto print = [&](const FeedTable& table, const Batch& batch, std::size_t row) {
        if (batch.columns[k_feed_did].bytes(row) == change.did) {
          write_record(Kind::restate, table, batch, row, line);
        }
        return spill();
      };
      return scan_records({std::string(change.did)}, change.seq, print, findings);
    }
    for (const auto& [seq, text] : found->second.lines) {
      out.text += seq <= change.seq ? std::string_view(text) : std::string_view();
      VARVE_TRY(spill());
    }
    if (change.seq >= found->second.last_seq) {
      returning_.erase(found);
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
    Predicate rows;
    rows.seq_last = std::max<std::uint64_t>(first.seq, 1) - 1;
    rows.terms = {{"kind", "sync"}, {"kind", "account"}};
    if (!active_only_) {
      rows.since_us = first.witnessed_at;  // all rows of a resync have one time
    }
    hidden_ = {};
    returning_.clear();
    model::Snapshot snapshot;
    const auto note = [&](const model::Change& change, const FeedRow&) {
      if (active_only_) {
        hidden_.apply(change);
      }
      return Result<void>();
    };
    FindingList ignored(0);  // without the option, earlier damage cannot change the tables
    return feed_.replay(snapshot, rows, note, active_only_ ? findings : ignored);
  }

  ChangeFeed feed_;
  RenderOptions render_;
  std::uint64_t max_restated_bytes_;
  std::vector<FilterTerm> account_terms_;
  bool with_accounts_;
  bool active_only_;
  model::HiddenSet hidden_;  // empty without `active_only_`
  std::map<std::string, Returning, std::less<>> returning_;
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
