// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/disk_reserve.hpp"

#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <tuple>
#include <utility>

#include "base/format.hpp"
#include "io/system_file.hpp"
#include "io/take_after.hpp"

namespace varve::io {

namespace {

constexpr std::uint64_t k_disk_block_bytes = 4096;

std::optional<std::uint64_t> unused_bytes(const Directory& directory, bool with_privileged) {
  const auto descriptor = descriptor_of(directory);
  struct statvfs space{};
  if (!descriptor || ::fstatvfs(*descriptor, &space) != 0 || space.f_blocks == 0) {
    return std::nullopt;
  }
  return std::uint64_t{with_privileged ? space.f_bfree : space.f_bavail} * space.f_frsize;
}

}  // namespace

bool is_out_of_space(const Error& error) {
  return error.system_errno == ENOSPC || error.system_errno == EDQUOT;
}

Result<void> hold_reserve(Directory& home, std::uint64_t bytes) {
  const auto before = home.identity_of(k_reserve_name);
  if (bytes == 0 || (before && before->size_bytes >= bytes && before->allocated_bytes >= bytes)) {
    return {};
  }
  VARVE_ASSIGN(auto file, home.open_file(k_reserve_name, OpenMode::create));
  if (!before) {
    VARVE_TRY(take_after(*file, home, {}, MadeFor::writing));
  }
  auto allocated = file->allocate(0, bytes);
  if (!allocated && before) {
    std::ignore = file->truncate(before->size_bytes);
  } else if (!allocated) {
    file.reset();
    std::ignore = home.remove_file(k_reserve_name);
  }
  return allocated;
}

Result<std::uint64_t> release_reserve(Directory& home) {
  const auto reserve = home.identity_of(k_reserve_name);
  if (!reserve && reserve.error().system_errno == ENOENT) {
    return 0;
  }
  VARVE_TRY(reserve);
  VARVE_TRY(home.remove_file(k_reserve_name));
  // A journalling file system reuses blocks only once their release is committed.
  VARVE_TRY(home.sync());
  return reserve->size_bytes;
}

Result<void> with_reserve(Directory& home, std::uint64_t needed_bytes,
                          const std::function<Result<void>()>& step) {
  auto done = step();
  if (done || !is_out_of_space(done.error())) {
    return done;
  }
  if (const std::uint64_t released = release_reserve(home).value_or(0); released != 0) {
    done = step();
    if (!done) {  // while the released space still counts as free
      done = std::unexpected(explain_full_disk(done.error(), home, needed_bytes));
    }
    std::ignore = hold_reserve(home, released);
    return done;
  }
  return std::unexpected(explain_full_disk(std::move(done).error(), home, needed_bytes));
}

std::optional<std::uint64_t> free_bytes(const Directory& directory) {
  return unused_bytes(directory, false);
}

std::optional<std::uint64_t> max_free_bytes(const Directory& directory) {
  return unused_bytes(directory, ::geteuid() == 0);
}

bool names_space_to_free(const Error& error) {
  return is_out_of_space(error) && error.expected.present();
}

Error explain_full_disk(Error error, const Directory& home, std::uint64_t needed_bytes) {
  if (!is_out_of_space(error) || names_space_to_free(error)) {
    return error;
  }
  // Space is allocated in blocks.
  needed_bytes = (needed_bytes + k_disk_block_bytes - 1) / k_disk_block_bytes * k_disk_block_bytes;
  // More free space than is needed means a quota, a lack of inodes, or a low estimate.
  const std::uint64_t free = free_bytes(home).value_or(0);
  error.expected = Number::decimal(free < needed_bytes ? needed_bytes - free : needed_bytes);
  error.message += base::format("; free at least {} bytes on this file system and try again",
                                error.expected.value);
  return error;
}

}  // namespace varve::io
