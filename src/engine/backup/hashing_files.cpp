// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/backup/hashing_files.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/mutex.hpp"
#include "base/text_coding.hpp"
#include "engine/tree_copy.hpp"
#include "io/small_file.hpp"

namespace varve::model {

// The hashes of all files, by path. Thread-safe.
class HashingFiles::Hashes {
 public:
  explicit Hashes(std::uint64_t keep_bytes) : free_bytes_(keep_bytes) {}

  // All bytes of the file, which live as long as this object. Null if they do not fit, or after an
  // error, which the file's readers then meet themselves.
  const std::string* keep(const io::File& file) {
    const base::MutexLock lock(mutex_);
    Hash& hash = by_path_[file.path()];
    if (!std::exchange(hash.was_opened, true) && free_bytes_ != 0) {
      const auto identity = file.identity();
      // Readers skip the holes of a file that is mostly empty.
      if (identity &&
          identity->size_bytes <= std::min(free_bytes_, 2 * identity->allocated_bytes)) {
        if (auto bytes = io::read_up_to(file, identity->size_bytes)) {
          free_bytes_ -= bytes->size();
          hash.continue_with(0, base::as_bytes(hash.kept.emplace(*std::move(bytes))));
        }
      }
    }
    return hash.kept ? &*hash.kept : nullptr;
  }

  // `bytes` were read from `file` at `offset`.
  void add(const io::File& file, std::uint64_t offset, base::ByteSpan bytes) {
    const base::MutexLock lock(mutex_);
    Hash& hash = by_path_[file.path()];
    if (hash.has_ended || offset + bytes.size() <= hash.end) {
      return;
    }
    if (offset <= hash.end) {
      hash.continue_with(offset, bytes);
    } else if (base::Bytes& piece = hash.waiting[offset]; piece.size() < bytes.size()) {
      waiting_bytes_ += bytes.size() - piece.size();
      piece.assign(bytes.begin(), bytes.end());
    }
    take_waiting(hash);
    while (waiting_bytes_ > k_max_waiting_bytes && !hash.waiting.empty()) {
      read_up_to(hash.waiting.begin()->first, file, hash);
    }
  }

  // Nullopt if a read has failed, or if the bytes that were hashed are not the first `length`.
  std::optional<std::string> finish(const io::File& file, std::uint64_t length) {
    const base::MutexLock lock(mutex_);
    Hash& hash = by_path_[file.path()];
    while (!hash.has_ended && hash.end < length) {
      read_up_to(hash.waiting.empty() ? length : hash.waiting.begin()->first, file, hash);
    }
    const bool is_complete = !hash.has_ended && hash.end == length;
    end(hash);
    return is_complete ? std::optional(base::to_hex(hash.stream.digest())) : std::nullopt;
  }

 private:
  // Far more than the pieces that the threads of a verification have in flight.
  static constexpr std::uint64_t k_max_waiting_bytes = std::uint64_t{64} << 20;

  struct Hash {
    base::Sha256Stream stream;
    std::uint64_t end = 0;                         // of the bytes in `stream`
    std::map<std::uint64_t, base::Bytes> waiting;  // by offset; each begins after `end`
    std::optional<std::string> kept;
    bool was_opened = false;
    bool has_ended = false;

    // `offset` is at most `end`.
    void continue_with(std::uint64_t offset, base::ByteSpan bytes) {
      const base::ByteSpan fresh =
          bytes.subspan(std::min<std::uint64_t>(end - offset, bytes.size()));
      stream.update(fresh);
      end += fresh.size();
    }
  };

  void take_waiting(Hash& hash) VARVE_REQUIRES(mutex_) {
    while (!hash.waiting.empty() && hash.waiting.begin()->first <= hash.end) {
      const auto piece = hash.waiting.extract(hash.waiting.begin());
      waiting_bytes_ -= piece.mapped().size();
      hash.continue_with(piece.key(), piece.mapped());
    }
  }

  // After an error the file has no hash, so the caller's own read meets that error again.
  void read_up_to(std::uint64_t offset, const io::File& file, Hash& hash) VARVE_REQUIRES(mutex_) {
    const auto take = [&hash](base::ByteSpan bytes) { hash.continue_with(hash.end, bytes); };
    if (read_in_order(file, hash.end, offset, take)) {
      take_waiting(hash);
    } else {
      end(hash);
    }
  }

  void end(Hash& hash) VARVE_REQUIRES(mutex_) {
    hash.has_ended = true;
    for (const auto& [offset, bytes] : std::exchange(hash.waiting, {})) {
      waiting_bytes_ -= bytes.size();
    }
  }

  base::Mutex mutex_;
  std::map<std::string, Hash> by_path_ VARVE_GUARDED_BY(mutex_);
  std::uint64_t free_bytes_ VARVE_GUARDED_BY(mutex_);  // for keep()
  std::uint64_t waiting_bytes_ VARVE_GUARDED_BY(mutex_) = 0;
};

namespace {

class HashedFile final : public io::ForwardingFile {
 public:
  HashedFile(std::unique_ptr<io::File> file, HashingFiles::Hashes& hashes)
      : ForwardingFile(std::move(file)), hashes_(hashes), kept_(hashes.keep(inner())) {}

  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    if (kept_ != nullptr) {
      const base::ByteSpan rest =
          base::as_bytes(*kept_).subspan(std::min<std::uint64_t>(offset, kept_->size()));
      const std::size_t count = std::min(buffer.size(), rest.size());
      std::ranges::copy(rest.first(count), buffer.begin());
      return count;
    }
    VARVE_ASSIGN(const std::size_t count, inner().read_at(buffer, offset));
    if (count != 0) {
      hashes_.add(inner(), offset, buffer.first(count));
    }
    return count;
  }

  Result<std::string> sha256(std::uint64_t length) const {
    if (auto known = hashes_.finish(inner(), length)) {
      return *std::move(known);
    }
    return sha256_of_prefix(inner(), length);
  }

 private:
  HashingFiles::Hashes& hashes_;
  const std::string* kept_;
};

class HashedDirectory final : public io::ForwardingDirectory {
 public:
  HashedDirectory(std::unique_ptr<io::Directory> directory, HashingFiles::Hashes& hashes)
      : ForwardingDirectory(std::move(directory)), hashes_(hashes) {}

  Result<std::unique_ptr<io::File>> open_file(std::string_view name,
                                              io::OpenMode mode) const override {
    VARVE_ASSIGN(auto file, inner().open_file(name, mode));
    return std::make_unique<HashedFile>(std::move(file), hashes_);
  }
  Result<std::unique_ptr<io::Directory>> open_directory(std::string_view name) const override {
    VARVE_ASSIGN(auto directory, inner().open_directory(name));
    return std::make_unique<HashedDirectory>(std::move(directory), hashes_);
  }

 private:
  HashingFiles::Hashes& hashes_;
};

}  // namespace

HashingFiles::HashingFiles(io::FileSystem& files, std::uint64_t keep_bytes)
    : ForwardingFileSystem(files), hashes_(std::make_unique<Hashes>(keep_bytes)) {}

HashingFiles::~HashingFiles() = default;

Result<std::unique_ptr<io::Directory>> HashingFiles::open_directory(const std::string& path) {
  VARVE_ASSIGN(auto directory, inner().open_directory(path));
  return std::make_unique<HashedDirectory>(std::move(directory), *hashes_);
}

Result<std::unique_ptr<io::File>> HashingFiles::open_file(const std::string& path,
                                                          io::OpenMode mode) {
  VARVE_ASSIGN(auto file, inner().open_file(path, mode));
  return std::make_unique<HashedFile>(std::move(file), *hashes_);
}

Result<std::string> sha256_after_reading(const io::File& file, std::uint64_t length) {
  const auto* const hashed = io::ability<HashedFile>(file);
  return hashed != nullptr ? hashed->sha256(length) : sha256_of_prefix(file, length);
}

}  // namespace varve::model
