// SPDX-License-Identifier: MIT OR Apache-2.0
// Scanning both faces.
#include <algorithm>

#include "base/whole_number.hpp"
#include "engine/row_batcher.hpp"
#include "engine/verdict_sink.hpp"
#include "kladde/commands/bookmark.hpp"
#include "kladde/commands/rows.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/read/contents.hpp"
#include "kladde/read/live.hpp"
#include "kladde/read/lost_header.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint32_t k_row_bytes = std::uint32_t{64} << 10;  // of a row of the flushed state

Result<std::vector<Id>> wanted_ids(const Predicate& predicate) {
  std::vector<Id> ids;
  for (const FilterTerm& term : predicate.terms) {
    const auto id = base::whole_number<Id>(term.value);
    if (!id || *id == 0) {
      return fail(ErrorCode::invalid_argument, "id", "not an allocation id: " + term.value);
    }
    ids.push_back(*id);
  }
  return ids;
}

// A row that waits for the end of a backward scan.
struct KeptRow {
  RowPlace place;
  Record record;
  std::string payload;
};

// Turns transactions into rows.
class LogRows {
 public:
  LogRows(std::vector<Id> ids, const ScanRequest& request, BatchSink& sink)
      : ids_(std::move(ids)),
        reverse_(request.reverse),
        max_bytes_(request.max_memory_bytes),
        delivery_(log_schema(), request, sink) {}

  Result<bool> add(const RowPlace& place, const Record& record, std::string_view payload) {
    if (!wanted(record)) {
      return true;
    }
    if (reverse_) {
      kept_bytes_ += sizeof(KeptRow) + payload.size();
      if (kept_bytes_ > max_bytes_) {
        return fail(ErrorCode::limit, "limit", "the journal is too large to be read backwards");
      }
      kept_.push_back({place, record, std::string(payload)});
      return true;
    }
    add_record_row(delivery_.builder(), place, record, payload);
    return delivery_.row_added();
  }
  Result<bool> add_header(const Header& header, unsigned slot) {
    add_header_row(delivery_.builder(), header, {slot, 0});
    return delivery_.row_added();
  }
  Result<bool> take(const JournalTransaction& transaction, std::span<const Record> records) {
    for (std::size_t i = 0; i < records.size(); ++i) {
      const Record& record = records[i];
      const auto payload = record.has_payload()
                               ? transaction.records.subspan(record.payload_position, record.length)
                               : base::ByteSpan();
      VARVE_ASSIGN(const bool go_on, add({static_cast<std::int64_t>(transaction.index), i,
                                          transaction.place_of(record.position)},
                                         record, base::as_text(payload)));
      if (!go_on) {
        return false;
      }
    }
    return true;
  }
  // Returns the number of rows delivered.
  Result<std::uint64_t> finish() {
    for (auto row = kept_.rbegin(); row != kept_.rend(); ++row) {
      add_record_row(delivery_.builder(), row->place, row->record, row->payload);
      VARVE_ASSIGN(const bool go_on, delivery_.row_added());
      if (!go_on) {
        break;
      }
    }
    return delivery_.finish();
  }

 private:
  bool wanted(const Record& record) const {
    return ids_.empty() || std::ranges::find(ids_, record.id) != ids_.end() ||
           (record.has_source() && std::ranges::find(ids_, record.source) != ids_.end());
  }

  std::vector<Id> ids_;
  bool reverse_;
  std::uint64_t max_bytes_;
  model::RowBatcher delivery_;
  std::vector<KeptRow> kept_;
  std::uint64_t kept_bytes_ = 0;
};

// The flushed state as one transaction "-1" of resize and write records.
class FlushedRows {
 public:
  FlushedRows(const io::File& file, const World& world, LogRows& rows)
      : pages_(file, world), world_(world), state_(world.allocations), rows_(rows) {}

  Result<bool> run() {
    for (const auto& [id, allocation] : world_.allocations) {
      if (!allocation.exists) {
        continue;
      }
      Record resize;
      resize.kind = RecordKind::resize;
      resize.id = id;
      resize.length = allocation.size;
      VARVE_ASSIGN(bool go_on, rows_.add({-1, index_++, {world_.slot, 0}}, resize, {}));
      if (go_on) {
        VARVE_ASSIGN(go_on, write_rows(id, allocation));
      }
      if (!go_on) {
        return false;
      }
    }
    return true;
  }

 private:
  Result<bool> write_rows(Id id, const Allocation& allocation) {
    std::vector<ByteRun> runs;
    state_.for_runs(id, 0, allocation.size, [&](const ByteRun& run) {
      if (run.zero) {
        return;
      }
      if (!runs.empty() && runs.back().start + runs.back().size == run.start &&
          runs.back().size + run.size <= k_row_bytes) {
        runs.back().size += run.size;
      } else {
        runs.push_back(run);
      }
    });
    std::string bytes;
    for (const ByteRun& run : runs) {
      bytes.clear();
      VARVE_TRY(append_contents(pages_, state_, id, run.start, run.start + run.size, bytes));
      Record write;
      write.kind = RecordKind::write;
      write.id = id;
      write.offset = run.start;
      write.length = run.size;
      const Place at{static_cast<PageNumber>(run.address / k_page_bytes),
                     static_cast<std::uint32_t>(run.address % k_page_bytes)};
      VARVE_ASSIGN(const bool go_on, rows_.add({-1, index_++, at}, write, bytes));
      if (!go_on) {
        return false;
      }
    }
    return true;
  }

  CheckedPages pages_;
  const World& world_;
  State state_;
  LogRows& rows_;
  std::uint64_t index_ = 0;
};

// A lost table page may have overruled what is left about any allocation: its bytes, its size, that
// it was freed. No page says which ids it speaks about.
void note_lost_statements(const World& world, FindingSink& findings) {
  if (world.tree.complete) {
    return;
  }
  Finding finding = aside(Severity::warning, word::table_page, world.slot * k_page_bytes,
                          "a part of the address table is lost: any allocation may be shown as it "
                          "was before a later change, and some may be missing");
  finding.unit = "header";
  finding.index = world.slot;
  findings.add(std::move(finding));
}

}  // namespace

Result<ScanSummary> View::scan_log(const ScanRequest& request, SettledSink& sink,
                                   FindingSink& out) {
  ScanSummary summary;
  model::VerdictSink findings(&out);
  const Policy policy = request.strict ? Policy::strict(path_) : Policy::report(findings);
  const bool full = request.options.contains("full");
  LoadRequest load_options = load_request(full, request.threads);
  VARVE_ASSIGN(auto ids, wanted_ids(request.predicate));
  JournalFollower follower(files_, *file_, sink.next().resumable_sink());
  VARVE_ASSIGN(auto world, follower.load_header(generation_));
  if (!world) {
    VARVE_ASSIGN(world, load(load_options, policy));
  }
  if (world) {
    follower.report_extent(*world, load_options, request.limit == 0);
  }
  if (!world || request.limit == 0) {
    summary.verdict = findings.verdict();
    return summary;
  }
  load_options.journal_start = follower.resume(*world);
  const bool filtered = !ids.empty();
  LogRows rows(std::move(ids), request, sink);
  bool go_on = true;
  if (full && !filtered && !request.reverse) {
    VARVE_ASSIGN(go_on, rows.add_header(world->header, world->slot));
  }
  if (full && go_on) {
    // What the world cannot give whole is no state to copy: the findings say why.
    if (findings.verdict() == Verdict::clean) {
      VARVE_ASSIGN(go_on, FlushedRows(*file_, *world, rows).run());
    }
  }
  if (go_on) {
    VARVE_ASSIGN(const Journal journal, read_journal(*file_, *world, load_options, policy,
                                                     [&](const JournalTransaction& transaction,
                                                         std::span<const Record> records) {
                                                       return rows.take(transaction, records);
                                                     }));
    summary.verdict = journal.went_on ? Verdict::torn : Verdict::clean;
    // The search can read the whole file, and the scan that left the bookmark has made it.
    if (!load_options.journal_start) {
      VARVE_TRY(note_hidden_state(*file_, *world, journal, findings));
    }
    if (!full && findings.verdict() == Verdict::clean) {
      VARVE_TRY(follower.set_bookmark(*world, journal));
    }
  }
  VARVE_ASSIGN(summary.rows, rows.finish());
  summary.verdict = worse(summary.verdict, findings.verdict());
  return summary;
}

Result<ScanSummary> View::scan_state(const ScanRequest& request, BatchSink& sink,
                                     FindingSink& out) {
  ScanSummary summary;
  model::VerdictSink findings(&out);
  const Policy policy = request.partial ? Policy::report(findings) : Policy::strict(path_);
  LoadRequest load_options = load_request(true, request.threads);
  load_options.sum_journal_pages = true;
  VARVE_ASSIGN(const auto ids, wanted_ids(request.predicate));
  VARVE_ASSIGN(const auto world, load(load_options, policy));
  if (!world || request.limit == 0) {
    summary.verdict = findings.verdict();
    return summary;
  }
  State state(world->allocations, max_pieces());
  VARVE_ASSIGN(const Journal journal, replay_journal(*file_, *world, load_options, policy, state));
  VARVE_TRY(note_hidden_state(*file_, *world, journal, findings));
  note_lost_statements(*world, findings);
  model::RowBatcher delivery(state_schema(), request, sink);
  std::vector<Id> wanted = state.ids();
  if (!ids.empty()) {
    std::erase_if(wanted, [&](Id id) { return std::ranges::find(ids, id) == ids.end(); });
  }
  if (request.reverse) {
    std::ranges::reverse(wanted);
  }
  CheckedPages pages(*file_, *world, journal.sums);
  std::string bytes;
  for (const Id id : wanted) {
    if (!is_whole(*world, state, id)) {
      continue;  // its page was complained about
    }
    if (state.size(id) > request.max_memory_bytes) {
      Finding finding;
      finding.code = word::limit;
      finding.verdict = Verdict::unknown;
      finding.unit = "allocation";
      finding.index = id;
      finding.message = "allocation " + std::to_string(id) +
                        " is larger than the memory limit; raise --max-memory";
      findings.add(std::move(finding));
      continue;
    }
    bytes.clear();
    VARVE_TRY(append_contents(pages, state, id, 0, state.size(id), bytes));
    delivery.builder().add_u64(0, id);
    delivery.builder().add_u64(1, bytes.size());
    delivery.builder().add_bytes(2, bytes);
    delivery.builder().end_row();
    VARVE_ASSIGN(const bool go_on, delivery.row_added());
    if (!go_on) {
      break;
    }
  }
  VARVE_ASSIGN(summary.rows, delivery.finish());
  summary.verdict = worse(journal.went_on ? Verdict::torn : Verdict::clean, findings.verdict());
  return summary;
}

const Schema& View::schema(Face face) const {
  return face == Face::log ? log_schema() : state_schema();
}

void View::render(Face face, const Batch& batch, const RenderOptions& options,
                  std::string& out) const {
  for (std::size_t row = 0; row < batch.rows; ++row) {
    if (face == Face::log) {
      append_log_line(out, batch, row, options);
    } else {
      append_state_line(out, batch, row, options);
    }
  }
}

Result<Json> View::plan_once(const ScanRequest& request) {
  VARVE_ASSIGN(const auto world, load(load_request(false), Policy::strict(path_)));
  VARVE_ASSIGN(const Journal journal,
               read_journal(*file_, *world, load_request(false), Policy::strict(path_), {}));
  const bool state = request.face == Face::state || request.options.contains("full");
  Json pages = Json::array();
  for (const PageNumber page : journal.pages) {
    pages.push(page);
  }
  return Json::object()
      .set("schema", "varve.plan/1")
      .set("format", "kladde")
      .set("path", path_)
      .set("epoch", world->header.epoch)
      .set("table_pages", std::uint64_t{world->tree.pages.size()})
      .set("table_why", "shows which pages the journal may not use")
      .set("data_pages", state ? world->data_pages.count() : std::uint64_t{0})
      .set("data_why", state ? "the flushed state is printed" : "only the journal is printed")
      .set("journal_pages", std::move(pages))
      .set("journal_transactions", journal.transactions)
      .set("journal_why", "a journal is a chain: it is read from its first page to its end");
}

}  // namespace varve::kladde
