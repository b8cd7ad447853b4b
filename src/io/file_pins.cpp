// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/file_pins.hpp"

#include <algorithm>
#include <cerrno>

#include "io/descriptor_limit.hpp"
#include "io/forwarding.hpp"
#include "io/system_file.hpp"

namespace varve::io {

namespace {

class PinnedFile final : public ForwardingFile {
 public:
  using ForwardingFile::ForwardingFile;

  // The pin stands for the name that the file may have lost.
  Result<FileIdentity> identity() const override {
    VARVE_ASSIGN(FileIdentity now, inner().identity());
    now.links = std::max<std::uint64_t>(now.links, 1);
    return now;
  }
};

struct PinnedDirectory final : ForwardingDirectory {
  using ForwardingDirectory::ForwardingDirectory;

  Result<std::unique_ptr<File>> open_file(std::string_view name, OpenMode mode) const override {
    if (mode != OpenMode::read) {
      return inner().open_file(name, mode);
    }
    if (auto pinned = open_pinned(*this, name)) {
      return pinned;
    }
    auto file = inner().open_file(name, mode);
    if (!file && file.error().system_errno == ENOENT && find_moved) {
      return find_moved(std::string(name));
    }
    return file;
  }

  Result<FileIdentity> identity_of(std::string_view name) const override {
    auto named = inner().identity_of(name);
    if (named || named.error().system_errno != ENOENT) {
      return named;
    }
    VARVE_ASSIGN(const auto file, open_file(name, OpenMode::read));
    return file->identity();
  }

  std::weak_ptr<const FilePins> pins;
  std::string prefix;
  OpenByName find_moved;
};

}  // namespace

FilePins::FilePins(std::span<const std::string> names, const OpenByName& open,
                   std::size_t essential) {
  for (const std::string& name : names) {
    auto file = open(name);
    if (!file) {
      const int cause = file.error().system_errno;
      if (cause == EMFILE || cause == ENFILE) {
        files_.clear();  // the read itself needs them
        return;
      }
      missed_ = missed_ || cause == ENOENT;
      continue;
    }
    const auto descriptor = descriptor_of(**file);
    const std::size_t number = descriptor ? static_cast<std::size_t>(*descriptor) : files_.size();
    if (!may_keep_descriptor(number) &&
        (files_.size() >= essential || !may_keep_essential_descriptor(number))) {
      return;
    }
    files_.emplace(name, *std::move(file));
  }
}

std::shared_ptr<File> FilePins::find(std::string_view name) const {
  const auto found = files_.find(name);
  return found != files_.end() ? found->second : nullptr;
}

void read_through(std::unique_ptr<Directory>& directory, const Pins& pins, std::string prefix,
                  OpenByName find_moved) {
  auto* pinned = ability<PinnedDirectory>(*directory);
  if (pinned == nullptr) {
    auto made = std::make_unique<PinnedDirectory>(std::move(directory));
    pinned = made.get();
    directory = std::move(made);
  }
  pinned->pins = pins;
  pinned->prefix = std::move(prefix);
  pinned->find_moved = std::move(find_moved);
}

std::unique_ptr<File> open_pinned(const Directory& directory, std::string_view path) {
  const auto* const pinned = ability<PinnedDirectory>(directory);
  if (pinned == nullptr) {
    return nullptr;
  }
  const Pins pins = pinned->pins.lock();
  auto file = pins ? pins->find(pinned->prefix + std::string(path)) : nullptr;
  return file ? std::make_unique<PinnedFile>(std::move(file)) : nullptr;
}

}  // namespace varve::io
