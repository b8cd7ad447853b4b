// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/parquet/memory_file.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>

namespace varve::output {

namespace {

constexpr const char* k_memory_file_name = "memory for Parquet data";

}  // namespace

Result<std::unique_ptr<MemoryFile>> MemoryFile::create(std::string_view content) {
  std::unique_ptr<MemoryFile> file(new MemoryFile());
  file->descriptor_ = ::memfd_create("varve-parquet", MFD_CLOEXEC);
  if (file->descriptor_ < 0) {
    return fail_errno(errno, "create", k_memory_file_name);
  }
  VARVE_TRY(file->write_at(content, 0));
  return file;
}

Result<void> MemoryFile::write_at(std::string_view content, std::uint64_t offset) {
  while (!content.empty()) {
    const ssize_t written =
        ::pwrite(descriptor_, content.data(), content.size(), static_cast<off_t>(offset));
    if (written <= 0) {
      return fail_errno(written == 0 ? EIO : errno, "write", k_memory_file_name);
    }
    content.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
  return {};
}

MemoryFile::~MemoryFile() {
  if (descriptor_ >= 0) {
    ::close(descriptor_);
  }
}

std::string MemoryFile::literal() const {
  return "'/proc/self/fd/" + std::to_string(descriptor_) + "'";
}

Result<std::string> MemoryFile::content() const {
  const off_t size = ::lseek(descriptor_, 0, SEEK_END);
  std::string bytes(size > 0 ? static_cast<std::size_t>(size) : 0, '\0');
  for (std::size_t at = 0; at < bytes.size();) {
    const ssize_t got =
        ::pread(descriptor_, bytes.data() + at, bytes.size() - at, static_cast<off_t>(at));
    if (got <= 0) {
      return fail_errno(got == 0 ? EIO : errno, "read", k_memory_file_name);
    }
    at += static_cast<std::size_t>(got);
  }
  return bytes;
}

}  // namespace varve::output
