// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/span_file.hpp"

#include <algorithm>
#include <vector>

#include "base/assert.hpp"
#include "kladde/codec/codec.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_span_file_epoch = 2;  // the lowest that a consolidated file can have
constexpr std::size_t k_max_span_entry_bytes = 5 + 1 + 2 + 10 + 1;  // id, tag, length, address, end
constexpr std::size_t k_span_write_bytes = 256 * k_page_bytes;

// The part of a chain that lies in one data page.
struct ChainPart {
  std::uint64_t address = 0;
  std::uint64_t length = 0;
  bool is_last = false;
};

// Appends the parts of the chain that takes `length` bytes of the data from `start` on.
void add_chain(std::uint64_t start, std::uint64_t length, std::vector<ChainPart>& parts) {
  for (const std::uint64_t end = start + length; start < end;) {
    const std::uint64_t page = k_first_free_page + start / k_max_page_content;
    const std::uint64_t offset = start % k_max_page_content;
    const std::uint64_t taken = std::min(end - start, k_max_page_content - offset);
    start += taken;
    parts.push_back({page * k_page_bytes + k_content_offset + offset, taken, start == end});
  }
}

// The contents of table pages without children that state these parts, with ids from 1.
std::vector<base::Bytes> encode_span_entries(const std::vector<ChainPart>& parts) {
  std::vector<base::Bytes> pages;
  std::uint64_t previous_id = 0;
  std::uint64_t previous_end = 0;
  for (std::uint64_t id = 1; id <= parts.size(); ++id) {
    if (pages.empty() || pages.back().size() + k_max_span_entry_bytes > k_max_page_content) {
      pages.emplace_back(1);  // an empty child list
      previous_id = 0;
      previous_end = 0;
    }
    const ChainPart& part = parts[id - 1];
    base::ByteWriter out(pages.back());
    out.varint(id - previous_id);
    out.u8(part.is_last ? 0 : 1);  // a Ref, and whether the next id follows it
    out.varint(part.length);
    out.varint(2 * (part.address - previous_end));  // zigzag; addresses ascend
    if (part.is_last) {
      out.varint(0);
    }
    previous_id = id;
    previous_end = part.address + part.length;
  }
  return pages;
}

struct SpanLayout {
  Header header;
  base::Bytes slot_content;
  std::vector<base::Bytes> leaves;
};

SpanLayout lay_out_spans(const SpanContent& content) {
  VARVE_ASSERT(!content.table.empty());
  SpanLayout out;
  std::vector<ChainPart> parts;
  add_chain(0, content.table.size(), parts);
  out.header.epoch = k_span_file_epoch;
  out.header.root_fingerprint = content.fingerprint;
  out.header.schema_table = 1;
  out.header.root_allocation =
      content.value.empty() ? 0 : static_cast<std::uint32_t>(parts.size() + 1);
  add_chain(content.table.size(), content.value.size(), parts);
  const std::uint64_t first_leaf = parts.back().address / k_page_bytes + 1;
  out.leaves = encode_span_entries(parts);
  if (out.leaves.size() == 1 && out.leaves.front().size() <= k_max_header_content) {
    out.slot_content = std::move(out.leaves.front());
    out.leaves.clear();
  } else {
    base::ByteWriter children(out.slot_content);
    for (std::size_t leaf = 0; leaf < out.leaves.size(); ++leaf) {
      children.varint(leaf == 0 ? first_leaf : 1);
    }
    children.varint(0);
  }
  out.header.journal_pointer = static_cast<PageNumber>(first_leaf + out.leaves.size());
  return out;
}

// Writes consecutive pages from page 0 on, many per call.
class PageAppender {
 public:
  explicit PageAppender(io::File& file) : file_(file) {}

  // A page of zeros, valid until the next call.
  std::span<std::byte, k_page_bytes> blank() {
    waiting_.resize(waiting_.size() + k_page_bytes);
    return std::span(waiting_).last<k_page_bytes>();
  }
  // A page whose content is `first` and then `second`.
  Result<void> add(std::uint8_t kind, base::ByteSpan first, base::ByteSpan second = {}) {
    const auto page = blank();
    base::copy_bytes(page.data() + k_content_offset, first.data(), first.size());
    base::copy_bytes(page.data() + k_content_offset + first.size(), second.data(), second.size());
    seal_page(page, kind, k_span_file_epoch, first.size() + second.size());
    if (waiting_.size() >= k_span_write_bytes) {
      VARVE_TRY(flush());
    }
    return {};
  }
  Result<void> flush() {
    VARVE_TRY(file_.write_at(waiting_, offset_));
    offset_ += waiting_.size();
    waiting_.clear();
    return {};
  }

 private:
  io::File& file_;
  base::Bytes waiting_;
  std::uint64_t offset_ = 0;
};

// Removes up to `count` bytes from the front of `bytes`, and returns them.
base::ByteSpan take_front(base::ByteSpan& bytes, std::size_t count) {
  const base::ByteSpan front = bytes.first(std::min(count, bytes.size()));
  bytes = bytes.subspan(front.size());
  return front;
}

}  // namespace

std::uint64_t span_file_bytes(const SpanContent& content) {
  return std::uint64_t{lay_out_spans(content).header.journal_pointer} * k_page_bytes;
}

Result<void> write_span_file(io::File& file, const SpanContent& content) {
  const SpanLayout layout = lay_out_spans(content);
  PageAppender pages(file);
  encode_slot(pages.blank(), layout.header, layout.slot_content);
  pages.blank();
  base::ByteSpan table = content.table;
  base::ByteSpan value = content.value;
  while (!table.empty() || !value.empty()) {
    const base::ByteSpan first = take_front(table, k_max_page_content);
    VARVE_TRY(pages.add(k_kind_data, first, take_front(value, k_max_page_content - first.size())));
  }
  for (const base::Bytes& leaf : layout.leaves) {
    VARVE_TRY(pages.add(k_kind_table, leaf));
  }
  VARVE_TRY(pages.flush());
  return file.sync();
}

}  // namespace varve::kladde
