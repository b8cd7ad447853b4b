// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/table_layout.hpp"

#include <algorithm>
#include <numeric>

#include "base/assert.hpp"
#include "kladde/codec/record_count.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t k_most_header_children = 600;
constexpr std::size_t k_largest_child = 5;  // bytes of a page number's delta

using Indexes = std::vector<std::uint32_t>;

class Layouter {
 public:
  Layouter(const LayoutRequest& request, std::vector<NewStatement>& statements,
           base::ByteSpan payloads, const TakePages& take)
      : request_(request), statements_(statements), payloads_(payloads), take_(take) {}

  Result<TableLayout> run() {
    out_.shape.leaves = request_.leaves;
    Indexes all(statements_.size());
    std::iota(all.begin(), all.end(), 0);
    header_ = all;
    if (!header_fits()) {
      VARVE_TRY(split(all));
    }
    VARVE_TRY(build_interior());
    finish_header();
    return std::move(out_);
  }

 private:
  // What was not touched for longest leaves the header first; if that is not enough, everything.
  Result<void> split(const Indexes& all) {
    Indexes old;
    header_.clear();
    for (const std::uint32_t index : all) {
      (statements_[index].untouched ? old : header_).push_back(index);
    }
    if (!old.empty()) {
      VARVE_TRY(write_leaves(old, Last::written));
      if (header_fits()) {
        return {};
      }
    }
    VARVE_TRY(write_leaves(header_, Last::left));
    if (!header_fits()) {
      VARVE_TRY(write_leaves(header_, Last::written));
    }
    return {};
  }

  base::ByteSpan payload_of(const NewStatement& statement) const {
    return statement.statement.kind == StatementKind::in_line
               ? payloads_.subspan(statement.statement.address, statement.statement.size)
               : base::ByteSpan();
  }

  // Encodes as many statements as fit, and returns their number.
  std::uint32_t encode(TableEncoder& encoder, std::span<const std::uint32_t> list) {
    std::uint32_t count = 0;
    for (; count < list.size(); ++count) {
      NewStatement& statement = statements_[list[count]];
      if (!encoder.add(statement.statement, payload_of(statement))) {
        break;
      }
      statement.in_content = static_cast<std::uint16_t>(encoder.payload_position());
    }
    return count;
  }

  // Gives the tables from `first` on their pages, which it returns in ascending order.
  Result<std::vector<PageNumber>> number_pages(std::size_t first) {
    VARVE_ASSIGN(std::vector<PageNumber> pages, take_(out_.pages.size() - first));
    std::ranges::sort(pages);
    for (std::size_t i = 0; i < pages.size(); ++i) {
      out_.pages[first + i].page = pages[i];
    }
    return pages;
  }

  void add_table(const TableEncoder& encoder, std::uint32_t statements) {
    const std::byte* const content = encoder.content().data();
    out_.pages.push_back({0, statements, {content, content + encoder.size()}});
  }

  // Moves the statements of `list` into new leaves; those of the last page may be left in it.
  enum class Last : std::uint8_t { written, left };
  Result<void> write_leaves(Indexes& list, Last last) {
    const std::size_t first = out_.pages.size();
    for (std::span<const std::uint32_t> rest = list; !rest.empty();) {
      TableEncoder encoder(request_.dialect, k_max_page_content);
      encoder.end_children();
      const std::uint32_t count = encode(encoder, rest);
      rest = rest.subspan(count);
      if (!rest.empty() || last == Last::written) {
        add_table(encoder, count);
      }
    }
    VARVE_ASSIGN(const std::vector<PageNumber> pages, number_pages(first));
    auto index = list.begin();
    for (const NewTable& table : std::span(out_.pages).subspan(first)) {
      for (std::uint32_t i = 0; i < table.statements; ++i) {
        statements_[*index++].table = table.page;
      }
    }
    list.erase(list.begin(), index);
    std::vector<PageNumber>& leaves = out_.shape.leaves;
    const auto added = leaves.insert(leaves.end(), pages.begin(), pages.end());
    std::ranges::inplace_merge(leaves, added);
    return {};
  }

  bool leaves_changed() const {
    return request_.rebuild || out_.shape.leaves != request_.old->leaves;
  }

  // Whether the header's statements fit behind its children, as far as these are known.
  bool header_fits() const {
    TableEncoder encoder(request_.dialect, k_max_header_content);
    const auto& children = leaves_changed() ? out_.shape.leaves : request_.old->header_names;
    const bool unknown = leaves_changed() && children.size() > k_most_header_children;
    if (!unknown &&
        !std::ranges::all_of(children, [&](PageNumber page) { return encoder.add_child(page); })) {
      return false;
    }
    encoder.end_children();
    const std::size_t reserved = unknown ? k_largest_child * k_most_header_children : 0;
    for (const std::uint32_t index : header_) {
      const NewStatement& statement = statements_[index];
      if (!encoder.add(statement.statement, payload_of(statement)) ||
          encoder.size() + reserved > k_max_counted_content) {
        return false;
      }
    }
    return true;
  }

  // Rebuilds the layers between the header and the leaves, where the leaves are not the old ones.
  Result<void> build_interior() {
    TableShape& shape = out_.shape;
    if (!leaves_changed()) {
      shape.header_names = request_.old->header_names;
      shape.interior = request_.old->interior;
      return {};
    }
    out_.dropped_interior = request_.old->interior;
    shape.header_names.assign(shape.leaves.begin(), shape.leaves.end());
    while (shape.header_names.size() > k_most_header_children) {
      const std::vector<PageNumber> below = std::move(shape.header_names);
      const std::size_t first = out_.pages.size();
      for (auto child = below.begin(); child != below.end();) {
        TableEncoder encoder(request_.dialect, k_max_page_content);
        // Interior pages are filled completely, because nearly every flush writes all of them.
        while (child != below.end() && encoder.add_child(*child)) {
          ++child;
        }
        encoder.end_children();
        add_table(encoder, 0);
      }
      VARVE_ASSIGN(shape.header_names, number_pages(first));
      shape.interior.insert(shape.interior.end(), shape.header_names.begin(),
                            shape.header_names.end());
    }
    return {};
  }

  void finish_header() {
    TableEncoder encoder(request_.dialect, k_max_header_content);
    for (const PageNumber page : out_.shape.header_names) {
      [[maybe_unused]] const bool fits = encoder.add_child(page);
      VARVE_ASSERT(fits);
    }
    encoder.end_children();
    out_.header_statements = encode(encoder, header_);
    VARVE_ASSERT(out_.header_statements == header_.size());
    for (const std::uint32_t index : header_) {
      statements_[index].table = request_.slot;
    }
    out_.header_content.assign(encoder.content().begin(), encoder.content().end());
  }

  const LayoutRequest& request_;
  std::vector<NewStatement>& statements_;
  base::ByteSpan payloads_;
  const TakePages& take_;
  Indexes header_;
  TableLayout out_;
};

}  // namespace

Result<TableLayout> lay_out(const LayoutRequest& request, std::vector<NewStatement>& statements,
                            base::ByteSpan payloads, const TakePages& take) {
  return Layouter(request, statements, payloads, take).run();
}

}  // namespace varve::kladde
