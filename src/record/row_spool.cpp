// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/row_spool.hpp"

#include <cerrno>
#include <utility>

#include "base/ensure.hpp"
#include "jss/codec/press.hpp"

namespace varve::serve {

Result<SpooledBlock> BlockSpool::write(const jss::BlockBuilder& rows) {
  base::Bytes body;
  rows.encode(body);
  const base::MutexLock lock(mutex_);
  std::shared_ptr<io::File> file = file_.lock();
  if (!file || offset_ >= file_bytes_) {
    VARVE_ASSIGN(file, archive_.make_scratch_file());
    file_ = file;
    offset_ = 0;
  }
  base::Bytes bytes;
  jss::press_body(body, encoder_, bytes);
  VARVE_TRY(file->write_at(bytes, offset_));
  return SpooledBlock{std::move(file), std::exchange(offset_, offset_ + bytes.size()),
                      bytes.size()};
}

Result<std::vector<jss::Event>> SpoolReader::read(const SpooledBlock& spooled) {
  base::Bytes bytes(spooled.size_bytes);
  VARVE_TRY(spooled.file->read_at(bytes, spooled.offset));
  if (decoder_.decode(base::ByteSpan(bytes).subspan(jss::k_length_prefix_bytes),
                      jss::k_max_body_bytes, block_)) {
    return fail_errno(EIO, "read", spooled.file->path());
  }
  std::vector<jss::Event> rows;
  for (std::uint32_t row = 0; row < block_.columns.rows; ++row) {
    rows.push_back(jss::event_at(block_.columns, row));
  }
  return rows;
}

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
  VARVE_ASSIGN(SpooledBlock block, spool_.write(filling_));
  unread_.push_back(std::move(block));
  filling_.clear();
  return {};
}

Result<std::vector<jss::Event>> RowSpool::next() {
  VARVE_TRY(write_block());
  if (unread_.empty()) {
    return {};
  }
  VARVE_ASSIGN(auto rows, reader_.read(unread_.front()));
  unread_.pop_front();
  return rows;
}

}  // namespace varve::serve
