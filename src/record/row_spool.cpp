// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/row_spool.hpp"

#include <cerrno>

#include "base/ensure.hpp"
#include "jss/codec/press.hpp"

namespace varve::serve {

Result<void> RowSpool::add(const jss::Event& row) {
  constexpr std::uint64_t k_block_bytes = std::uint64_t{4} << 20;
  if (filling_.body_bytes() + row.payload.size() > k_block_bytes) {
    VARVE_TRY(write_block());
  }
  const auto fault = filling_.append(row);
  VARVE_ENSURE(!fault);  // the row comes from a block
  return {};
}

Result<void> RowSpool::write_block() {
  if (filling_.empty()) {
    return {};
  }
  if (!file_) {
    VARVE_ASSIGN(file_, archive_.make_scratch_file());
  }
  base::Bytes body;
  base::Bytes bytes;
  filling_.encode(body);
  jss::press_body(body, encoder_, bytes);
  VARVE_TRY(file_->write_at(bytes, write_offset_));
  write_offset_ += unread_bytes_.emplace_back(bytes.size());
  filling_.clear();
  return {};
}

Result<std::vector<jss::Event>> RowSpool::next() {
  VARVE_TRY(write_block());
  std::vector<jss::Event> rows;
  if (unread_bytes_.empty()) {
    file_.reset();
    return rows;
  }
  base::Bytes bytes(unread_bytes_.front());
  VARVE_TRY(file_->read_at(bytes, read_offset_));
  if (decoder_.decode(base::ByteSpan(bytes).subspan(jss::k_length_prefix_bytes),
                      jss::k_max_body_bytes, block_)) {
    return fail_errno(EIO, "read", file_->path());
  }
  read_offset_ += bytes.size();
  unread_bytes_.pop_front();
  for (std::uint32_t row = 0; row < block_.columns.rows; ++row) {
    rows.push_back(jss::event_at(block_.columns, row));
  }
  return rows;
}

}  // namespace varve::serve
