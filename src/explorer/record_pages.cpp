// SPDX-License-Identifier: MIT OR Apache-2.0
#include "explorer/record_pages.hpp"

#include <algorithm>
#include <deque>
#include <utility>

#include "engine/batch_slice.hpp"
#include "explorer/explorer_documents.hpp"
#include "explorer/read_findings.hpp"
#include "model/job_diagnostic.hpp"
#include "model/job_queue_format.hpp"
#include "model/table_options.hpp"
#include "store/row_stream.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_most_lists = 8;
constexpr auto k_list_lives = std::chrono::seconds(60);
constexpr std::size_t k_page_bytes = 4U << 20;
constexpr std::size_t k_page_line_bytes = 16U << 10;
// Above it a cursor is taken for "the end".
constexpr std::uint64_t k_greatest_cursor = UINT64_MAX >> 1;

struct PageRow {
  std::string line;
  std::uint64_t cut_from = 0;  // bytes of the whole line, if what a user stored was left out
  std::optional<std::uint64_t> seq;
  std::string error;  // of a job
};

}  // namespace

class RecordList {
 public:
  // `first`: of who asks for the first page, and may go away before it is there.
  RecordList(io::FileSystem& files, Face face, std::shared_ptr<const StopSign> first)
      : face_(face), first_files_(files, std::move(first)), files_(first_files_, sign_) {}
  RecordList(const RecordList&) = delete;
  RecordList& operator=(const RecordList&) = delete;
  ~RecordList() { call_off(); }

  // Ends the scan, without waiting for that.
  void call_off() {
    sign_->raise();
    if (scan_ != nullptr) {
      scan_->stop();
    }
  }

  Result<void> begin(const ExploredStore& store, ScanRequest request, bool with_numbers = false) {
    std::map<std::string, std::string> options;
    if (with_numbers) {
      options.emplace("numbers", "");
    }
    VARVE_ASSIGN(view_, store.open(files_, options));
    if (face_ == Face::state && require_archive(store)) {
      findings_ = ReadFindings(ReadFindings::Rows::live);
    }
    // Of 64 bits, that is: a "seq" of fewer is a counter that says nothing of the place in the log.
    const Schema& schema = view_->schema(face_);
    const int seq = schema.find("seq");
    const bool numbers =
        seq >= 0 && schema.fields[static_cast<std::size_t>(seq)].type == ColumnType::uint64;
    seq_column_ = numbers ? seq : -1;
    if (const auto* queue = store.format().descriptor().job_queue;
        queue != nullptr && schema.find("inserted_at") >= 0) {
      job_failure_ = queue->job_failures(store.files(), store.path()).value_or(nullptr);
    }
    scan_ = std::make_unique<store::RowStream>(view_, std::move(request));
    return {};
  }

  // The next rows: at most `limit`, fewer at the end, or where the page has become large or long in
  // the making.
  Result<std::vector<PageRow>> next(std::size_t limit, std::chrono::milliseconds soon) {
    const auto begin = std::chrono::steady_clock::now();
    std::vector<PageRow> rows;
    std::size_t bytes = 0;
    while (rows.size() < limit && bytes < k_page_bytes) {
      if (!rows.empty() && std::chrono::steady_clock::now() - begin >= soon) {
        break;
      }
      VARVE_ASSIGN(const bool more, fetch());
      if (!more) {
        break;
      }
      while (position_ < batch_->rows && rows.size() < limit && bytes < k_page_bytes) {
        rows.push_back(row_of(model::slice_batch(*batch_, position_++, 1)));
        bytes += rows.back().line.size();
      }
    }
    return rows;
  }

  // The last `limit` rows before the row of `seq`, which may be missing.
  Result<std::vector<PageRow>> up_to(std::uint64_t seq, std::size_t limit) {
    std::deque<Batch> kept;  // rendered only at the end: most may be passed over
    while (true) {
      VARVE_ASSIGN(const bool more, fetch());
      if (!more || seq_of(*batch_, position_).value_or(seq) >= seq) {
        break;
      }
      kept.push_back(model::slice_batch(*batch_, position_++, 1));
      if (kept.size() > limit) {
        kept.pop_front();
      }
    }
    std::vector<PageRow> rows;
    for (const Batch& one : kept) {
      rows.push_back(row_of(one));
    }
    return rows;
  }

  Result<void> skip(std::uint64_t count) {
    while (count > 0) {
      VARVE_ASSIGN(const bool more, fetch());
      if (!more) {
        break;
      }
      const std::uint64_t step = std::min<std::uint64_t>(count, batch_->rows - position_);
      position_ += static_cast<std::size_t>(step);
      count -= step;
    }
    return {};
  }

  bool ended() const { return ended_; }
  const ReadFindings& findings() const { return findings_; }

 private:
  // True if the batch has a row at the position.
  Result<bool> fetch() {
    while (!ended_ && (!batch_ || position_ == batch_->rows)) {
      VARVE_ASSIGN(batch_, scan_->next(findings_));
      position_ = 0;
      ended_ = !batch_;
    }
    return !ended_;
  }

  std::optional<std::uint64_t> seq_of(const Batch& batch, std::size_t position) const {
    return seq_column_ < 0
               ? std::nullopt
               : std::optional(
                     batch.columns[static_cast<std::size_t>(seq_column_)].value<std::uint64_t>(
                         position));
  }

  PageRow row_of(const Batch& one) const {
    PageRow row;
    row.line = line_of(one, PayloadForm::json);
    if (row.line.size() > k_page_line_bytes) {
      row.cut_from = row.line.size();
      row.line = line_of(one, PayloadForm::none);
    }
    row.seq = seq_of(one, 0);
    if (job_failure_) {
      const auto column = [&](const char* name) -> const Column& {
        return one.columns[static_cast<std::size_t>(view_->schema(face_).find(name))];
      };
      model::ListedJob job;
      job.id = column("job_id").bytes(0);
      job.inserted_at = column("inserted_at").value<std::uint64_t>(0);
      row.error = job_failure_(job).message;
      if (const Column& code = column("diagnostic_code"); row.error.empty() && !code.is_null(0)) {
        row.error = model::diagnostic_text(code.value<std::uint8_t>(0));
      }
    }
    return row;
  }

  std::string line_of(const Batch& one, PayloadForm form) const {
    RenderOptions options;
    options.payload = form;
    options.int64_as_string = true;
    std::string line;
    view_->render(face_, one, options, line);
    while (line.ends_with('\n')) {
      line.pop_back();
    }
    return line;
  }

  Face face_;
  std::shared_ptr<StopSign> sign_ = std::make_shared<StopSign>();
  ReadingFiles first_files_;
  ReadingFiles files_;
  std::shared_ptr<StoreView> view_;
  ReadFindings findings_{ReadFindings::Rows::log};
  std::optional<Batch> batch_;
  std::size_t position_ = 0;
  bool ended_ = false;
  int seq_column_ = -1;
  model::FindJobFailure job_failure_;
  std::unique_ptr<store::RowStream> scan_;  // last: its thread uses the others
};

namespace {

// False if no row can be there.
bool narrow(Predicate& predicate, std::uint64_t seq, bool above) {
  if (above) {
    if (seq == UINT64_MAX) {
      return false;
    }
    predicate.seq_first = std::max(predicate.seq_first.value_or(0), seq + 1);
  } else {
    if (seq == 0) {
      return false;
    }
    predicate.seq_last = std::min(predicate.seq_last.value_or(UINT64_MAX), seq - 1);
  }
  return predicate.seq_first.value_or(0) <= predicate.seq_last.value_or(UINT64_MAX);
}

Json row_json(const PageRow& row) {
  Json json = Json::object();
  json.set("record", Json::raw(row.line));
  if (!row.error.empty()) {
    json.set("error", row.error);
  }
  if (row.cut_from != 0) {
    json.set("cut_from_bytes", row.cut_from);
  }
  return json;
}

Json page_json(const RecordQuery& query, const std::string& generation,
               const std::vector<PageRow>& rows, bool more, const ReadFindings& findings,
               bool by_seq = false) {
  Json list = Json::array();
  for (const PageRow& row : rows) {
    list.push(row_json(row));
  }
  Json json = Json::object();
  json.set("schema", "varve.records/1")
      .set("generation", generation)
      .set("face", query.face == Face::log ? "log" : "state")
      .set("start", query.start)
      .set("rows", std::move(list))
      .set("more", more)
      .set("warnings", Json::Array(query.warnings.begin(), query.warnings.end()));
  if (by_seq && !rows.empty() && rows.front().seq && rows.back().seq) {
    json.set("first_seq", *rows.front().seq).set("last_seq", *rows.back().seq);
  }
  return findings.added_to(std::move(json));
}

}  // namespace

RecordPages::RecordPages() = default;

RecordPages::~RecordPages() = default;

Result<Json> RecordPages::page(ExploredStore& store, const std::string& generation,
                               const RecordQuery& query, std::shared_ptr<const StopSign> sign) {
  ScanRequest request;
  request.face = query.face;
  request.predicate = query.predicate;
  request.partial = query.partial;
  request.options[model::k_include_hidden_option] = "1";  // an operator sees all that is stored
  // A page of a log needs a block or two, not those that other cores would decode ahead.
  request.threads = query.face == Face::log ? 1 : store.open_options().threads;
  request.max_memory_bytes = store.open_options().max_memory_bytes;
  request.reverse = query.newest_first != query.before.has_value();
  const std::optional<std::uint64_t> cursor = query.after ? query.after : query.before;
  if (cursor) {
    const bool above = query.after.has_value() != query.newest_first;
    if (!narrow(request.predicate, *cursor, above)) {
      return page_json(query, generation, {}, false, ReadFindings(ReadFindings::Rows::log));
    }
    const bool only_seq =
        query.predicate.terms.empty() && !query.predicate.since_us && !query.predicate.until_us;
    if (!above && only_seq && *cursor <= k_greatest_cursor) {
      VARVE_ASSIGN(const auto page, page_below(store, generation, query, *cursor, request, sign));
      if (page) {
        return *page;
      }
    }
  }
  const bool by_seq = query.by_seq(store.format());
  const std::string list_key = store.id() + '\n' + generation + '\n' + query.list_key() + '\n';
  std::unique_ptr<RecordList> list;
  if (query.after || query.start != 0) {
    list = take(list_key + std::to_string(query.after.value_or(query.start)));
  }
  if (list == nullptr) {
    list = std::make_unique<RecordList>(store.files(), query.face, sign);
    VARVE_TRY(list->begin(store, request, query.numbers));
    VARVE_TRY(list->skip(query.start));
  }
  VARVE_ASSIGN(std::vector<PageRow> rows, list->next(query.limit, query.soon));
  if (sign->raised()) {
    return fail(ErrorCode::io, "stopped", "the request was cancelled");
  }
  const bool more = !list->ended();
  const ReadFindings findings = list->findings();
  if (query.before) {
    std::ranges::reverse(rows);
  } else if (more && !rows.empty() && (!by_seq || rows.back().seq)) {
    const std::uint64_t place = by_seq ? *rows.back().seq : query.start + rows.size();
    keep(list_key + std::to_string(place), std::move(list));
  }
  return page_json(query, generation, rows, more, findings, by_seq);
}

// Reading backwards begins at the end of the store, which may be a segment without an index. Rows
// just below a seq are found forward from a little before it, if not too many are missing there.
Result<std::optional<Json>> RecordPages::page_below(ExploredStore& store,
                                                    const std::string& generation,
                                                    const RecordQuery& query, std::uint64_t cursor,
                                                    ScanRequest request,
                                                    std::shared_ptr<const StopSign> sign) {
  const std::uint64_t lowest = query.predicate.seq_first.value_or(0);
  request.reverse = false;
  request.predicate.seq_last.reset();
  for (const std::uint64_t factor : {1, 16, 256}) {
    const std::uint64_t from = cursor - std::min<std::uint64_t>(cursor, factor * query.limit);
    request.predicate.seq_first = std::max(lowest, from);
    RecordList list(store.files(), query.face, sign);
    VARVE_TRY(list.begin(store, request));
    VARVE_ASSIGN(std::vector<PageRow> rows, list.up_to(cursor, query.limit));
    if (rows.size() == query.limit || from <= lowest) {
      if (query.newest_first) {
        std::ranges::reverse(rows);
      }
      return page_json(query, generation, rows, from > lowest, list.findings(), true);
    }
  }
  return std::nullopt;
}

std::unique_ptr<RecordList> RecordPages::take(const std::string& key) {
  const std::scoped_lock lock(mutex_);
  const auto found = std::ranges::find(waiting_, key, &Waiting::key);
  if (found == waiting_.end()) {
    return nullptr;
  }
  auto list = std::move(found->list);
  waiting_.erase(found);
  return list;
}

void RecordPages::keep(std::string key, std::unique_ptr<RecordList> list) {
  const auto now = std::chrono::steady_clock::now();
  std::list<Waiting> old;  // ended outside the lock: their scans have had time to stop
  {
    const std::scoped_lock lock(mutex_);
    old.swap(ending_);
    waiting_.push_front({std::move(key), std::move(list), now});
    while (waiting_.size() > k_most_lists || now - waiting_.back().since > k_list_lives) {
      waiting_.back().list->call_off();
      ending_.splice(ending_.begin(), waiting_, std::prev(waiting_.end()));
    }
  }
}

}  // namespace varve::serve
