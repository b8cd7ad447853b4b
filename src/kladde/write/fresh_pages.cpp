// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/fresh_pages.hpp"

#include <algorithm>
#include <optional>

#include "base/assert.hpp"

namespace varve::kladde {

// Returns the number of data pages.
std::size_t FreshPages::place_data() {
  DataPacker packer;
  for (const FreshAllocation& allocation : allocations_) {
    for (base::ByteSpan rest = allocation.bytes(); !is_inline(allocation) && !rest.empty();) {
      const DataPacker::Place place = packer.place(rest.size());
      pieces_.push_back({rest.first(place.size), place.page, place.in_page});
      rest = rest.subspan(place.size);
    }
  }
  return packer.page_count();
}

void FreshPages::encode_leaves() {
  constexpr std::size_t k_max_statement_bytes = 32;  // without its payload
  std::size_t most_bytes = (allocations_.size() + pieces_.size()) * k_max_statement_bytes;
  for (const FreshAllocation& allocation : allocations_) {
    most_bytes += is_inline(allocation) ? allocation.size : 0;
  }
  leaf_contents_.reserve(most_bytes);  // what stays unused is never touched
  in_contents_.reserve(allocations_.size());
  const Dialect dialect = store_.options.dialect;
  std::optional<TableEncoder> encoder;
  const auto end_leaf = [&] {
    const base::ByteSpan content = encoder->content();
    leaves_.back().content_bytes = static_cast<std::uint32_t>(content.size());
    leaf_contents_.resize(leaf_contents_.size() + content.size());
    base::copy_bytes(&leaf_contents_[leaf_contents_.size() - content.size()], content.data(),
                     content.size());
  };
  const auto add = [&](const Statement& statement, base::ByteSpan payload) {
    while (!encoder || !encoder->add(statement, payload)) {
      if (encoder) {
        end_leaf();
      }
      encoder.emplace(dialect, k_max_page_content).end_children();
      leaves_.emplace_back();
    }
    ++leaves_.back().statements;
  };
  auto piece = pieces_.begin();
  for (const FreshAllocation& allocation : allocations_) {
    Statement statement;
    statement.id = allocation.id;
    if (is_inline(allocation)) {
      statement.kind = StatementKind::in_line;
      statement.size = allocation.size;
      statement.sizing = dialect == Dialect::b;
      add(statement, allocation.bytes());
      in_contents_.push_back(static_cast<std::uint16_t>(encoder->payload_position()));
      continue;
    }
    for (; statement.offset < allocation.size; statement.offset += statement.size, ++piece) {
      statement.size = static_cast<std::uint32_t>(piece->bytes.size());
      statement.address = address_of(*piece);
      statement.sizing = dialect == Dialect::b && statement.end() == allocation.size;
      add(statement, {});
    }
  }
  end_leaf();
}

Result<void> FreshPages::prepare() {
  VARVE_ASSERT(!allocations_.empty());
  VARVE_ASSIGN(data_pages_, store_.space.take(*store_.file, place_data()));
  encode_leaves();
  VARVE_ASSIGN(leaf_pages_, store_.space.take(*store_.file, leaves_.size()));
  std::ranges::sort(leaf_pages_);
  return {};
}

void FreshPages::give_back() {
  store_.space.give_back(std::exchange(data_pages_, {}));
  store_.space.give_back(std::exchange(leaf_pages_, {}));
}

Result<void> FreshPages::write(std::uint64_t epoch, std::uint64_t& bytes_written) {
  PageRun run(*store_.file, bytes_written);
  const auto page_after = [](std::span<const PageNumber> pages, std::size_t index) {
    return index + 1 < pages.size() ? pages[index + 1] : PageNumber{0};
  };
  for (std::size_t i = 0; i < pieces_.size(); ++i) {
    const auto& [bytes, page, in_page] = pieces_[i];
    base::copy_bytes(run.image().data() + k_content_offset + in_page, bytes.data(), bytes.size());
    if (i + 1 == pieces_.size() || pieces_[i + 1].page != page) {
      VARVE_TRY(run.add(data_pages_[page], k_kind_data, epoch, in_page + bytes.size(),
                        page_after(data_pages_, page)));
    }
  }
  const std::byte* content = leaf_contents_.data();
  for (std::size_t i = 0; i < leaves_.size(); content += leaves_[i++].content_bytes) {
    base::copy_bytes(run.image().data() + k_content_offset, content, leaves_[i].content_bytes);
    VARVE_TRY(run.add(leaf_pages_[i], k_kind_table, epoch, leaves_[i].content_bytes,
                      page_after(leaf_pages_, i)));
  }
  leaf_contents_ = {};
  return {};
}

void FreshPages::commit(std::uint64_t epoch) const {
  for (std::size_t i = 0; i < leaves_.size(); ++i) {
    TableUse use;
    use.epoch = epoch;
    use.live = use.statements = leaves_[i].statements;  // each has bytes, and so is one fragment
    use.content_bytes = leaves_[i].content_bytes;
    store_.ledger.add_table(leaf_pages_[i], use);
  }
  std::size_t leaf = 0;
  std::uint32_t passed = 0;  // statements of that leaf
  const auto next_table = [&] {
    if (passed++ == leaves_[leaf].statements) {
      ++leaf;
      passed = 1;
    }
    return leaf_pages_[leaf];
  };
  const bool is_witnessed = store_.options.dialect == Dialect::b;
  auto in_content = in_contents_.begin();
  auto piece = pieces_.begin();
  std::vector<Fragment> fragments;
  for (const FreshAllocation& fresh : allocations_) {
    if (is_inline(fresh)) {
      const PageNumber table = next_table();
      store_.committed.add_inline(fresh.id, content_address(table) + *in_content++, fresh.size,
                                  is_witnessed);
      store_.ledger.rest_on(is_witnessed ? table : k_no_table);
      continue;
    }
    fragments.clear();
    for (std::uint32_t done = 0; done < fresh.size; done += fragments.back().size, ++piece) {
      fragments.push_back({done, static_cast<std::uint32_t>(piece->bytes.size()), next_table(),
                           FragmentKind::ref, address_of(*piece)});
      store_.ledger.rest_no_more(fragments.back().table);  // Ledger::add() counts it again
    }
    Allocation allocation;
    allocation.size = fresh.size;
    allocation.exists = true;
    allocation.witness_table = is_witnessed ? fragments.back().table : k_no_table;
    allocation.present = static_cast<std::uint32_t>(fragments.size());
    allocation.fragments.assign(fragments);
    store_.ledger.add(fresh.id, allocation);
    store_.committed.put(fresh.id, allocation);
  }
}

}  // namespace varve::kladde
