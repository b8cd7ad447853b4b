// SPDX-License-Identifier: MIT OR Apache-2.0
#include "output/parquet/dataset_directory.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <utility>

#include "base/bytes.hpp"
#include "base/whole_number.hpp"
#include "io/publish.hpp"

namespace varve::output {

namespace {

constexpr std::string_view k_marker_prefix = "_varve.";
constexpr std::string_view k_lock_name = "_varve.lock";
constexpr std::string_view k_part_prefix = "part-";
constexpr std::string_view k_part_suffix = ".parquet";

std::string marker_name(const DatasetState& state) {
  return fmt::format("{}{}.{}.{}.{}.{}.{:d}", k_marker_prefix, state.options, state.commits,
                     state.rows, state.last_seq, state.check, state.has_gaps);
}

std::optional<DatasetState> parse_marker(std::string_view name) {
  std::array<std::uint64_t, 6> numbers{};
  std::string_view rest = name.substr(std::min(k_marker_prefix.size(), name.size()));
  for (std::uint64_t& number : numbers) {
    const std::size_t end = std::min(rest.find('.'), rest.size());
    number = base::whole_number<std::uint64_t>(rest.substr(0, end)).value_or(0);
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  const DatasetState state{numbers[0], numbers[1], numbers[2],
                           numbers[3], numbers[4], numbers[5] != 0};
  return marker_name(state) == name ? std::optional(state) : std::nullopt;
}

std::string part_name(std::uint64_t commit) {
  return fmt::format("{}{:08}{}", k_part_prefix, commit, k_part_suffix);
}

// True for a file of a commit that was not completed, and for a staging file.
bool is_uncommitted(std::string_view name, std::uint64_t commits) {
  if (name.starts_with(".part-") && name.ends_with(".tmp")) {
    return true;
  }
  if (!name.starts_with(k_part_prefix) || !name.ends_with(k_part_suffix)) {
    return false;
  }
  const auto commit = base::whole_number<std::uint64_t>(
      name.substr(k_part_prefix.size(), name.size() - k_part_prefix.size() - k_part_suffix.size()));
  return commit && *commit >= commits && part_name(*commit) == name;
}

// Removes those files and the partitions that become empty. Returns whether `directory` is empty.
Result<bool> remove_uncommitted(io::Directory& directory, std::uint64_t commits) {
  VARVE_ASSIGN(const auto entries, directory.list());
  std::size_t removed = 0;
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.identity.type == io::FileType::directory && entry.name.contains('=')) {
      VARVE_ASSIGN(const auto partition, directory.open_directory(entry.name));
      VARVE_ASSIGN(const bool empty, remove_uncommitted(*partition, commits));
      if (empty) {
        VARVE_TRY(directory.remove_directory(entry.name));
        ++removed;
      }
    } else if (entry.identity.type == io::FileType::regular &&
               is_uncommitted(entry.name, commits)) {
      VARVE_TRY(directory.remove_file(entry.name));
      ++removed;
    }
  }
  if (removed != 0) {
    VARVE_TRY(directory.sync());
  }
  return removed == entries.size();
}

// The state of the dataset in `root`; nullopt if the directory is empty.
Result<std::optional<DatasetState>> find_marker(const io::Directory& root) {
  VARVE_ASSIGN(const auto entries, root.list());
  std::optional<DatasetState> found;
  std::size_t markers = 0;
  bool has_content = false;
  for (const io::DirectoryEntry& entry : entries) {
    if (const auto state = parse_marker(entry.name)) {
      found = state;
      ++markers;
    }
    has_content = has_content || entry.name != k_lock_name;
  }
  if (has_content && markers != 1) {
    auto refusal = fail_errno(EEXIST, "create", root.path());
    refusal.error().message =
        "this directory is not empty and is not a dataset written by Varve; choose a new directory";
    return refusal;
  }
  return found;
}

}  // namespace

Result<DatasetDirectory> DatasetDirectory::open(io::FileSystem& files, io::Environment& environment,
                                                const std::string& path, std::uint64_t options,
                                                bool rebuild) {
  DatasetDirectory dataset(files, environment, path);
  VARVE_ASSIGN(dataset.root_, files.make_directories(path));
  VARVE_TRY(find_marker(*dataset.root_));  // before a lock file is left in a foreign directory
  VARVE_ASSIGN(dataset.lock_, dataset.root_->open_file(k_lock_name, io::OpenMode::create));
  VARVE_TRY(dataset.lock_->lock(io::LockKind::exclusive));
  VARVE_TRY(dataset.load(options, rebuild));
  return dataset;
}

Result<void> DatasetDirectory::load(std::uint64_t options, bool rebuild) {
  VARVE_ASSIGN(const auto found, find_marker(*root_));
  const DatasetState empty{.options = options};
  state_ = found.value_or(empty);
  if (!found) {
    VARVE_ASSIGN(const auto marker,
                 root_->open_file(marker_name(empty), io::OpenMode::create_exclusive));
    VARVE_TRY(marker->sync());
  }
  // An earlier run may have been killed before its last rename was durable.
  VARVE_TRY(root_->sync());
  if (state_ != empty && (rebuild || state_.commits == 0)) {
    VARVE_TRY(move_marker(empty));
  }
  if (state_.options != options) {
    return fail(ErrorCode::invalid_argument, "resume",
                "this dataset was written with other filters, columns or partitions; repeat those "
                "options, or pass --force to rebuild it",
                path_);
  }
  VARVE_TRY(remove_uncommitted(*root_, state_.commits));
  return {};
}

Result<void> DatasetDirectory::add(const std::string& partition, std::string_view content) {
  VARVE_ASSIGN(const auto directory, files_->make_directories(path_ + "/" + partition));
  return io::publish_bytes(*directory, part_name(state_.commits), base::as_bytes(content),
                           io::Replace::no_under_lock, *environment_);
}

Result<void> DatasetDirectory::commit(DatasetState state) {
  state.options = state_.options;
  state.commits = state_.commits + 1;
  return move_marker(state);
}

Result<void> DatasetDirectory::move_marker(const DatasetState& state) {
  VARVE_TRY(root_->rename_under_lock(marker_name(state_), marker_name(state)));
  state_ = state;
  return root_->sync();
}

}  // namespace varve::output
