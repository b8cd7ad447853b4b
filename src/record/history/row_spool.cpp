// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history/row_spool.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/ensure.hpp"
#include "jss/codec/press.hpp"

namespace varve::serve {

// An io::File may not be read during a write.
class SpoolFile {
 public:
  explicit SpoolFile(std::unique_ptr<io::File> file) : path(file->path()), file_(std::move(file)) {}

  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) {
    const base::MutexLock lock(mutex_);
    return file_->read_at(buffer, offset);
  }
  Result<void> write_at(base::ByteSpan bytes, std::uint64_t offset) {
    const base::MutexLock lock(mutex_);
    return file_->write_at(bytes, offset);
  }

  const std::string path;

 private:
  base::Mutex mutex_;
  std::unique_ptr<io::File> file_ VARVE_GUARDED_BY(mutex_);
};

std::uint64_t BlockSpool::count_used_bytes() {
  std::erase_if(files_, [](const WrittenFile& one) { return one.file.expired(); });
  std::uint64_t used_bytes = 0;
  for (const WrittenFile& one : files_) {
    used_bytes += one.size_bytes;
  }
  return used_bytes;
}

std::uint64_t BlockSpool::limit_bytes(std::uint64_t used_bytes) const {
  if (!max_bytes_) {
    return UINT64_MAX;
  }
  const std::optional<std::uint64_t> free_bytes = archive_.free_disk_bytes();
  return free_bytes ? std::min(*max_bytes_, *free_bytes / 2 + used_bytes / 2) : *max_bytes_;
}

Result<SpooledBlock> BlockSpool::write(const jss::BlockBuilder& rows, std::uint64_t held_bytes) {
  // Only a whole file can be freed, and each takes a descriptor.
  constexpr std::uint64_t k_files_per_limit = 64;
  base::Bytes body;
  rows.encode(body);
  const base::MutexLock lock(mutex_);
  base::Bytes bytes;
  jss::press_body(body, encoder_, bytes);
  const std::uint64_t used_bytes = count_used_bytes();
  const std::uint64_t allowed_bytes = limit_bytes(used_bytes);
  if (used_bytes + bytes.size() + held_bytes > allowed_bytes) {
    return fail(ErrorCode::io, k_scratch_space_reason,
                "the records exceed their share of the scratch space, which is " +
                    size_in_words(allowed_bytes) + "; check the free space of the archive's disk");
  }
  std::shared_ptr<SpoolFile> file;
  if (!files_.empty() && !files_.back().is_closed) {
    file = files_.back().file.lock();
  }
  if (!file) {
    VARVE_ASSIGN(auto created, archive_.make_scratch_file());
    file = std::make_shared<SpoolFile>(std::move(created));
    files_.push_back({file});
  }
  WrittenFile& last = files_.back();
  const std::uint64_t offset = last.size_bytes;
  const Result<void> written = file->write_at(bytes, offset);
  last.size_bytes += bytes.size();
  // After one failed write, a file refuses all later ones.
  last.is_closed = !written || last.size_bytes >= allowed_bytes / k_files_per_limit;
  VARVE_TRY(Result<void>(written));
  return SpooledBlock{std::move(file), offset, bytes.size()};
}

Result<std::vector<jss::Event>> SpoolReader::read(const SpooledBlock& spooled) {
  base::Bytes bytes(spooled.size_bytes);
  VARVE_TRY(spooled.file->read_at(bytes, spooled.offset));
  if (decoder_.decode(base::ByteSpan(bytes).subspan(jss::k_length_prefix_bytes),
                      jss::k_max_body_bytes, block_)) {
    return fail_errno(EIO, "read", spooled.file->path);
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
