// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/backup/continuation.hpp"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "io/join.hpp"

namespace varve::model {

namespace {

// By path relative to the store.
using FilesOfCopy = std::map<std::string, io::FileIdentity>;

Result<FilesOfCopy> files_of_copy(io::FileSystem& files, const std::string& store) {
  VARVE_ASSIGN(const io::FileIdentity top, files.identity_of(store));
  if (top.type != io::FileType::directory) {
    return FilesOfCopy{{"", top}};
  }
  VARVE_ASSIGN(const auto root, files.open_directory(store));
  const auto take_all = [](const TreeEntry&) { return Treatment{}; };
  VARVE_ASSIGN(const TreeSurvey tree, survey_tree(*root, take_all, Unreadable::fail));
  FilesOfCopy out;
  for (const TreeSurvey::Item& item : tree.items) {
    if (item.entry.is_file()) {
      out.emplace(item.entry.path, item.entry.identity);
    }
  }
  return out;
}

std::uint64_t fingerprint_of(const Catalogue& catalogue, const FilesOfCopy& present) {
  std::string text = std::to_string(catalogue.history.backup);
  for (const auto& [path, file] : present) {
    text += base::format("\n{} {} {}", file.size_bytes, file.modified_ns, path);
  }
  return base::xxh3_64(base::as_bytes(text));
}

}  // namespace

// Compares the bytes of a new copy, as they pass, with the earlier version of that file. The
// catalogue's hash stands in for a version that can only have been appended to.
class Continuation::Watch {
 public:
  // `earlier` is null if `growth` has no rule.
  Watch(ListedFile listed, Growth growth, std::unique_ptr<io::File> earlier)
      : listed_(std::move(listed)), growth_(growth), earlier_(std::move(earlier)) {}

  const std::string& path() const { return listed_.path; }

  void see(base::ByteSpan bytes) {
    bytes = bytes.first(std::min<std::uint64_t>(bytes.size(), listed_.bytes - seen_));
    if (!earlier_) {
      hash_.update(bytes);
      seen_ += bytes.size();
    } else if (!bytes.empty() && !has_failed_) {
      const auto take = std::bind_front(&Watch::compare, this, std::ref(bytes));
      has_failed_ = !read_in_order(*earlier_, seen_, seen_ + bytes.size(), take);
    }
  }

  bool is_continued_by(const io::File& copy) {
    if (earlier_ && seen_ < listed_.bytes) {  // what the copy does not reach differs too
      differs_.resize((listed_.bytes + k_block_bytes - 1) / k_block_bytes, true);
      differs_[seen_ / k_block_bytes] = true;
      const auto hash = [this](base::ByteSpan bytes) { hash_.update(bytes); };
      has_failed_ = has_failed_ || !read_in_order(*earlier_, seen_, listed_.bytes, hash);
    }
    if (has_failed_ || base::to_hex(hash_.digest()) != listed_.sha256) {
      return false;
    }
    return !earlier_ || growth_.continues({*earlier_, copy, differs_}) == true;
  }

 private:
  static constexpr std::uint64_t k_block_bytes = ChangedFile::k_block_bytes;

  // Consumes as many of the `later` bytes as there are `earlier` ones.
  void compare(base::ByteSpan& later, base::ByteSpan earlier) {
    hash_.update(earlier);
    while (!earlier.empty()) {
      const std::size_t count =
          std::min<std::uint64_t>(earlier.size(), k_block_bytes - seen_ % k_block_bytes);
      differs_.resize(seen_ / k_block_bytes + 1);
      if (std::memcmp(earlier.data(), later.data(), count) != 0) {
        differs_.back() = true;
      }
      earlier = earlier.subspan(count);
      later = later.subspan(count);
      seen_ += count;
    }
  }

  ListedFile listed_;
  Growth growth_;
  std::unique_ptr<io::File> earlier_;
  std::uint64_t seen_ = 0;   // at most the listed bytes
  base::Sha256Stream hash_;  // of `earlier_`, or else of the start of the new copy
  std::vector<bool> differs_;
  bool has_failed_ = false;
};

Result<std::uint64_t> backup_fingerprint(io::FileSystem& files, const std::string& directory,
                                         const Catalogue& catalogue) {
  VARVE_ASSIGN(const auto present, files_of_copy(files, io::join(directory, catalogue.store)));
  return fingerprint_of(catalogue, present);
}

Continuation::Continuation(io::FileSystem& files, std::string store, EntryRules rules,
                           Growth growth)
    : files_(files), store_(std::move(store)), rules_(rules), growth_(growth) {}

Continuation::~Continuation() = default;

std::unique_ptr<Continuation> Continuation::open(io::FileSystem& files, const std::string& earlier,
                                                 EntryRules rules, Growth growth) {
  const auto catalogue = read_catalogue(files, earlier);
  if (!catalogue || !catalogue->valid) {
    return nullptr;
  }
  std::unique_ptr<Continuation> out(
      new Continuation(files, io::join(earlier, catalogue->store), rules, growth));
  // A writer of that backup has added a file or lengthened one, unless it writes in place. Watch
  // hashes such a file, so it sees those writes too.
  const auto present = files_of_copy(files, out->store_);
  if (!present || present->size() != catalogue->files.size()) {
    return nullptr;
  }
  for (const ListedFile& listed : catalogue->files) {
    const auto found = present->find(listed.path);
    if (found == present->end() || found->second.size_bytes != listed.bytes) {
      return nullptr;
    }
    const EntryKind kind = out->kind_at(listed.path);
    if (kind == EntryKind::log) {
      out->log_folders_.insert(io::split_path(listed.path).parent);
    }
    if (kind == EntryKind::log || kind == EntryKind::metadata) {
      out->owed_.emplace(listed.path, listed);
    }
  }
  out->fingerprint_ = fingerprint_of(*catalogue, *present);
  return out;
}

EntryKind Continuation::kind_at(const std::string& path) const {
  if (path.empty()) {
    return EntryKind::log;
  }
  const EntryRule* const rule = rule_for(rules_, path);
  return rule != nullptr && rule->role == SideRole::none ? rule->kind : EntryKind::unknown;
}

SeeBytes Continuation::watch(const std::string& path) {
  watch_.reset();
  const auto listed = owed_.find(path);
  if (listed == owed_.end() || kind_at(path) != EntryKind::log) {
    return {};
  }
  std::unique_ptr<io::File> earlier;
  if (growth_.continues != nullptr) {
    auto opened =
        files_.open_file(path.empty() ? store_ : io::join(store_, path), io::OpenMode::read);
    if (!opened) {
      return {};
    }
    earlier = *std::move(opened);
  }
  watch_ = std::make_unique<Watch>(listed->second, growth_, std::move(earlier));
  return std::bind_front(&Watch::see, watch_.get());
}

void Continuation::add(const std::string& path, const std::string& sha256, const io::File& copy) {
  const std::unique_ptr<Watch> watch = std::move(watch_);
  const auto listed = owed_.find(path);
  if (listed == owed_.end()) {
    // Such a file may lead readers to another log than the one that is continued.
    const EntryKind kind = kind_at(path);
    has_new_structure_ =
        has_new_structure_ || kind == EntryKind::metadata ||
        (kind == EntryKind::log && !log_folders_.contains(io::split_path(path).parent));
    return;
  }
  // A file that is written in place can differ from its catalogue, so its bytes overrule the hash.
  const bool is_watched = watch && watch->path() == path;
  if (is_watched ? watch->is_continued_by(copy) : listed->second.sha256 == sha256) {
    owed_.erase(listed);
  }
}

std::optional<std::uint64_t> Continuation::result() const {
  return owed_.empty() && !has_new_structure_ ? std::optional(fingerprint_) : std::nullopt;
}

}  // namespace varve::model
