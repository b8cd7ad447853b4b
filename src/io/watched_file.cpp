// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/watched_file.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "io/forwarding.hpp"

namespace varve::io {

namespace {

class WatchedFile final : public ForwardingFile {
 public:
  WatchedFile(std::unique_ptr<File> file, std::uint64_t size_bytes)
      : ForwardingFile(std::move(file)), opened_bytes_(size_bytes) {}

  Result<void> write_at(std::span<const std::byte> bytes, std::uint64_t offset) override {
    VARVE_TRY(before_change());
    VARVE_TRY(inner().write_at(bytes, offset));
    sample_offset_ = offset;
    sample_bytes_ = std::min(bytes.size(), sample_.size());
    std::copy_n(bytes.begin(), sample_bytes_, sample_.begin());
    return {};
  }
  Result<void> truncate(std::uint64_t size_bytes) override {
    VARVE_TRY(before_change());
    if (size_bytes < sample_offset_ + sample_bytes_) {
      sample_bytes_ = 0;
    }
    return inner().truncate(size_bytes);
  }
  Result<void> allocate(std::uint64_t offset, std::uint64_t length) override {
    VARVE_TRY(before_change());
    return inner().allocate(offset, length);
  }
  Result<void> punch_hole(std::uint64_t offset, std::uint64_t length) override {
    VARVE_TRY(before_change());
    if (offset < sample_offset_ + sample_bytes_ && sample_offset_ < offset + length) {
      sample_bytes_ = 0;
    }
    return inner().punch_hole(offset, length);
  }
  Result<void> sync() override {
    VARVE_TRY(refuse_if_replaced());
    VARVE_TRY(inner().sync());
    return after_sync();
  }
  Result<void> data_sync() override {
    VARVE_TRY(refuse_if_replaced());
    VARVE_TRY(inner().data_sync());
    return after_sync();
  }
  bool poisoned() const override { return replaced_ || inner().poisoned(); }

  Result<void> after_sync() {
    VARVE_ASSIGN(const bool at_path, inner().is_at_path());
    replaced_ = replaced_ || !at_path;
    check_before_next_change();
    return refuse_if_replaced();
  }
  void check_before_next_change() { changed_since_sync_ = false; }

 private:
  Result<void> refuse_if_replaced() const {
    if (!replaced_) {
      return {};
    }
    return fail(ErrorCode::io, k_replaced_reason,
                "the file was deleted, moved or replaced while it was being written; reopen the "
                "store and check its last record",
                path());
  }

  Result<void> before_change() {
    if (!changed_since_sync_ && !replaced_) {
      VARVE_ASSIGN(const bool intact, has_own_content());
      replaced_ = !intact;
      changed_since_sync_ = true;
      opened_bytes_.reset();
    }
    return refuse_if_replaced();
  }

  // Before the first change, only the size is known.
  Result<bool> has_own_content() const {
    if (opened_bytes_) {
      VARVE_ASSIGN(const FileIdentity now, inner().identity());
      return now.size_bytes == *opened_bytes_;
    }
    Sample stored{};
    VARVE_ASSIGN(const std::size_t count,
                 inner().read_at(std::span(stored).first(sample_bytes_), sample_offset_));
    return std::ranges::equal(std::span(stored).first(count),
                              std::span(sample_).first(sample_bytes_));
  }

  using Sample = std::array<std::byte, 64>;

  std::optional<std::uint64_t> opened_bytes_;
  Sample sample_{};  // the start of the last write
  std::size_t sample_bytes_ = 0;
  std::uint64_t sample_offset_ = 0;
  bool changed_since_sync_ = false;
  bool replaced_ = false;
};

}  // namespace

Result<std::unique_ptr<File>> watch_for_replacement(std::unique_ptr<File> file) {
  VARVE_ASSIGN(const FileIdentity now, file->identity());
  return std::make_unique<WatchedFile>(std::move(file), now.size_bytes);
}

Result<void> check_after_sync(File& watched) {
  return dynamic_cast<WatchedFile&>(watched).after_sync();
}

void check_before_next_change(File& watched) {
  dynamic_cast<WatchedFile&>(watched).check_before_next_change();
}

}  // namespace varve::io
