// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/sqlite_scratch.hpp"

#include <algorithm>
#include <cstring>
#include <new>
#include <vector>

#include "base/format.hpp"

namespace varve::query {

namespace {

constexpr sqlite3_int64 k_scratch_chunk_bytes = 64 << 10;
// A set that has written so many times its size, and at least so much, is worth a warning.
constexpr sqlite3_int64 k_thrashing_factor = 8;
constexpr sqlite3_int64 k_min_thrashing_bytes = 64 << 20;

}  // namespace

// The first chunks of a file are in memory. The rest is in a sparse file of the default VFS.
struct ScratchHandle : sqlite3_file {
  SqliteScratch* vfs = nullptr;
  int flags = 0;
  sqlite3_int64 size = 0;
  sqlite3_int64 disk_written_bytes = 0;
  std::vector<std::vector<char>> chunks = {};
  std::vector<std::max_align_t> disk_handle = {};

  static ScratchHandle& of(sqlite3_file* file) { return *static_cast<ScratchHandle*>(file); }
  sqlite3_file* disk() { return reinterpret_cast<sqlite3_file*>(disk_handle.data()); }
  sqlite3_int64 memory_end() const { return std::ssize(chunks) * k_scratch_chunk_bytes; }

  bool is_sort() const { return (flags & SQLITE_OPEN_TEMP_JOURNAL) != 0; }

  int open_disk() {
    if (disk_handle.empty()) {
      sqlite3_vfs* const system = sqlite3_vfs_find(nullptr);
      disk_handle.resize(static_cast<std::size_t>(system->szOsFile) / sizeof(std::max_align_t) + 1);
      return system->xOpen(system, nullptr, disk(), flags, nullptr);
    }
    return disk()->pMethods != nullptr ? SQLITE_OK : SQLITE_CANTOPEN;
  }

  int move_last_chunk_to_disk() {
    int rc = open_disk();
    if (rc == SQLITE_OK) {
      rc = disk()->pMethods->xWrite(disk(), chunks.back().data(), k_scratch_chunk_bytes,
                                    memory_end() - k_scratch_chunk_bytes);
    }
    if (rc == SQLITE_OK) {
      chunks.pop_back();
      vfs->used_bytes -= k_scratch_chunk_bytes;
    }
    return rc;
  }

  // The sort that must give up a chunk for this file, or null. Sorts share evenly, because a merge
  // has a second, small file that it overwrites many times.
  ScratchHandle* donor() const {
    const auto largest = std::ranges::max_element(vfs->sorts, {}, &ScratchHandle::memory_end);
    const sqlite3_int64 kept = is_sort() ? memory_end() + k_scratch_chunk_bytes : 0;
    return largest != vfs->sorts.end() && (*largest)->memory_end() > kept ? *largest : nullptr;
  }

  int grow_to(sqlite3_int64 end) try {
    while (disk_handle.empty() && memory_end() < end) {
      const std::uint64_t needed_bytes = vfs->used_bytes + k_scratch_chunk_bytes;
      if (ScratchHandle* const other = needed_bytes > vfs->budget_bytes ? donor() : nullptr) {
        if (const int rc = other->move_last_chunk_to_disk(); rc != SQLITE_OK) {
          return rc;
        }
      } else if (needed_bytes > (is_sort() ? 1 : 2) * vfs->budget_bytes) {
        return open_disk();
      }
      chunks.emplace_back(k_scratch_chunk_bytes);
      vfs->used_bytes += k_scratch_chunk_bytes;
    }
    return memory_end() < end ? open_disk() : SQLITE_OK;
  } catch (const std::bad_alloc&) {
    return SQLITE_NOMEM;
  }

  // Writes if the bytes are const, and reads otherwise.
  template <class Byte>
  int transfer(Byte* bytes, sqlite3_int64 at, sqlite3_int64 end) {
    if (const int rc = grow_to(end); rc != SQLITE_OK) {
      return rc;
    }
    while (at < std::min(end, memory_end())) {
      const sqlite3_int64 within = at % k_scratch_chunk_bytes;
      const sqlite3_int64 count = std::min(end - at, k_scratch_chunk_bytes - within);
      char* const kept =
          chunks[static_cast<std::size_t>(at / k_scratch_chunk_bytes)].data() + within;
      if constexpr (std::is_const_v<Byte>) {
        std::copy_n(bytes, count, kept);
      } else {
        std::copy_n(kept, count, bytes);
      }
      bytes += count;
      at += count;
    }
    const auto rest = static_cast<int>(end - at);
    if constexpr (std::is_const_v<Byte>) {
      size = std::max(size, end);
      disk_written_bytes += rest;
      if (!is_sort() &&
          disk_written_bytes > std::max(k_thrashing_factor * size, k_min_thrashing_bytes)) {
        vfs->set_thrashes = true;
      }
      return rest == 0 ? SQLITE_OK : disk()->pMethods->xWrite(disk(), bytes, rest, at);
    } else {
      return rest != 0    ? disk()->pMethods->xRead(disk(), bytes, rest, at)
             : end > size ? SQLITE_IOERR_SHORT_READ
                          : SQLITE_OK;
    }
  }
};

namespace {

constexpr sqlite3_io_methods scratch_methods() {
  sqlite3_io_methods methods{};
  methods.iVersion = 1;
  methods.xClose = [](sqlite3_file* file) {
    ScratchHandle& handle = ScratchHandle::of(file);
    if (!handle.disk_handle.empty() && handle.disk()->pMethods != nullptr) {
      handle.disk()->pMethods->xClose(handle.disk());
    }
    handle.vfs->used_bytes -= static_cast<std::uint64_t>(handle.memory_end());
    std::erase(handle.vfs->sorts, &handle);
    handle.~ScratchHandle();
    return SQLITE_OK;
  };
  methods.xRead = [](sqlite3_file* file, void* to, int count, sqlite3_int64 at) {
    return ScratchHandle::of(file).transfer(static_cast<char*>(to), at, at + count);
  };
  methods.xWrite = [](sqlite3_file* file, const void* from, int count, sqlite3_int64 at) {
    return ScratchHandle::of(file).transfer(static_cast<const char*>(from), at, at + count);
  };
  methods.xTruncate = [](sqlite3_file* file, sqlite3_int64 size) {
    ScratchHandle::of(file).size = size;
    return SQLITE_OK;
  };
  methods.xFileSize = [](sqlite3_file* file, sqlite3_int64* size) {
    *size = ScratchHandle::of(file).size;
    return SQLITE_OK;
  };
  methods.xSync = methods.xLock = methods.xUnlock = [](sqlite3_file*, int) { return SQLITE_OK; };
  methods.xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; };
  methods.xSectorSize = methods.xDeviceCharacteristics = [](sqlite3_file*) { return 0; };
  return methods;
}

}  // namespace

SqliteScratch::SqliteScratch(std::uint64_t memory_bytes)
    : sqlite3_vfs(*sqlite3_vfs_find(nullptr)),
      name(base::format("varve-{}", static_cast<const void*>(this))),
      budget_bytes(memory_bytes) {
  zName = name.c_str();
  szOsFile = sizeof(ScratchHandle);
  xOpen = [](sqlite3_vfs* vfs, const char*, sqlite3_file* file, int flags, int* out_flags) {
    static constexpr sqlite3_io_methods k_methods = scratch_methods();
    auto* const handle =
        new (file) ScratchHandle{{&k_methods}, static_cast<SqliteScratch*>(vfs), flags};
    try {
      if (handle->is_sort()) {
        handle->vfs->sorts.push_back(handle);
      }
    } catch (const std::bad_alloc&) {
      return SQLITE_NOMEM;  // SQLite closes a file that has methods
    }
    if (out_flags != nullptr) {
      *out_flags = flags;
    }
    return SQLITE_OK;
  };
  sqlite3_vfs_register(this, 0);
}

}  // namespace varve::query
