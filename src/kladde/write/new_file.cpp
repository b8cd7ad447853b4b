// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/new_file.hpp"

#include <algorithm>
#include <array>
#include <numeric>

#include "base/assert.hpp"
#include "kladde/codec/record_count.hpp"
#include "kladde/read/table_walker.hpp"
#include "kladde/write/page_run.hpp"
#include "kladde/write/table_layout.hpp"

namespace varve::kladde {

namespace {

class NewStoreWriter {
 public:
  NewStoreWriter(io::File& file, const Header& origin, const NewFileContent& content,
                 const StoreOptions& options)
      : file_(file),
        origin_(origin),
        content_(content),
        dialect_(options.dialect),
        inline_bytes_(std::min(options.inline_bytes, k_b_max_inline_bytes)) {}

  Result<std::uint64_t> run() {
    statements_.reserve(content_.ids.size());
    for (const Id id : content_.ids) {
      place(id, content_.bytes_of(id));
    }
    page_count_ += packer_.page_count();
    const TableShape none;
    const LayoutRequest request{.dialect = dialect_, .old = &none, .leaves = {}};
    VARVE_ASSIGN(const TableLayout layout,
                 lay_out(request, statements_, payloads_,
                         [this](std::size_t count) { return take(count); }));
    VARVE_TRY(file_.allocate(0, page_count_ * k_page_bytes));
    std::uint64_t bytes_written = 0;
    PageRun run(file_, bytes_written);
    VARVE_TRY(write_data(run));
    VARVE_TRY(run.add_tables(layout.pages, origin_.epoch + 1));
    VARVE_TRY(write_slots(layout.header_content));
    return origin_.epoch + k_slot_count;
  }

 private:
  Statement& add(Id id, StatementKind kind, std::size_t offset, std::size_t size) {
    Statement& statement = statements_.emplace_back().statement;
    statement.id = id;
    statement.kind = kind;
    statement.offset = static_cast<std::uint32_t>(offset);
    statement.size = static_cast<std::uint32_t>(size);
    return statement;
  }

  void place(Id id, base::ByteSpan bytes) {
    if (bytes.empty()) {
      add(id, dialect_ == Dialect::a ? StatementKind::grow : StatementKind::size, 0, 0);
      return;
    }
    if (bytes.size() <= inline_bytes_) {
      add(id, StatementKind::in_line, 0, bytes.size()).address = payloads_.size();
      payloads_.insert(payloads_.end(), bytes.begin(), bytes.end());
    }
    for (std::size_t done = 0; bytes.size() > inline_bytes_ && done < bytes.size();) {
      const DataPacker::Place part = packer_.place(bytes.size() - done);
      add(id, StatementKind::ref, done, part.size).address =
          content_address(k_first_free_page + part.page) + part.in_page;
      done += part.size;
    }
    statements_.back().statement.sizing = dialect_ == Dialect::b;
  }

  Result<std::vector<PageNumber>> take(std::size_t count) {
    if (page_count_ + count > k_max_pages) {
      return fail(ErrorCode::limit, word::limit, "the file would have more than 2^32-1 pages",
                  file_.path());
    }
    std::vector<PageNumber> pages(count);
    std::iota(pages.begin(), pages.end(), static_cast<PageNumber>(page_count_));
    page_count_ += count;
    return pages;
  }

  Result<void> write_data(PageRun& run) const {
    PageNumber page = 0;
    std::size_t end = 0;  // of the content, in the page
    const auto seal = [&](PageNumber next) -> Result<void> {
      if (page == 0) {
        return {};
      }
      return run.add(page, k_kind_data, origin_.epoch + 1, end - k_content_offset, next);
    };
    for (const NewStatement& made : statements_) {
      const Statement& statement = made.statement;
      if (statement.kind != StatementKind::ref) {
        continue;
      }
      if (const auto next = static_cast<PageNumber>(statement.address / k_page_bytes);
          next != page) {
        VARVE_TRY(seal(next));
        page = next;
      }
      const std::size_t begin = statement.address % k_page_bytes;
      base::copy_bytes(run.image().data() + begin,
                       content_.bytes_of(statement.id).data() + statement.offset, statement.size);
      end = begin + statement.size;
    }
    return seal(0);
  }

  Result<void> write_slots(base::ByteSpan table) const {
    VARVE_ASSERT(origin_.epoch % k_slot_count == 0 && table.size() <= k_max_counted_content);
    Header header = origin_;
    header.root_allocation = content_.roots.root_allocation;
    header.schema_table = content_.roots.schema_table;
    header.consolidator_state = content_.roots.consolidator_state;
    header.root_fingerprint = content_.roots.root_fingerprint;
    header.journal_pointer = static_cast<PageNumber>(page_count_);
    std::array<std::byte, k_slot_count * k_page_bytes> slots;
    for (unsigned flush = 0; flush < k_slot_count; ++flush) {
      ++header.epoch;
      const auto slot = std::span(slots)
                            .subspan(header.epoch % k_slot_count * k_page_bytes)
                            .first<k_page_bytes>();
      encode_slot(slot, header, table);
      encode_record_count(slot, table.size(), {origin_.epoch, content_.ids.size()});
    }
    return file_.write_at(slots, 0);
  }

  io::File& file_;
  const Header& origin_;
  const NewFileContent& content_;
  Dialect dialect_;
  std::size_t inline_bytes_;
  std::vector<NewStatement> statements_;
  base::Bytes payloads_;  // of the inline statements
  std::uint64_t page_count_ = k_first_free_page;
  DataPacker packer_;
};

}  // namespace

Result<std::uint64_t> write_new_store(io::File& file, const Header& origin,
                                      const NewFileContent& content, const StoreOptions& options) {
  return NewStoreWriter(file, origin, content, options).run();
}

}  // namespace varve::kladde
