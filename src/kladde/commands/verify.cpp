// SPDX-License-Identifier: MIT OR Apache-2.0
// `verify`: slots, table tree, statements, data pages, journal, leaks, pages that nothing reaches.
#include <algorithm>
#include <array>

#include "base/checksum.hpp"
#include "base/text_coding.hpp"
#include "engine/function_sink.hpp"
#include "engine/receipt_work.hpp"
#include "engine/verdict_sink.hpp"
#include "engine/verify_progress.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/read/data_pages.hpp"
#include "kladde/read/journal_repair.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/read/newer.hpp"
#include "kladde/read/reach.hpp"

namespace varve::kladde {

namespace {

bool all_zero(base::ByteSpan bytes) {
  return std::ranges::all_of(bytes, [](std::byte b) { return b == std::byte{0}; });
}

Result<void> note_slots(const io::File& file, const World& world, FindingSink& findings) {
  const unsigned other = 1 - world.slot;
  const Slot& slot = world.slots.slot[other];
  // Zeros are what a new store has there, until its first flush.
  if (slot.valid() || (world.header.epoch == 0 && all_zero(world.slots.bytes[other]))) {
    return {};
  }
  VARVE_ASSIGN(const bool consolidated,
               is_consolidated(file, world.slots, world.header, world.page_count));
  Finding finding = aside(
      consolidated ? Severity::note : Severity::warning, word::other_slot, other * k_page_bytes,
      consolidated ? "slot 1 is blank, as in a file that was consolidated when it was closed"
                   : "slot " + std::to_string(other) +
                         ", which does not govern, is invalid: " + to_text(slot.status));
  finding.unit = "header";
  finding.index = other;
  findings.add(std::move(finding));
  return {};
}

void note_partial_page(const World& world, FindingSink& findings) {
  const std::uint64_t whole = world.page_count * k_page_bytes;
  if (world.file_bytes > whole && world.page_count < k_max_pages) {
    Finding finding = aside(Severity::note, word::partial_page, whole,
                            "the file ends in a partial page, which is ignored");
    finding.length = world.file_bytes - whole;
    findings.add(std::move(finding));
  }
}

void note_unsized(const World& world, Dialect dialect, FindingSink& findings) {
  if (const auto id = find_unsized(world, dialect)) {
    Finding finding =
        aside(Severity::warning, word::no_size, world.slot * k_page_bytes,
              "allocation " + std::to_string(*id) +
                  " has content and nothing states its size; the store may use dialect a");
    finding.unit = "allocation";
    finding.index = *id;
    findings.add(std::move(finding));
  }
}

Result<void> note_ambiguous(const io::File& file, const World& world, const LoadRequest& load,
                            FindingSink& findings) {
  VARVE_ASSIGN(const bool ambiguous, is_ambiguous(file, world, load));
  if (ambiguous) {
    findings.add(aside(Severity::warning, word::ambiguous_dialect, world.slot * k_page_bytes,
                       "the file is also valid in dialect b, with different contents; it was read "
                       "as dialect a, and writing needs --dialect"));
  }
  return {};
}

// Pages in no world that look framed but fail their checksum: free to hold anything.
Result<void> note_unreached(const io::File& file, const World& world, const Journal& journal,
                            FindingSink& findings) {
  PageReader pages(file, world.page_count);
  PageSet in_journal;
  for (const PageNumber page : journal.pages) {
    in_journal.insert(page);
  }
  std::uint64_t bad = 0;
  std::uint64_t first = 0;
  for (std::uint64_t page = k_first_free_page; page < world.page_count; ++page) {
    const auto number = static_cast<PageNumber>(page);
    if (world.uses(number) || in_journal.contains(page)) {
      continue;
    }
    VARVE_ASSIGN(const std::uint64_t data, next_data_page(file, page));
    if (data > page) {
      page = data - 1;
      continue;
    }
    VARVE_ASSIGN(const base::ByteSpan bytes, pages.page(page));
    const std::uint8_t kind = base::u8(bytes[k_kind_offset]);
    if ((kind == k_kind_table || kind == k_kind_data) && !decode_page(bytes)) {
      first = bad++ == 0 ? page : first;
    }
  }
  if (bad > 0) {
    Finding finding = aside(Severity::note, word::unreached, first * k_page_bytes,
                            std::to_string(bad) +
                                " unreachable pages fail their checksums (they may contain "
                                "anything, including old journals)");
    finding.length = k_page_bytes;
    finding.unit = "page";
    finding.index = first;
    findings.add(std::move(finding));
  }
  return {};
}

void report_tail(const Journal& journal, FindingSink& findings) {
  Finding finding;
  finding.offset = journal.stop_place.file_offset();
  finding.unit = "transaction";
  finding.index = journal.transactions;
  if (journal.went_on) {
    finding.verdict = Verdict::torn;
    finding.code = word::torn_tail;
    finding.message = std::string("the journal continued after its last complete transaction (") +
                      to_text(journal.stop) +
                      "); the format opens the store without the unfinished one";
    findings.add(std::move(finding));
  } else if (!journal.tail_is_zero && !journal.corrupt) {
    findings.add(unproven_tail_note(finding.offset, journal.transactions));
  }
}

// The walk ends at a corrupt transaction, but a repair must know of newer data after it.
Result<void> report_newer_after_damage(const io::File& file, const World& world, LoadRequest load,
                                       const Journal& journal, FindingSink& findings) {
  if (!journal.corrupt || !has_newer_version(world.header)) {
    return {};
  }
  load.mend_slots = true;
  model::FindingTap newer(nullptr, [&](const Finding& finding) {
    if (finding.is_newer && finding.index >= journal.transactions) {
      findings.add(finding);
    }
  });
  VARVE_TRY(read_journal(file, world, load, Policy::report(newer), {}));
  return {};
}

// Both header slots, as they stand: while they do, no page of the world may be written to.
Result<std::string> slots_digest(const io::File& file) {
  std::array<std::byte, k_slot_count * k_page_bytes> bytes;
  VARVE_ASSIGN(const std::size_t got, file.read_at(bytes, 0));
  return got == bytes.size() ? base::to_hex(base::sha256(bytes)) : std::string();
}

// What the receipt proves of the data pages, if the same header governs; else nullptr.
Result<const VerifyReceipt::Part*> proven_pages(const io::File& file,
                                                const io::FileIdentity& identity,
                                                model::ReceiptWork& receipt) {
  const VerifyReceipt::Part* part = receipt.part("");
  if (part == nullptr) {
    return part;
  }
  VARVE_ASSIGN(const std::string slots, slots_digest(file));
  if (!part->same_file(identity) || identity.size_bytes < part->size_bytes) {
    receipt.mismatch("", "the file was replaced or truncated");
    return nullptr;
  }
  if (slots.empty() || slots != part->proof) {
    receipt.mismatch("", "a flush has written a new header");
    return nullptr;
  }
  return part;
}

// Only an append explains that the file was written to and has its headers still. Anything else may
// have hit a data page.
Result<bool> still_proven(const io::File& file, const io::FileIdentity& identity,
                          const World& world, const LoadRequest& load,
                          const VerifyReceipt::Part& part, model::ReceiptWork& receipt) {
  if (identity.modified_ns == part.modified_ns) {
    return true;
  }
  FindingList told_later;
  VARVE_ASSIGN(const Journal journal,
               read_journal(file, world, load, Policy::report(told_later), {}));
  if (journal.transactions > part.number("transactions")) {
    return true;
  }
  receipt.mismatch("", "the file was modified, but nothing was appended");
  return false;
}

}  // namespace

Result<VerifyReport> View::verify_once(const VerifyRequest& request, FindingSink& out) {
  VerifyReport report;
  report.path = path_;
  report.format = "kladde";
  model::VerdictSink findings(&out);
  bool is_hinted = false;
  bool only_data_pages = true;  // were complained about
  bool is_journal_cut = false;
  model::FindingTap tables(&findings, [&](Finding& finding) {
    is_journal_cut = is_journal_cut || finding.code == word::partial_page;
    only_data_pages = only_data_pages &&
                      (finding.severity != Severity::error || finding.unit == k_data_page_unit);
    // The first complaint about the table says if the other dialect would read it.
    if ((finding.code == word::table_page || finding.code == word::uncovered) &&
        !std::exchange(is_hinted, true)) {
      finding.message += dialect_hint();
    }
  });
  const Policy policy = Policy::report(tables);
  VARVE_ASSIGN(const io::FileIdentity identity, file_->identity());
  model::ReceiptWork receipt(request, "", options_.options, report, findings);
  VARVE_ASSIGN(const VerifyReceipt::Part* proven, proven_pages(*file_, identity, receipt));
  LoadRequest load = load_request(!request.quick && proven == nullptr, request.threads);
  load.progress = model::VerifyProgress(request, identity.size_bytes);
  report.counts.files = 1;
  report.counts.segments = 1;
  kept_world_.reset();
  VARVE_ASSIGN(auto world, load_world(*file_, load, policy));
  const bool table_whole = only_data_pages;
  if (!world) {
    report.counts.bytes = std::min<std::uint64_t>(identity.size_bytes, 2 * k_page_bytes);
    report.verdict = findings.verdict();
    return report;
  }
  if (proven != nullptr) {
    VARVE_ASSIGN(const bool still, still_proven(*file_, identity, *world, load, *proven, receipt));
    if (!still) {
      proven = nullptr;
      VARVE_TRY(check_data_pages(*file_, load, policy, *world));
    }
  }
  report.version = world->header.format_version;
  State state(world->allocations, max_pieces());
  load.sum_journal_pages = !request.quick && world->header.schema_table != 0;
  VARVE_ASSIGN(const Journal journal, replay_journal(*file_, *world, load, policy, state));
  if (!is_journal_cut) {
    report_tail(journal, findings);
  }
  VARVE_TRY(report_newer_after_damage(*file_, *world, load, journal, findings));
  VARVE_ASSIGN(const bool told, note_hidden_state(*file_, *world, journal, findings));
  if (!told) {
    VARVE_TRY(note_slots(*file_, *world, findings));
  }
  if (!is_journal_cut) {
    note_partial_page(*world, findings);
  }
  note_unsized(*world, dialect_, findings);
  if (findings.verdict() == Verdict::clean || findings.verdict() == Verdict::torn) {
    for (Finding& finding : dangling_roots(*world, state)) {
      findings.add(std::move(finding));
    }
  }
  if (table_whole && !options_.options.contains("dialect")) {
    VARVE_TRY(note_ambiguous(*file_, *world, load, findings));
  }
  if (!request.quick) {
    VARVE_TRY(note_unreached(*file_, *world, journal, findings));
    // Newer data leaves the value incomplete, as damage does.
    if (findings.verdict() != Verdict::damaged && table_whole && journal.newer == 0 &&
        world->bad_pages.empty()) {
      CheckedPages pages(*file_, *world, journal.sums);
      VARVE_TRY(check_reach(pages, *world, state, options_.max_memory_bytes, findings));
    }
  }
  report.counts.units = world->tree.pages.size() + journal.transactions +
                        (request.quick ? 0 : world->data_uses.size()) +
                        (world->slots.slot[1 - world->slot].valid() ? 1 : 0);
  report.counts.records = journal.records;
  report.counts.bytes = world->bytes_checked + journal.stream_bytes;
  report.intact_records = journal.records;
  report.lost_records = journal.malformed - journal.newer + (journal.corrupt ? 1 : 0);
  report.unknown_records = journal.went_on || told || is_journal_cut ? 1 : 0;
  report.verdict = findings.verdict();
  const std::uint64_t data_bytes = world->data_uses.size() * k_page_bytes;
  if (proven != nullptr) {
    receipt.taken(data_bytes);
  }
  if (receipt.making() && (report.verdict == Verdict::clean || report.verdict == Verdict::torn)) {
    VerifyReceipt::Part part;
    part.identify(identity);
    part.proven_bytes = data_bytes;
    VARVE_ASSIGN(part.proof, slots_digest(*file_));
    part.numbers = {{"epoch", world->header.epoch}, {"transactions", journal.transactions}};
    receipt.keep_as_is(std::move(part));
  }
  receipt.finish();
  if (keeps_world_ && load.check_data && table_whole) {
    kept_world_ = std::move(world);
  }
  return report;
}

}  // namespace varve::kladde
