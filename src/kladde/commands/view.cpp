// SPDX-License-Identifier: MIT OR Apache-2.0
// Opening, loading, and `info`.
#include "kladde/commands/view.hpp"
#include "kladde/read/live.hpp"

#include "base/text_coding.hpp"
#include "engine/function_sink.hpp"
#include "engine/state_order.hpp"
#include "kladde/document/types/versions.hpp"

namespace varve::kladde {

namespace {

// The header's fields under the spec's names (section 3).
Json header_json(const Header& header) {
  return Json::object()
      .set("epoch", header.epoch)
      .set("log2_page_size", std::uint32_t{k_log2_page_bytes})
      .set("format_version", std::uint32_t{header.format_version})
      .set("min_reader_version", std::uint32_t{header.min_reader_version})
      .set("root_allocation", header.root_allocation)
      .set("schema_table", header.schema_table)
      .set("consolidator_state", header.consolidator_state)
      .set("root_fingerprint", base::to_hex(header.root_fingerprint))
      .set("journal_pointer", header.journal_pointer);
}

std::string tail_words(const Journal& journal) {
  std::string out = journal.transactions == 0
                        ? "empty journal"
                        : std::to_string(journal.transactions) + " transactions to fold";
  if (journal.corrupt) {
    return out + ", then a corrupt one that committed transactions follow";
  }
  return out + ": " + (journal.went_on ? "torn, " : "") + to_text(journal.stop);
}

std::uint64_t live_allocations(const World& world) {
  std::uint64_t count = 0;
  for (const auto& [id, allocation] : world.allocations) {
    count += allocation.exists ? 1 : 0;
  }
  return count;
}

}  // namespace

Result<std::unique_ptr<View>> View::open(io::FileSystem& files, const std::string& path,
                                         const OpenOptions& options) {
  VARVE_ASSIGN(const Dialect dialect, dialect_option(options.options));
  VARVE_ASSIGN(const Generation generation, generation_option(options.options));
  VARVE_ASSIGN(auto file, files.open_file(path, io::OpenMode::read));
  return std::unique_ptr<View>(
      new View(files, std::move(file), path, options, dialect, generation));
}

LoadRequest View::load_request(bool check_data, unsigned threads) const {
  LoadRequest request;
  request.dialect = dialect_;
  request.generation = generation_;
  request.check_data = check_data;
  request.ignores_reader_version = ignores_reader_version_;
  request.max_memory_bytes = options_.max_memory_bytes;
  request.threads = threads != 0 ? threads : options_.threads;
  return request;
}

std::size_t View::max_pieces() const { return pieces_within(options_.max_memory_bytes); }

std::string View::dialect_hint() const {
  LoadRequest request = load_request(false);
  request.dialect = dialect_ == Dialect::a ? Dialect::b : Dialect::a;
  if (!load_world(*file_, request, Policy::strict(path_))) {
    return {};
  }
  const std::string other = request.dialect == Dialect::a ? "a" : "b";
  return " (it parses as dialect " + other + ": --dialect " + other + ")";
}

Result<std::optional<World>> View::load(const LoadRequest& request, const Policy& policy) const {
  auto world = load_world(*file_, request, policy);
  if (!world && world.error().code == ErrorCode::not_a_store) {
    world.error().code = ErrorCode::damaged;  // its name, or the caller, said that it is one
  }
  if (world || world.error().code != ErrorCode::damaged) {
    return world;
  }
  Error error = std::move(world).error();
  if (error.reason == word::table_page || error.reason == word::uncovered) {
    error.message += dialect_hint();
  }
  return std::unexpected(std::move(error));
}

Result<VerifyReport> View::verify_any_revision(const VerifyRequest& request,
                                               FindingSink& findings) {
  VARVE_ASSIGN(const bool spans, reads_spans());
  // A span file without a known schema has no value to read, but it has checksums.
  const auto readable = spans ? Result<void>() : refuse_span_revision(*file_, dialect_);
  if (!readable && readable.error().reason != word::revision) {
    return std::unexpected(readable.error());
  }
  return spans || !readable ? verify_spans(findings) : verify_once(request, findings);
}

// A failed check shows no damage here, because that version may compute its checksums otherwise.
Result<bool> View::is_intact_for_newer_reader(const VerifyRequest& request) {
  VARVE_ASSIGN(const Slots slots, read_slots(*file_));
  if (!slots.governing ||
      slots.slot[*slots.governing].header.min_reader_version <= k_reader_version) {
    return false;
  }
  bool is_intact = true;
  model::FindingTap faults(nullptr, [&is_intact](const Finding& finding) {
    is_intact = is_intact && (finding.severity != Severity::error || finding.is_newer ||
                              finding.verdict == Verdict::torn);
  });
  VerifyRequest trial;
  trial.threads = request.threads;
  trial.quick = request.quick;
  ignores_reader_version_ = true;
  const auto verified = verify_any_revision(trial, faults);
  ignores_reader_version_ = false;
  VARVE_TRY(verified);
  return is_intact;
}

Result<StoreInfo> View::info() {
  FindingList none;
  return read_settled(*file_, none, [&](Epoch, FindingSink&) { return info_once(); });
}
Result<VerifyReport> View::verify(const VerifyRequest& request, FindingSink& findings) {
  return read_settled(*file_, findings, [&](Epoch, FindingSink& held) -> Result<VerifyReport> {
    VARVE_ASSIGN(const bool is_intact, is_intact_for_newer_reader(request));
    model::FindingTap marked(&held, [is_intact](Finding& finding) {
      finding.is_newer = finding.is_newer || (is_intact && finding.code == word::version);
    });
    return verify_any_revision(request, marked);
  });
}
Result<ScanSummary> View::scan(const ScanRequest& request, BatchSink& sink, FindingSink& findings) {
  VARVE_TRY(model::refuse_reversed_state(request));
  VARVE_ASSIGN(const bool spans, reads_spans());
  return read_settled(
      *file_, findings,
      [&](Epoch epoch, HeldFindings& held) {
        SettledSink settled(*file_, epoch, held, sink);
        if (spans && request.face == Face::log) {
          return scan_spans(request, settled, held);
        }
        return request.face == Face::log ? scan_log(request, settled, held)
                                         : scan_state(request, settled, held);
      },
      [](const ScanSummary& summary) { return summary.verdict != Verdict::damaged; });
}
Result<Json> View::plan(const ScanRequest& request) {
  FindingList none;
  return read_settled(*file_, none, [&](Epoch, FindingSink&) { return plan_once(request); });
}
Result<GetResult> View::get(const std::string& key, const RenderOptions& options,
                            FindingSink& findings) {
  VARVE_ASSIGN(const bool spans, reads_spans());
  return read_settled(*file_, findings, [&](Epoch, FindingSink& held) {
    return spans ? get_spans(key, options, held) : get_once(key, options, held);
  });
}
Result<StatsReport> View::stats(FindingSink& findings) {
  VARVE_ASSIGN(const bool spans, reads_spans());
  if (spans) {
    VARVE_TRY(load(load_request(false), Policy::strict(path_)));  // gives the refusal
  }
  VARVE_TRY(refuse_span_revision(*file_, dialect_));
  return read_settled(*file_, findings, [&](Epoch, FindingSink& held) { return stats_once(held); });
}
Result<ScanSummary> View::explain(const ExplainRequest& request, ExplainSink& sink,
                                  FindingSink& findings) {
  // Lets findings out with the first row: from there on nothing can be taken back.
  class Rows final : public ExplainSink {
   public:
    Rows(HeldFindings& findings, ExplainSink& next) : findings_(findings), next_(next) {}
    bool add(ExplainRow row) override {
      findings_.release();
      return next_.add(std::move(row));
    }

   private:
    HeldFindings& findings_;
    ExplainSink& next_;
  };
  return read_settled(*file_, findings, [&](Epoch, HeldFindings& held) {
    Rows rows(held, sink);
    return explain_once(request, rows, held);
  });
}

// Adds the version that Migrations gave the document: nothing if it has none, and null if damage or
// a limit hides it. The types may still be in the journal.
Result<void> View::describe_document(const World& world, StoreInfo& info) const {
  const auto read_types = [&]() -> Result<TypeTable> {
    LoadRequest request = load_request(false);
    request.sum_journal_pages = true;
    State state(world.allocations, max_pieces());
    VARVE_ASSIGN(const Journal journal,
                 replay_journal(*file_, world, request, Policy::strict(path_), state));
    CheckedPages pages(*file_, world, journal.sums);
    VARVE_ASSIGN(const std::string bytes,
                 bytes_of({world, state, pages}, world.header.schema_table));
    return decode_type_table(base::as_bytes(bytes));
  };
  const auto types = read_types();
  if (!types && (types.error().code == ErrorCode::io || types.error().code == ErrorCode::locked)) {
    return std::unexpected(types.error());
  }
  if (!types) {
    info.detail.set("document_version", Json());
  } else if (const auto version = detail::version_in(*types)) {
    info.detail.set("document_version", *version);
  }
  return {};
}

Result<StoreInfo> View::info_once() {
  StoreInfo out;
  out.format = "kladde";
  out.path = path_;
  VARVE_ASSIGN(const io::FileIdentity identity, file_->identity());
  out.bytes = identity.size_bytes;
  out.bytes_allocated = identity.allocated_bytes;
  out.segments = 1;
  VARVE_TRY(refuse_span_revision(*file_, dialect_));
  Json refusal;  // the code of the first error; `info` goes on as far as it can
  model::FindingTap findings(nullptr, [&refusal](const Finding& finding) {
    if (refusal.is_null() && finding.severity == Severity::error) {
      refusal = finding.code;
    }
  });
  const Policy policy = Policy::report(findings);
  VARVE_ASSIGN(const Slots slots, read_slots(*file_));
  VARVE_ASSIGN(const auto slot, choose_slot(slots, out.bytes, generation_, policy));
  if (!slot) {
    out.tail = "unreadable";
    out.detail.set("refused", refusal);
    return out;
  }
  const Header& header = slots.slot[*slot].header;
  out.version = header.format_version;
  out.detail = header_json(header);
  VARVE_ASSIGN(const bool spans, reads_spans());
  if (spans) {
    VARVE_TRY(describe_spans(out));
    return out;
  }
  out.detail.set("dialect", dialect_ == Dialect::a ? "a" : "b");
  out.detail.set("governing_slot", *slot);
  const Slot& other = slots.slot[1 - *slot];
  out.detail.set("other_slot",
                 other.valid() ? Json(other.header.epoch) : Json(to_text(other.status)));
  VARVE_ASSIGN(const auto world, load_world(*file_, load_request(false), policy));
  if (!world) {  // the header holds, so that it was the limit on memory
    out.tail = std::string("not examined: ") + word::limit;
    out.detail.set("refused", word::limit);
    return out;
  }
  out.detail.set("pages", world->page_count)
      .set("table_pages", std::uint64_t{world->tree.pages.size()})
      .set("data_pages", world->data_pages.count())
      .set("statements", std::uint64_t{world->tree.statements.size()})
      .set("allocations", live_allocations(*world));
  VARVE_ASSIGN(const Journal journal,
               read_journal(*file_, *world, load_request(false), policy, {}));
  out.records = journal.records;
  out.units = world->tree.pages.size() + world->data_pages.count() + journal.transactions;
  out.tail = tail_words(journal);
  Json pages = Json::array();
  for (const PageNumber page : journal.pages) {
    pages.push(page);
  }
  out.detail.set("journal_epoch", journal.epoch)
      .set("journal_transactions", journal.transactions)
      .set("journal_pages", std::move(pages));
  if (header.schema_table != 0) {
    VARVE_TRY(describe_document(*world, out));
  }
  if (!refusal.is_null()) {
    out.detail.set("refused", refusal);
  }
  return out;
}

}  // namespace varve::kladde
