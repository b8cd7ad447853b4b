// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/fill/overlay.hpp"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <tuple>

#include "io/join.hpp"

namespace varve::model {

namespace {

constexpr std::uint64_t k_sector_bytes = 512;
// With 64 MiB unreadable the disk is gone, and each further attempt can take seconds.
constexpr std::uint64_t k_max_bad_sectors = std::uint64_t{1} << 17;
constexpr std::uint64_t k_made_up_inode = std::uint64_t{1} << 63;

// It does not forward to the real file, whose descriptor would give away the unpatched bytes.
class PatchedFile final : public io::File {
 public:
  PatchedFile(std::unique_ptr<io::File> real, std::uint64_t real_bytes, io::FileIdentity now,
              std::string path, std::vector<Patch> patches)
      : real_(std::move(real)),
        real_bytes_(real_bytes),
        identity_(now),
        path_(std::move(path)),
        patches_(std::move(patches)) {}

  const std::string& path() const override { return path_; }
  Result<io::FileIdentity> identity() const override { return identity_; }

  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    const std::uint64_t size = identity_.size_bytes;
    buffer = buffer.first(std::min<std::uint64_t>(buffer.size(), size - std::min(offset, size)));
    std::ranges::fill(buffer, std::byte{0});
    if (offset < real_bytes_) {
      VARVE_TRY(reader_of(*real_)(
          buffer.first(std::min<std::uint64_t>(buffer.size(), real_bytes_ - offset)), offset));
    }
    for (const Patch& patch : patches_) {
      const std::uint64_t begin = std::max(offset, patch.offset);
      const std::uint64_t end = std::min(offset + buffer.size(), patch.offset + patch.length);
      if (begin < end) {
        VARVE_TRY(patch.read(buffer.subspan(begin - offset, end - begin), begin));
      }
    }
    return buffer.size();
  }

  Result<std::optional<std::uint64_t>> next_data(std::uint64_t offset) const override {
    std::optional<std::uint64_t> data;
    if (offset < real_bytes_) {
      VARVE_ASSIGN(data, real_->next_data(offset));
    }
    for (const Patch& patch : patches_) {
      if (offset < patch.offset + patch.length) {
        data = std::min(data.value_or(UINT64_MAX), std::max(offset, patch.offset));
      }
    }
    return data;
  }

  Result<std::uint64_t> next_hole(std::uint64_t offset) const override {
    for (std::uint64_t before = UINT64_MAX; std::exchange(before, offset) != offset;) {
      if (offset < real_bytes_) {
        VARVE_ASSIGN(offset, real_->next_hole(offset));
      }
      for (const Patch& patch : patches_) {
        offset = patch.offset <= offset ? std::max(offset, patch.offset + patch.length) : offset;
      }
    }
    return offset;
  }

  Result<void> write_at(std::span<const std::byte>, std::uint64_t) override { return refuse(); }
  Result<void> truncate(std::uint64_t) override { return refuse(); }
  Result<void> allocate(std::uint64_t, std::uint64_t) override { return refuse(); }
  Result<void> punch_hole(std::uint64_t, std::uint64_t) override { return refuse(); }
  Result<void> sync() override { return {}; }
  Result<void> data_sync() override { return {}; }
  Result<void> lock(io::LockKind kind) override {
    return real_ ? real_->lock(kind) : Result<void>();
  }
  Result<void> unlock() override { return real_ ? real_->unlock() : Result<void>(); }
  bool locked_elsewhere() const override { return real_ && real_->locked_elsewhere(); }
  bool poisoned() const override { return false; }
  void read_ahead(std::uint64_t, std::uint64_t) const override {}

 private:
  Result<void> refuse() const { return fail_errno(EBADF, "write", path_); }

  std::unique_ptr<io::File> real_;
  std::uint64_t real_bytes_;  // 0 if none of them count
  io::FileIdentity identity_;
  std::string path_;
  std::vector<Patch> patches_;
};

}  // namespace

bool is_unreadable(const Error& error) {
  // XFS and ext4 report a failed checksum of their own as EBADMSG or EUCLEAN.
  return error.reason == "read" && (error.system_errno == EIO || error.system_errno == EBADMSG ||
                                    error.system_errno == EUCLEAN || error.system_errno == ENODATA);
}

class Overlay::TolerantFile final : public io::ForwardingFile {
 public:
  TolerantFile(std::unique_ptr<io::File> file, const io::FileIdentity& opened, Overlay& overlay)
      : ForwardingFile(std::move(file)), key_(opened.device, opened.inode), overlay_(overlay) {}

  // A sector that has failed is never read again, so every pass sees the same bytes.
  Result<std::size_t> read_at(std::span<std::byte> buffer, std::uint64_t offset) const override {
    if (!has_bad(offset, offset + buffer.size())) {
      if (auto got = inner().read_at(buffer, offset); got || !is_unreadable(got.error())) {
        return got;
      }
    }
    VARVE_ASSIGN(const io::FileIdentity now, identity());
    const std::uint64_t end = std::max(offset, std::min(offset + buffer.size(), now.size_bytes));
    for (std::uint64_t at = offset; at < end;) {
      const std::uint64_t sector = at - at % k_sector_bytes;
      const auto piece = buffer.subspan(at - offset, std::min(end, sector + k_sector_bytes) - at);
      bool bad = has_bad(at, at + 1);
      if (const auto read = bad ? Result<void>() : reader_of(inner())(piece, at); !read) {
        bad = is_unreadable(read.error()) && admit(sector, now.size_bytes - sector);
        VARVE_TRY(bad ? Result<void>() : read);
      }
      if (bad) {
        std::ranges::fill(piece, std::byte{0xFF});
      }
      at += piece.size();
    }
    return end - offset;
  }

 private:
  bool has_bad(std::uint64_t begin, std::uint64_t end) const {
    const base::MutexLock lock(overlay_.mutex_);
    const auto file = overlay_.bad_.find(key_);
    if (file == overlay_.bad_.end()) {
      return false;
    }
    const auto next = file->second.lengths.lower_bound(begin - begin % k_sector_bytes);
    return next != file->second.lengths.end() && next->first < end;
  }

  bool admit(std::uint64_t sector, std::uint64_t bytes_left) const {
    const base::MutexLock lock(overlay_.mutex_);
    if (!overlay_.admits_more_ || ++overlay_.bad_count_ > k_max_bad_sectors) {
      return false;
    }
    BadSectors& file = overlay_.bad_[key_];
    file.path = path();
    file.lengths[sector] = std::min(bytes_left, k_sector_bytes);
    return true;
  }

  std::pair<std::uint64_t, std::uint64_t> key_;
  Overlay& overlay_;
};

class Overlay::Folder final : public io::ForwardingDirectory {
 public:
  using Made = Result<std::unique_ptr<io::Directory>>;
  Folder(std::unique_ptr<io::Directory> real, Overlay& overlay)
      : ForwardingDirectory(std::move(real)), overlay_(overlay) {}
  static Made of(Made real, Overlay& overlay) {
    VARVE_TRY(real);
    return std::make_unique<Folder>(*std::move(real), overlay);
  }

  Made open_directory(std::string_view name) const override {
    return of(inner().open_directory(name), overlay_);
  }

  Result<std::vector<io::DirectoryEntry>> list() const override {
    VARVE_ASSIGN(auto entries, inner().list());
    VARVE_ASSIGN(const io::FileIdentity self, identity());
    for (const FilePatch& one : overlay_.patches_) {
      if (!one.name.empty() && one.parent.same_object(self)) {
        entries.push_back({one.name, one.file});
      }
    }
    for (io::DirectoryEntry& entry : entries) {
      entry.identity = overlay_.patched(entry.identity);
    }
    return entries;
  }

  Result<io::FileIdentity> identity_of(std::string_view name) const override {
    auto real = inner().identity_of(name);
    const FilePatch* const added = real ? nullptr : supplied(name);
    VARVE_ASSIGN(const io::FileIdentity found, added != nullptr ? added->file : std::move(real));
    return overlay_.patched(found);
  }

  Opened open_file(std::string_view name, io::OpenMode mode) const override {
    auto real = inner().open_file(name, mode);
    if (mode != io::OpenMode::read) {
      return real;
    }
    const FilePatch* const added = real ? nullptr : supplied(name);
    return added != nullptr ? overlay_.present(nullptr, added->file, io::join(path(), name))
                            : overlay_.present(std::move(real));
  }

 private:
  const FilePatch* supplied(std::string_view name) const {
    return overlay_.supplied(identity().value_or(io::FileIdentity()), name);
  }

  Overlay& overlay_;
};

Result<void> Overlay::add(const std::string& path, Patch patch) {
  static std::atomic<std::int64_t> last_serial = 0;
  FilePatch added{{}, {}, {}, std::move(patch), ++last_serial};
  if (const auto known = identity_of(path)) {
    added.file = *known;
  } else if (known.error().system_errno != ENOENT) {
    return std::unexpected(known.error());
  } else {
    const io::SplitPath split = io::split_path(path);
    VARVE_ASSIGN(added.parent, inner().identity_of(split.parent));
    added.name = split.name;
    added.file = {.device = added.parent.device,
                  .inode = k_made_up_inode + patches_.size(),
                  .links = 1,
                  .type = io::FileType::regular,
                  .mode = 0600};
  }
  patches_.push_back(std::move(added));
  return {};
}

const Overlay::FilePatch* Overlay::supplied(const io::FileIdentity& parent,
                                            std::string_view name) const {
  const auto found = std::ranges::find_if(patches_, [&](const FilePatch& one) {
    return one.name == name && one.parent.same_object(parent);
  });
  return found != patches_.end() ? &*found : nullptr;
}

io::FileIdentity Overlay::patched(io::FileIdentity identity) const {
  const std::int64_t modified_ns = identity.modified_ns;
  for (const FilePatch& one : patches_) {
    if (one.file.same_object(identity)) {
      const std::uint64_t end = one.patch.offset + one.patch.length;
      identity.size_bytes = std::max(
          {one.patch.replaces_file ? 0 : identity.size_bytes, end, one.patch.min_file_bytes});
      identity.allocated_bytes = std::max(identity.allocated_bytes, end);
      identity.modified_ns = modified_ns ^ one.serial;
    }
  }
  return identity;
}

Overlay::Opened Overlay::present(std::unique_ptr<io::File> file, const io::FileIdentity& identity,
                                 const std::string& path) {
  std::uint64_t real_bytes = file ? identity.size_bytes : 0;
  std::vector<Patch> patches;
  for (const FilePatch& one : patches_) {
    if (one.file.same_object(identity)) {
      patches.resize(one.patch.replaces_file ? 0 : patches.size());
      real_bytes = one.patch.replaces_file ? 0 : real_bytes;
      patches.push_back(one.patch);
    }
  }
  if (patches.empty()) {
    return file;
  }
  return std::make_unique<PatchedFile>(std::move(file), real_bytes, patched(identity), path,
                                       std::move(patches));
}

Overlay::Opened Overlay::present(Opened file) {
  VARVE_TRY(file);
  VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
  const std::string path = (*file)->path();
  return present(std::make_unique<TolerantFile>(*std::move(file), identity, *this), identity, path);
}

std::vector<UnreadableRange> Overlay::unreadable() const {
  const base::MutexLock lock(mutex_);
  std::vector<UnreadableRange> out;
  for (const auto& [key, file] : bad_) {
    for (const auto& [offset, length] : file.lengths) {
      if (out.empty() || out.back().path != file.path ||
          out.back().offset + out.back().length != offset) {
        out.push_back({file.path, offset, 0});
      }
      out.back().length += length;
    }
  }
  std::ranges::sort(out, {}, [](const auto& range) { return std::tie(range.path, range.offset); });
  return out;
}

void Overlay::admit_no_more_unreadable() {
  const base::MutexLock lock(mutex_);
  admits_more_ = false;
}

Result<io::FileIdentity> Overlay::identity_of(const std::string& path) {
  auto real = inner().identity_of(path);
  if (!real && real.error().system_errno == ENOENT) {
    const io::SplitPath split = io::split_path(path);
    const auto parent = inner().identity_of(split.parent);
    if (const FilePatch* const added = parent ? supplied(*parent, split.name) : nullptr) {
      real = added->file;
    }
  }
  VARVE_TRY(real);
  return patched(*real);
}

Overlay::Opened Overlay::open_file(const std::string& path, io::OpenMode mode) {
  auto real = inner().open_file(path, mode);
  if (mode != io::OpenMode::read) {
    return real;
  }
  if (!real && real.error().system_errno == ENOENT && identity_of(path)) {
    const io::SplitPath split = io::split_path(path);
    VARVE_ASSIGN(const auto parent, open_directory(split.parent));
    return parent->open_file(split.name, mode);
  }
  return present(std::move(real));
}

Result<std::unique_ptr<io::Directory>> Overlay::open_directory(const std::string& path) {
  return Folder::of(inner().open_directory(path), *this);
}

Result<std::unique_ptr<io::Directory>> Overlay::make_directories(const std::string& path) {
  return Folder::of(inner().make_directories(path), *this);
}

}  // namespace varve::model
