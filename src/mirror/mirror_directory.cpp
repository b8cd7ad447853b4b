// SPDX-License-Identifier: MIT OR Apache-2.0
#include "mirror/mirror_directory.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <sstream>
#include <utility>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "io/join.hpp"
#include "io/publish.hpp"
#include "io/small_file.hpp"
#include "io/take_after.hpp"
#include "jss/codec/layout.hpp"
#include "jss/codec/names.hpp"
#include "jss/index/index_writer.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/server_directory.hpp"
#include "jss/read/snapshot_plan.hpp"
#include "mirror/mirror_parts.hpp"

namespace varve::serve {

namespace {

constexpr const char* k_lock_name = "lock";
constexpr const char* k_list_name = "segments";
constexpr std::string_view k_first_line = "varve-mirror 1 ";
constexpr std::uint64_t k_most_list_bytes = std::uint64_t{256} << 20;

Result<jss::Header> header_of(const io::File& file) {
  std::array<std::byte, jss::k_header_bytes> head{};
  VARVE_ASSIGN(const std::size_t n, file.read_at(head, 0));
  return n == head.size() ? jss::load_header(head.data()) : jss::Header{};
}

}  // namespace

Result<std::unique_ptr<MirrorDirectory>> MirrorDirectory::open(io::FileSystem& files,
                                                               io::Environment& environment,
                                                               const std::string& path,
                                                               const std::string& url) {
  std::unique_ptr<MirrorDirectory> out(new MirrorDirectory(environment, path, url));
  auto locked = out->lock(files);
  if (!locked) {
    Error error = std::move(locked).error();
    if (error.system_errno == ENOTDIR || error.system_errno == ENOENT) {
      error.system_errno = EEXIST;  // in the way: it is not the archive that is missing
    }
    return std::unexpected(std::move(error));
  }
  VARVE_TRY(out->load());
  return out;
}

Result<void> MirrorDirectory::lock(io::FileSystem& files) {
  VARVE_ASSIGN(server_lock_, jss::lock_for_new_segments(files, path_));
  VARVE_ASSIGN(directory_, files.make_directories(path_));
  const auto made = directory_->make_directory(k_mirror_work_directory, 0700);
  if (!made && made.error().system_errno != EEXIST) {
    return std::unexpected(made.error());
  }
  VARVE_ASSIGN(work_, directory_->open_directory(k_mirror_work_directory));
  VARVE_ASSIGN(lock_, work_->open_file(k_lock_name, io::OpenMode::create));
  auto locked = lock_->lock(io::LockKind::exclusive);
  if (!locked) {
    Error error = std::move(locked).error();
    error.path = path_;
    error.message = "another mirror is running in this directory";
    return std::unexpected(std::move(error));
  }
  return {};
}

std::string MirrorDirectory::work_path(const std::string& name) const {
  return base::format("{}{}{}/{}", path_, path_.ends_with('/') ? "" : "/", k_mirror_work_directory,
                      name);
}

// "NAME CHECKSUM SIZE MODIFIED"
std::optional<std::pair<std::string, MirrorDirectory::Own>> MirrorDirectory::parse_line(
    const std::string& line) {
  std::istringstream words(line);
  std::string name;
  std::string checksum;
  Own own;
  if (!(words >> name >> checksum >> own.mark.size_bytes >> own.modified_ns) || !words.eof() ||
      !jss::segment_number(name) || checksum.size() != 16) {
    return std::nullopt;
  }
  const auto hash = base::whole_number<std::uint64_t>(checksum, 16);
  if (!hash) {
    return std::nullopt;
  }
  own.mark.checksum = *hash;
  return std::pair(std::move(name), own);
}

Result<void> MirrorDirectory::load() {
  const auto file = work_->open_file(k_list_name, io::OpenMode::read);
  if (!file) {
    return file.error().system_errno == ENOENT ? save() : std::unexpected(file.error());
  }
  VARVE_ASSIGN(const std::string text, io::read_up_to(**file, k_most_list_bytes));
  std::istringstream lines(text);
  std::string line;
  std::getline(lines, line);
  if (!line.starts_with(k_first_line)) {
    return fail(ErrorCode::invalid_argument, "mirror",
                "this is not a mirror's segment list; nothing was changed", work_path(k_list_name));
  }
  const std::string url = line.substr(k_first_line.size());
  while (std::getline(lines, line)) {
    auto entry = parse_line(line);
    if (!entry) {
      return fail(ErrorCode::invalid_argument, "mirror",
                  "the mirror's segment list has a malformed line; nothing was changed",
                  work_path(k_list_name));
    }
    own_.insert(*std::move(entry));
  }
  return url == url_ ? Result<void>() : take_address(url);
}

// A directory that has nothing of its address yet, which may have been mistyped, takes another.
Result<void> MirrorDirectory::take_address(const std::string& before) {
  if (!own_.empty()) {
    return fail(ErrorCode::invalid_argument, "mirror", "this directory mirrors " + before, path_);
  }
  VARVE_TRY(tidy({}));
  return save();
}

Result<void> MirrorDirectory::save() {
  std::string text = std::string(k_first_line) + url_ + "\n";
  for (const auto& [name, own] : own_) {
    text += base::format("{} {} {} {}\n", name, jss::checksum_text(own.mark.checksum),
                         own.mark.size_bytes, own.modified_ns);
  }
  return io::publish_bytes(*work_, k_list_name, base::as_bytes(text), io::Replace::yes,
                           environment_);
}

Result<std::optional<MirrorDirectory::Local>> MirrorDirectory::look(const std::string& name) const {
  const auto file = directory_->open_file(name, io::OpenMode::read);
  if (!file && file.error().system_errno == ENOENT) {
    return std::nullopt;
  }
  if (!file) {
    if (file.error().reason == reasons::k_file_type || file.error().system_errno == ELOOP) {
      return Local{};  // a link or a directory of that name
    }
    return std::unexpected(file.error());
  }
  Local out;
  VARVE_ASSIGN(const jss::Header header, header_of(**file));
  VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
  out.mark = {header.checksum, identity.size_bytes};
  out.modified_ns = identity.modified_ns;
  const auto [first, last] = own_.equal_range(name);
  const auto known =
      std::find_if(first, last, [&](const auto& entry) { return entry.second.mark == out.mark; });
  out.own = known != last;
  out.touched = out.own && known->second.modified_ns != out.modified_ns;
  return out;
}

void MirrorDirectory::note_whole(const std::string& name, std::int64_t modified_ns) {
  const auto [first, last] = own_.equal_range(name);
  std::for_each(first, last, [&](auto& entry) { entry.second.modified_ns = modified_ns; });
}

std::vector<std::string> MirrorDirectory::own_names() const {
  std::vector<std::string> out;
  for (const auto& [name, own] : own_) {
    if (out.empty() || out.back() != name) {
      out.push_back(name);
    }
  }
  return out;
}

Result<jss::Header> MirrorDirectory::header_of_download(const std::string& downloaded) const {
  VARVE_ASSIGN(const auto file, work_->open_file(downloaded, io::OpenMode::read));
  return header_of(*file);
}

Result<bool> MirrorDirectory::publish(const std::string& name, const std::string& downloaded,
                                      SegmentMark mark) {
  // The download took its time, and the directory is open to others.
  VARVE_ASSIGN(const auto there, look(name));
  if (there && !there->own) {
    return false;
  }
  if (there) {
    VARVE_ASSIGN(const auto file, work_->open_file(downloaded, io::OpenMode::read));
    VARVE_TRY(io::take_after(*file, *directory_, name, io::MadeFor::reading));
  }
  VARVE_ASSIGN(const io::FileIdentity identity, work_->identity_of(downloaded));
  own_.emplace(name, Own{mark, identity.modified_ns});
  VARVE_TRY(save());
  VARVE_TRY(jss::unlink_with_index(*directory_, name,
                                   [&] { return work_->rename(downloaded, *directory_, name); }));
  VARVE_TRY(directory_->sync());
  VARVE_TRY(work_->sync());
  // The mark of the old generation goes with the next change of the list.
  const auto [first, last] = own_.equal_range(name);
  for (auto entry = first; entry != last;) {
    entry = entry->second.mark == mark ? std::next(entry) : own_.erase(entry);
  }
  return true;
}

Result<void> MirrorDirectory::record_gap(model::Gap gap) {
  gap.source = url_;
  return copy_gap(gap);
}

Result<void> MirrorDirectory::copy_gap(const model::Gap& gap) {
  return jss::record_gap(*directory_, gap,
                         own_.empty() ? jss::segment_name(0).value_or("") : own_.begin()->first);
}

Result<void> MirrorDirectory::remove(const std::string& name) {
  VARVE_TRY(
      jss::unlink_with_index(*directory_, name, [&] { return directory_->remove_file(name); }));
  VARVE_TRY(directory_->sync());
  own_.erase(name);
  return save();
}

std::vector<std::string> MirrorDirectory::partial_downloads() const {
  std::vector<std::string> out;
  for (const auto& entry : work_->list().value_or(std::vector<io::DirectoryEntry>())) {
    if (entry.name.ends_with(part_file_name(""))) {
      out.push_back(io::join(k_mirror_work_directory, entry.name));
    }
  }
  std::ranges::sort(out);
  return out;
}

Result<void> MirrorDirectory::tidy(const std::vector<std::string>& wanted) {
  VARVE_ASSIGN(const auto entries, work_->list());
  for (const io::DirectoryEntry& entry : entries) {
    for (const std::string& suffix : {part_file_name(""), state_file_name("")}) {
      if (!entry.name.ends_with(suffix)) {
        continue;
      }
      const std::string segment = entry.name.substr(0, entry.name.size() - suffix.size());
      if (jss::segment_number(segment) && std::ranges::find(wanted, segment) == wanted.end()) {
        VARVE_TRY(discard_parts(*work_, segment));
      }
    }
    // What a crash left of the list.
    if (entry.name.starts_with(std::string(".") + k_list_name + ".") &&
        entry.name.ends_with(".tmp")) {
      VARVE_TRY(work_->remove_file(entry.name));
    }
  }
  return {};
}

}  // namespace varve::serve
