// SPDX-License-Identifier: MIT OR Apache-2.0
// One page of a typed table's live rows, newest first:
//
// 1. The table's versions are read backwards from the cursor, until enough match or time is up.
// 2. The later events of their accounts show which were deleted or replaced, and which accounts are
//    hidden. This is a lookup of their URIs (jss/read/lookup.hpp).
//
// A page may thus be short or empty although more follow. Unlike a scan of the live table, this
// needs no scratch files, and a search shows its first matches while it continues.
#include <algorithm>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>

#include "base/words.hpp"
#include "engine/batch_slice.hpp"
#include "explorer/explorer_documents.hpp"
#include "explorer/read_findings.hpp"
#include "explorer/record_pages.hpp"
#include "http/parameters.hpp"
#include "jss/lexicon/catalog.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/read/log_order.hpp"
#include "jss/state/dropped_removals.hpp"
#include "jss/state/fold_scan.hpp"
#include "jss/state/live_records.hpp"
#include "jss/state/wanted_records.hpp"
#include "model/changes.hpp"
#include "model/descriptor.hpp"
#include "model/snapshot.hpp"
#include "model/table_names.hpp"
#include "query/text_search.hpp"
#include "store/backup/backup_directory.hpp"

namespace varve::serve {

namespace {

constexpr std::uint64_t k_default_table_rows = 50;
constexpr std::uint64_t k_max_table_rows = 50'000;
constexpr std::size_t k_max_table_bytes = std::size_t{16} << 20;
constexpr std::uint64_t k_min_search_ms = 700;
constexpr std::uint64_t k_max_search_ms = 60'000;
// More accounts than this occur in most blocks.
constexpr std::size_t k_max_filtered_accounts = 128;

using Dids = std::set<std::string, std::less<>>;

// A backward scan of at least the rows of these accounts, or of all rows if there are none.
ScanRequest backwards(const ExploredStore& store, const Dids& dids) {
  ScanRequest request;
  request.reverse = request.partial = true;
  request.threads = store.open_options().threads;
  request.max_memory_bytes = store.open_options().max_memory_bytes;
  if (dids.size() <= k_max_filtered_accounts && std::ranges::all_of(dids, jss::is_did)) {
    for (const std::string& did : dids) {
      request.predicate.terms.push_back({"did", did});
    }
  }
  return request;
}

// Passes the rows of a backward scan to `take`, newest first, until it returns false.
Result<void> scan_events(StoreView& archive, ScanRequest request, FindingSink& findings,
                         const std::function<bool(const Batch&, std::size_t row)>& take) {
  request.columns = jss::fold_request(request).columns;
  VARVE_TRY(jss::scan_batches(archive, request, findings, [&](const Batch& batch) {
    const std::vector<std::size_t> rows = jss::rows_by_seq(batch);
    return std::all_of(rows.rbegin(), rows.rend(),
                       [&](std::size_t row) { return take(batch, row); });
  }));
  return {};
}

ScanRequest markers_of(const ExploredStore& store, const Dids& dids) {
  ScanRequest request = backwards(store, dids);
  request.predicate.terms.push_back({"kind", "identity"});
  request.predicate.terms.push_back({"kind", "account"});
  return request;
}

jss::MarkerBody marker_at(const Batch& log, std::size_t row) {
  return jss::MarkerBody::read(base::as_bytes(log.columns[jss::k_log_payload].bytes(row)));
}

// The latest `handle`, `hidden` and `status` of some accounts, as far as they have markers.
class AccountFacts {
 public:
  Dids wanted;

  // Takes any rows of the log, newest first.
  void add(const Batch& log, std::size_t row) {
    const std::string_view kind = log.columns[jss::k_log_kind].bytes(row);
    const std::string_view did = log.columns[jss::k_log_did].bytes(row);
    if ((kind != "identity" && kind != "account") || !wanted.contains(did)) {
      return;
    }
    const jss::MarkerBody body = marker_at(log, row);
    Json& account = known_[std::string(did)];
    if (kind == "identity" && !body.handle.empty() && account.find("handle") == nullptr) {
      account.set("handle", body.handle);
    }
    if (kind == "account" && body.active && account.find("hidden") == nullptr) {
      account.set("hidden", body.is_hidden()).set("status", body.status);
    }
  }

  Result<void> add_all(const ExploredStore& store, StoreView& archive, FindingSink& findings) {
    if (wanted.empty()) {
      return {};
    }
    return scan_events(archive, markers_of(store, wanted), findings,
                       [this](const Batch& log, std::size_t row) {
                         add(log, row);
                         return true;
                       });
  }

  Json json() const {
    Json list = Json::array();
    for (const auto& [did, account] : known_) {
      list.push(Json(account).set("did", did));
    }
    return list;
  }

 private:
  std::map<std::string, Json> known_;
};

const Column& column_named(const Batch& batch, std::string_view name) {
  return batch.columns.at(static_cast<std::size_t>(batch.schema->find(name)));
}

class TablePage {
 public:
  TablePage(const ExploredStore& store, StoreView& archive, StoreView& table)
      : store_(store), archive_(archive), table_(table), versions_(backwards(store, {})) {}

  Result<Json> read(const HttpRequest& request) {
    VARVE_TRY(choose_rows(request));
    VARVE_TRY(choose_columns());
    VARVE_ASSIGN(const auto pins, model::hold_snapshot(archive_));
    VARVE_TRY(jss::scan_batches(table_, versions_, findings_,
                                [this](const Batch& batch) { return take_matches(batch); }));
    VARVE_ASSIGN(Json rows, live_rows());
    if (is_download_) {
      VARVE_TRY(accounts_.add_all(store_, archive_, findings_));
    }
    if (const auto directory = store_.files().open_directory(store_.path())) {
      jss::warn_of_dropped_removals(**directory, {.deletes = true, .accounts = true}, findings_);
    }
    Json page = Json::object();
    page.set("rows", std::move(rows))
        .set("accounts", accounts_.json())
        .set("next", next_)
        .set("words", Json::Array(search_.terms().begin(), search_.terms().end()))
        .set("warnings", Json::Array(warnings_.begin(), warnings_.end()));
    return findings_.added_to(std::move(page));
  }

 private:
  struct Match {
    std::uint64_t seq = 0;
    std::string did;
    std::string uri;
    std::string line;
  };

  Result<void> choose_rows(const HttpRequest& request) {
    Predicate& predicate = versions_.predicate;
    VARVE_ASSIGN(predicate.seq_last, unsigned_parameter(request, "to"));
    VARVE_ASSIGN(predicate.since_us, time_parameter(request, "since", warnings_));
    VARVE_ASSIGN(predicate.until_us, time_parameter(request, "until", warnings_));
    VARVE_ASSIGN(const std::string did, text_parameter(request, "did", k_longest_name));
    if (!did.empty()) {
      predicate.terms.push_back({"did", did});
    }
    VARVE_ASSIGN(const bool with_resyncs, flag_parameter(request, "resyncs"));
    if (!with_resyncs) {
      predicate.terms.push_back({"kind", "create"});
      predicate.terms.push_back({"kind", "update"});
    }
    VARVE_ASSIGN(const std::string search, text_parameter(request, "q", k_longest_name));
    search_ = query::WordSearch(search);
    VARVE_ASSIGN(thread_, text_parameter(request, "thread", k_longest_name));
    if (!thread_.empty()) {
      model::want_uri(versions_, thread_, model::k_threads_option);
      versions_.options[model::k_with_neighbours_option] = "1";  // for the deadline
    }
    VARVE_ASSIGN(uri_, text_parameter(request, "uri", k_longest_name));
    if (!uri_.empty()) {
      model::want_uri(versions_, uri_);
      versions_.options[model::k_with_neighbours_option] = "1";
    }
    VARVE_ASSIGN(const std::string rkey, text_parameter(request, "rkey", k_longest_name));
    uri_end_ = rkey.empty() ? rkey : '/' + rkey;
    VARVE_ASSIGN(is_download_, flag_parameter(request, "download"));
    VARVE_ASSIGN(const auto soon, unsigned_parameter(request, "soon"));
    search_time_ =
        std::chrono::milliseconds(std::clamp(soon.value_or(0), k_min_search_ms, k_max_search_ms));
    VARVE_ASSIGN(const auto limit, unsigned_parameter(request, "limit"));
    limit_ = std::clamp<std::uint64_t>(limit.value_or(k_default_table_rows), 1, k_max_table_rows);
    return {};
  }

  // A search looks at a post's text, and at every text field of another record.
  Result<void> choose_columns() {
    const Schema& schema = table_.schema(Face::log);
    if (schema.find("uri") < 0) {
      return bad_parameter("name", "not a table of records");
    }
    const int root = schema.find("reply_root_uri");
    if (!thread_.empty() &&
        (root < 0 || schema.fields[static_cast<std::size_t>(root)].on_request)) {
      return bad_parameter("thread", "only posts have threads");
    }
    // Only the table of a lexicon has the column `invalid`.
    const bool is_post = schema.find("text") >= 0 && schema.find("invalid") < 0;
    const std::string_view media =
        is_download_ ? "invalid image_alts" : "invalid image_alts video video_alt";
    for (std::size_t i = 0; i < schema.fields.size(); ++i) {
      const Field& field = schema.fields[i];
      if (field.on_request && !base::lists_word(media, field.name)) {
        continue;
      }
      versions_.columns.push_back(field.name);
      if (field.type == ColumnType::text &&
          (is_post ? field.name == "text"
                   : !base::lists_word("uri did kind invalid", field.name))) {
        searched_.push_back(i);
      }
    }
    return {};
  }

  bool matches(const Batch& batch, std::size_t row) const {
    const auto text = [row](const Column& column) {
      return column.is_null(row) ? std::string_view() : column.bytes(row);
    };
    const std::string_view uri = text(column_named(batch, "uri"));
    if ((!uri_.empty() && uri != uri_) || !uri.ends_with(uri_end_)) {
      return false;
    }
    if (!thread_.empty() && uri != thread_ &&
        text(column_named(batch, "reply_root_uri")) != thread_) {
      return false;
    }
    std::vector<std::string_view> texts;
    for (const std::size_t i : searched_) {
      texts.push_back(text(batch.columns[i]));
    }
    return search_.found_in(texts);
  }

  // False once the page is complete.
  bool take_matches(const Batch& batch) {
    const auto* const seqs = static_cast<const std::uint64_t*>(column_named(batch, "seq").values);
    std::vector<std::size_t> order = jss::rows_by_seq(seqs, batch.rows);
    std::ranges::reverse(order);
    // The first batch is always read, so that each page advances.
    const bool is_late =
        !is_download_ && deadline_ && std::chrono::steady_clock::now() > *deadline_;
    deadline_ = deadline_.value_or(std::chrono::steady_clock::now() + search_time_);
    for (const std::size_t row : order) {
      const std::uint64_t seq = seqs[row];
      if (is_late || matches_.size() == limit_ || bytes_ > k_max_table_bytes) {
        next_.set("to", seq).set("witnessed_at",
                                 column_named(batch, "witnessed_at").value<std::int64_t>(row));
        return false;
      }
      if (matches(batch, row)) {
        Match match{seq,
                    std::string(column_named(batch, "did").bytes(row)),
                    std::string(column_named(batch, "uri").bytes(row)),
                    {}};
        table_.render(Face::log, model::slice_batch(batch, row, 1), {PayloadForm::json, true, {}},
                      match.line);
        bytes_ += match.line.size();
        oldest_seq_ = std::min(oldest_seq_, seq);
        accounts_.wanted.insert(match.did);
        matches_.push_back(std::move(match));
        if (!uri_.empty()) {
          return false;  // no older version can be live
        }
      }
    }
    return true;
  }

  Result<Json> live_rows() {
    Json rows = Json::array();
    if (matches_.empty()) {
      return rows;
    }
    // By DID and by URI: the newest event that ends all earlier versions.
    std::unordered_map<std::string, std::uint64_t> ended_at;
    ScanRequest request = backwards(store_, accounts_.wanted);
    for (const Match& match : matches_) {
      ended_at[match.did] = ended_at[match.uri] = 0;
      model::want_uri(request, match.uri);
    }
    request.predicate.seq_first = oldest_seq_;
    std::string name;
    VARVE_TRY(scan_events(archive_, request, findings_, [&](const Batch& log, std::size_t row) {
      accounts_.add(log, row);
      if (const auto key = jss::fold_key_of(log, row)) {
        if (key->role == jss::FoldRole::account_end) {
          name = key->did;
        } else {
          jss::record_uri(log, row, name);
        }
        if (const auto found = ended_at.find(name); found != ended_at.end()) {
          found->second = std::max(found->second, key->seq);
        }
      }
      // The active segment has no index that would end the scan.
      return log.columns[jss::k_log_seq].value<std::uint64_t>(row) > oldest_seq_;
    }));
    for (Match& match : matches_) {
      if (std::max(ended_at[match.did], ended_at[match.uri]) <= match.seq) {
        rows.push(Json::raw(std::move(match.line)));
      }
    }
    return rows;
  }

  const ExploredStore& store_;
  StoreView& archive_;
  StoreView& table_;
  ScanRequest versions_;
  query::WordSearch search_;
  std::vector<std::size_t> searched_;
  std::string thread_;
  std::string uri_;
  std::string uri_end_;
  std::uint64_t limit_ = 0;
  bool is_download_ = false;  // no deadline, and the accounts' markers from the whole archive
  std::chrono::milliseconds search_time_{};
  std::optional<std::chrono::steady_clock::time_point> deadline_;
  std::vector<Match> matches_;
  std::size_t bytes_ = 0;
  std::uint64_t oldest_seq_ = UINT64_MAX;
  AccountFacts accounts_;
  Json next_;
  std::vector<std::string> warnings_;
  ReadFindings findings_{ReadFindings::Rows::live};
};

// False if the recorder's filter excludes the table's records, and the archive has none either.
// The page's own request for the table reports an error.
bool may_be_recorded(const ExploredStore& store, io::FileSystem& files,
                     const jss::TableSpec& table) {
  OpenOptions options = store.open_options();
  options.options[model::k_stored_tables_option] = store.path();
  options.options[model::k_table_option] = table.name;
  const auto view = store::open_view(store.format(), files, store.path(), options);
  const auto* const typed = view ? dynamic_cast<const model::ChangingTable*>(view->get()) : nullptr;
  if (typed == nullptr || typed->change_decoder()->missing_filter(files, store.path()).empty()) {
    return true;
  }
  ScanRequest request = backwards(store, {});
  request.columns = {"seq"};
  request.limit = 1;
  FindingList findings(0);
  bool has_row = false;
  const auto scanned = jss::scan_batches(**view, request, findings, [&](const Batch& batch) {
    has_row = has_row || batch.rows != 0;
    return !has_row;
  });
  return has_row || !scanned || findings.verdict() > Verdict::torn;
}

}  // namespace

Result<Json> table_document(const ExploredStore& store, io::FileSystem& files,
                            const HttpRequest& request) {
  VARVE_TRY(require_archive(store));
  OpenOptions options = store.open_options();
  // A view that remembers first decodes the whole active segment, which the newest rows do not
  // need.
  const auto is_given = [&](const char* name) { return request.parameter(name) != nullptr; };
  VARVE_ASSIGN(auto view, is_given("did") || is_given("thread") || is_given("uri") || is_given("to")
                              ? store.open(files)
                              : store.format().open(files, store.path(), options));
  StoreView& archive = *view;
  options.options[model::k_stored_tables_option] = store.path();
  VARVE_ASSIGN(options.options[model::k_table_option],
               text_parameter(request, "name", k_longest_name));
  VARVE_ASSIGN(const auto table,
               store.format().descriptor().typed_tables.open(std::move(view), options));
  return TablePage(store, archive, *table).read(request);
}

Result<Json> tables_document(const ExploredStore& store, io::FileSystem& files,
                             const HttpRequest& request) {
  VARVE_TRY(require_archive(store));
  VARVE_ASSIGN(bool wants_first, flag_parameter(request, "first"));
  VARVE_ASSIGN(const auto catalog,
               jss::TableCatalog::read({{model::k_stored_tables_option, store.path()}}));
  // The application's tables follow the built-in ones there, and precede them here.
  std::vector<jss::TableSpec> specs = catalog->tables;
  std::ranges::rotate(specs, specs.begin() + std::ssize(jss::builtin_tables()));
  Json tables = Json::array();
  std::string first = specs.front().name;
  for (const jss::TableSpec& table : specs) {
    // A lexicon's table is there because a feed keeps it.
    const bool is_recorded = !table.is_builtin || may_be_recorded(store, files, table);
    tables.push(Json::object()
                    .set("name", table.name)
                    .set("type", table.collection)
                    .set("builtin", table.is_builtin)
                    .set("recorded", is_recorded));
    if (wants_first && is_recorded) {
      HttpRequest newest;
      newest.parameters = {{"name", table.name}, {"limit", "10"}, {"resyncs", "1"}};
      // The page's own request reports an error.
      const auto page = table_document(store, files, newest);
      wants_first =
          page && page->find("rows")->text() == "[]" && page->find("next")->text() == "null";
      first = wants_first ? first : table.name;
    }
  }
  return Json::object()
      .set("tables", std::move(tables))
      .set("first", first)
      .set("warnings", Json::Array(catalog->warnings.begin(), catalog->warnings.end()));
}

Result<Json> accounts_document(const ExploredStore& store, io::FileSystem& files,
                               const HttpRequest& request) {
  VARVE_TRY(require_archive(store));
  VARVE_ASSIGN(const auto archive, store.open(files));
  VARVE_ASSIGN(const std::string handle, text_parameter(request, "handle", k_longest_name));
  ReadFindings findings(ReadFindings::Rows::live);
  AccountFacts accounts;
  for (auto [at, end] = request.parameters.equal_range("did"); at != end; ++at) {
    accounts.wanted.insert(at->second);
  }
  const auto find_owner = [&](const Batch& log, std::size_t row) {
    if (std::ranges::equal(marker_at(log, row).handle, handle, {}, ascii_lower, ascii_lower)) {
      accounts.wanted.emplace(log.columns[jss::k_log_did].bytes(row));
    }
    return accounts.wanted.empty();
  };
  if (!handle.empty()) {
    VARVE_TRY(scan_events(*archive, markers_of(store, {}), findings, find_owner));
  }
  VARVE_TRY(accounts.add_all(store, *archive, findings));
  return findings.added_to(Json::object().set("accounts", accounts.json()));
}

}  // namespace varve::serve
