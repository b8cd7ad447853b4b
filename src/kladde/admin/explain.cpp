// SPDX-License-Identifier: MIT OR Apache-2.0
// `explain`: the file page by page with the owner of each, every byte field by field.
#include <algorithm>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "engine/explain_rows.hpp"
#include "engine/verdict_sink.hpp"
#include "io/skip_hole.hpp"
#include "kladde/admin/explain_journal.hpp"
#include "kladde/codec/fields.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/read/newer.hpp"
#include "kladde/read/owners.hpp"
#include "kladde/state/span_world.hpp"

namespace varve::kladde {

namespace {

using Check = ExplainRow::Check;
using Class = ExplainRow::Class;
constexpr std::uint64_t k_long_hole_pages = 1024;

std::string statement_text(const Statement& statement) {
  std::string out =
      std::string(to_text(statement.kind, statement.sizing)) + "(" + std::to_string(statement.id);
  if (statement.kind != StatementKind::tombstone) {
    out += ", " + std::to_string(statement.offset);
  }
  if (statement.is_content()) {
    out += ", " + std::to_string(statement.size);
  }
  if (statement.kind == StatementKind::ref) {
    out += ", page " + std::to_string(statement.address / k_page_bytes) + " byte " +
           std::to_string(statement.address % k_page_bytes);
  }
  return out + ")";
}

class Explainer {
 public:
  Explainer(const io::File& file, const World* world, const JournalLayout& journal, Dialect dialect,
            bool whole_world, model::ExplainRows& rows)
      : file_(file),
        world_(world),
        journal_(journal),
        dialect_(dialect),
        whole_world_(whole_world),
        rows_(rows) {}

  Result<void> run(std::uint64_t file_bytes, std::optional<std::uint64_t> wanted,
                   const PageOwners* owners) {
    const std::uint64_t pages = std::min(file_bytes / k_page_bytes, k_max_pages);
    const std::uint64_t first = wanted ? std::min(*wanted / k_page_bytes, pages) : 0;
    const std::uint64_t end = wanted ? std::min(first + 1, pages) : pages;
    PageReader reader(file_, pages);
    for (std::uint64_t page = first; page < end && !rows_.stopped(); ++page) {
      VARVE_ASSIGN(const std::uint64_t hole_pages, explain_hole(page, end, owners));
      if (hole_pages != 0) {
        page += hole_pages - 1;
        continue;
      }
      VARVE_ASSIGN(bytes_, reader.page(page));
      base_ = page * k_page_bytes;
      explain_page(page, owners);
    }
    const std::uint64_t whole = pages * k_page_bytes;
    if (file_bytes > whole && rows_.wants(whole, UINT64_MAX)) {
      std::byte raw[model::k_explain_raw_bytes];
      VARVE_ASSIGN(const std::size_t got, file_.read_at(raw, whole));
      rows_.bytes(whole, base::ByteSpan(raw).first(got), file_bytes - whole, 0, "partial page", "",
                  "bytes after the last complete page are ignored", Check::none, Class::gap);
    }
    return {};
  }
  // Explains the pages as those of this world instead.
  void set_spans(const SpanWorld& spans) { spans_ = &spans; }
  Verdict verdict() const { return verdict_; }  // of the pages that the current state needs

 private:
  // One row for a long hole of pages that nobody owns. Gives how many they are; 0 if none is here.
  Result<std::uint64_t> explain_hole(std::uint64_t page, std::uint64_t end,
                                     const PageOwners* owners) {
    const std::uint64_t used = owners != nullptr ? std::min(owners->next_used(page), end) : end;
    if (page < k_slot_count || used - page < k_long_hole_pages) {
      return 0;
    }
    VARVE_ASSIGN(const std::uint64_t data,
                 io::skip_hole(file_, page * k_page_bytes, used * k_page_bytes));
    const std::uint64_t count = data / k_page_bytes - page;
    if (count < k_long_hole_pages) {
      return 0;
    }
    const std::byte zeros[model::k_explain_raw_bytes]{};
    rows_.bytes(page * k_page_bytes, zeros, count * k_page_bytes, 0, "hole",
                std::to_string(count) + " pages", "unreachable and not stored; reads as zeros",
                Check::none, Class::gap);
    return count;
  }

  void explain_page(std::uint64_t page, const PageOwners* owners) {
    PageRole use = owners != nullptr     ? owners->use(page)
                   : page < k_slot_count ? PageRole::slot
                                         : PageRole::free;
    if (spans_ != nullptr && spans_->pages.contains(page)) {
      use = spans_->pages.at(page);
    }
    ExplainRow row;
    row.offset = base_;
    row.length = k_page_bytes;
    row.container = true;
    row.field = "page " + std::to_string(page);
    row.value = to_text(use);
    row.meaning = owners != nullptr   ? "owner: " + owners->words(page)
                  : spans_ != nullptr ? "span revision"
                                      : "no header is valid";
    switch (use) {
      case PageRole::slot:
        return slot(static_cast<unsigned>(page), std::move(row));
      case PageRole::table:
      case PageRole::data:
        return framed(static_cast<PageNumber>(page), use, std::move(row), owners);
      case PageRole::journal:
        rows_.add(std::move(row));
        return journal_page(static_cast<PageNumber>(page));
      case PageRole::journal_next:
      case PageRole::free:
        return unreached(std::move(row));
    }
  }

  // A page in no world. One whose checksum holds was a table or data page of an older one, unless
  // the way to it is hurt.
  void unreached(ExplainRow row) {
    const auto view = decode_page(bytes_);
    const bool known = view && (view->kind == k_kind_table || view->kind == k_kind_data);
    if (!known) {
      rows_.add(std::move(row));
      return field(0, k_page_bytes, "unused", "", "unreachable; may contain anything", Class::gap);
    }
    const std::string what = std::string(view->kind == k_kind_table ? "table page" : "data page") +
                             " of epoch " + std::to_string(view->epoch);
    row.check = Check::holds;
    row.meaning += ", " + what;
    if (whole_world_) {
      row.sort = Class::stale;
      row.marks.push_back({ByteMark::Kind::stale, base_, k_page_bytes, what});
    }
    rows_.add(std::move(row));
    const std::size_t content = view->content.size();
    const std::uint32_t crc = base::u32le(bytes_.data() + k_content_offset + content);
    table_fields(0, k_frame_fields);
    content_and_rest(k_content_offset, content, crc, crc, view->kind == k_kind_table, nullptr);
  }

  void slot(unsigned index, ExplainRow row) {
    const Slot slot = decode_slot(index, bytes_);
    const bool governs = spans_ != nullptr ? spans_->journal_epoch != 0 && spans_->slot == index
                                           : world_ != nullptr && world_->slot == index;
    row.meaning = governs ? "the governing header" : "the other header slot, not examined";
    row.check = slot.valid() ? Check::holds : Check::fails;
    if (!slot.valid()) {
      row.meaning += std::string(": ") + to_text(slot.status);
    }
    rows_.add(std::move(row));
    if (!slot.has_magic) {
      return field(0, k_page_bytes, "unused", "", "no header was written here", Class::gap);
    }
    table_fields(0, k_header_fields);
    table_fields(k_header_bytes, k_frame_fields);
    const bool fits = slot.status != SlotStatus::content_size;
    if (fits) {
      content_and_rest(k_slot_content_offset, slot.content_bytes, slot.stored_crc,
                       slot.calculated_crc, true, nullptr);
    } else {
      field(k_slot_content_offset, k_page_bytes - k_slot_content_offset, "rest", "",
            "content_size does not fit", Class::gap);
    }
  }

  void table_fields(std::size_t at, std::span<const FieldSpec> fields) {
    rows_.fields(fields, base_ + at, bytes_.subspan(at), 1, std::endian::little,
                 [](const FieldSpec& spec, ExplainRow& row) {
                   if (spec.type == FieldType::magic) {
                     row.value = "kladde";  // the magic is not all text
                   }
                 });
  }

  void framed(PageNumber page, PageRole use, ExplainRow row, const PageOwners* owners) {
    const bool table = use == PageRole::table;
    const auto view = expect_page(bytes_, table ? k_kind_table : k_kind_data,
                                  spans_ != nullptr ? spans_->journal_epoch : world_->header.epoch);
    row.check = view ? Check::holds : Check::fails;
    if (!view) {
      const Header& header = spans_ != nullptr ? spans_->header() : world_->header;
      verdict_ = worse(verdict_,
                       is_newer_page(header, view.error()) ? Verdict::unknown : Verdict::damaged);
      row.meaning += std::string(", refused: ") + view.error().word;
    }
    rows_.add(std::move(row));
    const std::size_t content = base::u16le(bytes_.data() + k_content_size_offset);
    const bool fits = content <= k_max_page_content;
    table_fields(0, k_frame_fields);
    if (!fits) {
      return field(k_content_offset, k_page_bytes - k_content_offset, "rest", "",
                   "content_size does not fit", Class::gap);
    }
    const std::uint32_t stored = base::u32le(bytes_.data() + k_content_offset + content);
    const auto decoded = decode_page(bytes_);
    content_and_rest(k_content_offset, content, stored, decoded ? stored : ~stored, table,
                     table || owners == nullptr ? nullptr : &owners->data(page));
  }

  void content_and_rest(std::size_t at, std::size_t content, std::uint32_t stored,
                        std::uint32_t calculated, bool table,
                        const std::vector<DataOwner>* owners) {
    if (spans_ != nullptr) {
      span_content(at, content, table);
    } else if (table) {
      table_content(at, content);
    } else if (owners == nullptr) {
      field(at, content, "content", "", "owner unknown without the address table", Class::payload);
    } else {
      data_content(at, content, *owners);
    }
    const auto end = static_cast<std::uint32_t>(at + content);
    field(end, k_page_crc_bytes, "crc", to_text(Number::hex32(stored)),
          "CRC-32C of the bytes before content_size and of the content", Class::unset,
          stored == calculated ? Check::holds : Check::fails);
    const std::uint32_t padding = end + k_page_crc_bytes;
    field(padding, k_page_bytes - padding, "padding", "", "not checksummed, not read",
          Class::padding);
  }

  void span_content(std::size_t at, std::size_t content, bool table) {
    const auto decoded =
        table ? decode_span_table(bytes_.subspan(at, content), base_ + at) : std::nullopt;
    if (!decoded) {
      return field(at, content, "content", "", table ? "malformed span table" : "bytes of spans",
                   table ? Class::gap : Class::payload);
    }
    std::string children;
    for (const std::uint64_t child : decoded->children) {
      children += (children.empty() ? "" : ", ") + std::to_string(child);
    }
    field(at, decoded->child_list_bytes, "children", children.empty() ? "none" : children,
          "ends with a zero byte");
    at += decoded->child_list_bytes;
    for (const SpanEntry& entry : decoded->entries) {
      field(at, entry.encoded_bytes, "span", to_text(entry), "");
      at += entry.encoded_bytes;
    }
  }

  void table_content(std::size_t at, std::size_t content) {
    TableDecoder decoder(bytes_.subspan(at, content), dialect_);
    std::string children;
    for (;;) {
      const auto child = decoder.next_child();
      if (!child) {
        return field(at, content, "content", "", "malformed child list", Class::gap);
      }
      if (!*child) {
        break;
      }
      children += (children.empty() ? "" : ", ") + std::to_string(**child);
    }
    std::size_t done = decoder.position();
    field(at, done, "children", children.empty() ? "none" : children, "ends with a zero byte");
    for (;;) {
      const auto statement = decoder.next_statement();
      if (!statement) {
        return field(at + done, content - done, "statements", "",
                     "malformed at byte " + std::to_string(statement.error().offset), Class::gap);
      }
      if (!*statement) {
        return;
      }
      const std::size_t end = decoder.position();
      field(at + done, end - done, "statement", statement_text(**statement), "");
      done = end;
    }
  }

  // Live stretches by owner; dead bytes between them.
  void data_content(std::size_t at, std::size_t content, const std::vector<DataOwner>& owners) {
    std::size_t done = at;
    const std::size_t end = at + content;
    for (const DataOwner& owner : owners) {
      const std::size_t from = std::clamp<std::size_t>(owner.offset, done, end);
      const std::size_t to = std::clamp<std::size_t>(owner.offset + owner.size, from, end);
      field(done, from - done, "dead bytes", "", "no effective statement refers to them",
            Class::gap);
      field(from, to - from, "content", "allocation " + std::to_string(owner.id),
            "bytes " + std::to_string(owner.start) + " to " +
                std::to_string(std::uint64_t{owner.start} + owner.size),
            Class::payload);
      done = to;
    }
    field(done, end - done, "dead bytes", "", "no effective statement refers to them", Class::gap);
  }

  void journal_page(PageNumber page) {
    std::uint32_t done = 0;
    for (const JournalPart& part : journal_.parts(page)) {
      field(part.offset, part.length, part.field, part.value, part.meaning, Class::unset,
            part.checked ? Check::holds : Check::none);
      done = part.offset + part.length;
    }
    field(done, k_page_bytes - done, "tail", "",
          "after the last complete transaction: stale bytes, zeros or an unfinished one",
          Class::gap);
  }

  // A part of the current page; skipped if it is empty.
  void field(std::size_t offset, std::size_t length, std::string name, std::string value,
             std::string meaning, Class sort = Class::unset, Check check = Check::none) {
    rows_.bytes(base_ + offset, bytes_.subspan(offset), length, 1, std::move(name),
                std::move(value), std::move(meaning), check, sort);
  }

  const io::File& file_;
  const World* world_;
  const SpanWorld* spans_ = nullptr;
  const JournalLayout& journal_;
  Dialect dialect_;
  bool whole_world_;  // nothing in it is hurt: what it does not reach is not part of it
  model::ExplainRows& rows_;
  base::ByteSpan bytes_;  // of the page at hand
  std::uint64_t base_ = 0;
  Verdict verdict_ = Verdict::clean;
};

}  // namespace

Result<ScanSummary> View::explain_spans(const ExplainRequest& request, ExplainSink& sink,
                                        FindingSink& findings) const {
  JournalLayout layout;
  SpanObserver observer;
  observer.transaction = [&](std::uint64_t, const JournalTransaction& transaction,
                             std::span<const SpanEdit> edits) -> Result<void> {
    JournalLayout::RecordTexts texts;
    for (const auto& [record, position] : edits) {
      const std::string fields =
          record.kind == SpanRecord::Kind::seal
              ? "page " + std::to_string(record.number)
              : std::to_string(position) + ", " + std::to_string(record.length) + " bytes";
      texts.emplace_back(record.encoded_bytes, to_text(record.kind) + ("(" + fields + ")"));
    }
    layout.add_texts(transaction, std::move(texts));
    return {};
  };
  observer.segment_end = [&](std::span<const PageNumber> reached) { layout.finish(reached); };
  SpanWorld world;
  ScanSummary summary;
  VARVE_ASSIGN(summary.verdict, check_spans(observer, world, findings));
  VARVE_ASSIGN(const io::FileIdentity identity, file_->identity());
  model::ExplainRows rows("", request.offset, sink);
  Explainer explainer(*file_, nullptr, layout, dialect_, summary.verdict == Verdict::clean, rows);
  explainer.set_spans(world);
  VARVE_TRY(explainer.run(identity.size_bytes, request.offset, nullptr));
  summary.rows = rows.count();
  return summary;
}

Result<ScanSummary> View::explain_once(const ExplainRequest& request, ExplainSink& sink,
                                       FindingSink& out) {
  if (!request.file.empty()) {
    return fail(ErrorCode::invalid_argument, reasons::k_not_found,
                "a kladde store is one file: use @OFFSET", path_);
  }
  model::VerdictSink findings(&out);
  const Policy policy = Policy::report(findings);
  const LoadRequest load_options = load_request(false);
  VARVE_ASSIGN(const io::FileIdentity identity, file_->identity());
  VARVE_TRY(model::check_offset(request, identity.size_bytes, path_));
  VARVE_ASSIGN(const bool spans, reads_spans());
  if (spans) {
    return explain_spans(request, sink, findings);
  }
  VARVE_TRY(refuse_span_revision(*file_, dialect_));
  auto loaded = load(load_options, policy);
  if (!loaded && loaded.error().code != ErrorCode::damaged &&
      loaded.error().code != ErrorCode::unsupported && loaded.error().code != ErrorCode::limit) {
    return std::unexpected(std::move(loaded).error());
  }
  if (!loaded) {
    findings.add(to_finding(loaded.error()));  // the pages can be told by themselves
  }
  const std::optional<World> world = loaded ? *std::move(loaded) : std::nullopt;
  JournalLayout layout;
  std::optional<PageOwners> owners;
  Verdict verdict = Verdict::clean;
  if (world) {
    VARVE_ASSIGN(const Journal journal,
                 read_journal(
                     *file_, *world, load_options, policy,
                     [&](const JournalTransaction& transaction,
                         std::span<const Record> records) -> Result<bool> {
                       layout.add(transaction, records);
                       return true;
                     },
                     [&](const JournalTransaction& transaction) { layout.add(transaction, {}); }));
    layout.finish(journal.reached);
    verdict = journal.went_on ? Verdict::torn : Verdict::clean;
    owners.emplace(*world, journal);
  }
  const bool whole_world = world && findings.verdict() != Verdict::damaged;
  model::ExplainRows rows("", request.offset, sink);
  Explainer explainer(*file_, world ? &*world : nullptr, layout, dialect_, whole_world, rows);
  VARVE_TRY(explainer.run(identity.size_bytes, request.offset, owners ? &*owners : nullptr));
  ScanSummary summary;
  summary.rows = rows.count();
  summary.verdict = worse(explainer.verdict(), worse(verdict, findings.verdict()));
  return summary;
}

}  // namespace varve::kladde
