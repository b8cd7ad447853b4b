// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/dataset/directory.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <utility>

#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "engine/tree_copy.hpp"
#include "io/disk_reserve.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"

namespace varve::output {

namespace {

constexpr std::string_view k_marker_prefix = "_varve.";
constexpr std::string_view k_gap_prefix = "_varve.gap.";
constexpr std::string_view k_until_prefix = "_varve.until.";
constexpr std::string_view k_deletes_prefix = "_varve.deletes.";
constexpr std::string_view k_lock_name = "_varve.lock";
constexpr std::string_view k_part_prefix = "part-";
constexpr std::string_view k_part_suffix = ".parquet";

std::string marker_name(const DatasetState& state) {
  return base::format("{}{}.{}.{}.{}.{}.{:d}{}", k_marker_prefix, state.options, state.commits,
                      state.rows, state.last_seq, state.check, state.has_gaps,
                      state.cursor ? "." + state.cursor->text() : "");
}

// Removes the prefix and `count` numbers, each up to a dot, from `rest`. A malformed one is 0.
template <std::size_t count>
std::array<std::uint64_t, count> take_numbers(std::string_view prefix, std::string_view& rest) {
  std::array<std::uint64_t, count> numbers{};
  rest.remove_prefix(std::min(prefix.size(), rest.size()));
  for (std::uint64_t& number : numbers) {
    const std::size_t end = std::min(rest.find('.'), rest.size());
    number = base::whole_number<std::uint64_t>(rest.substr(0, end)).value_or(0);
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return numbers;
}

std::string deletes_name(const DeletesPlace& place) {
  return base::format("{}{}.{}.{}", k_deletes_prefix, place.seq, place.commits, place.digest);
}

// The earliest place, if a copy over the dataset has left several.
Result<std::optional<DeletesPlace>> find_deletes_place(io::Directory& root) {
  VARVE_ASSIGN(const auto entries, root.list());
  std::vector<DeletesPlace> places;
  for (const io::DirectoryEntry& entry : entries) {
    std::string_view rest = entry.name;
    const auto numbers = take_numbers<3>(k_deletes_prefix, rest);
    if (const DeletesPlace place{numbers[0], numbers[1], numbers[2]};
        deletes_name(place) == entry.name) {
      places.push_back(place);
    }
  }
  std::ranges::sort(places, {}, &DeletesPlace::seq);
  for (; places.size() > 1; places.pop_back()) {
    VARVE_TRY(root.remove_file(deletes_name(places.back())));
  }
  return places.empty() ? std::nullopt : std::optional(places.front());
}

std::optional<DatasetState> parse_marker(std::string_view name) {
  std::string_view rest = name;
  const auto numbers = take_numbers<6>(k_marker_prefix, rest);
  const DatasetState state{numbers[0],
                           numbers[1],
                           numbers[2],
                           numbers[3],
                           numbers[4],
                           numbers[5] != 0,
                           model::Cursor::parse(rest)};
  return marker_name(state) == name ? std::optional(state) : std::nullopt;
}

std::string gap_name(const model::Gap& gap) {
  const auto bound = [](const auto& value) { return value ? std::to_string(*value) : ""; };
  return base::format("{}{}-{}", k_gap_prefix, bound(gap.first), bound(gap.last));
}

std::optional<model::Gap> parse_gap_name(std::string_view name) {
  const std::string_view range = name.substr(std::min(k_gap_prefix.size(), name.size()));
  const std::size_t dash = range.find('-');
  model::Gap gap{.first = base::whole_number<std::uint64_t>(range.substr(0, dash)),
                 .last = base::whole_number<std::uint64_t>(range.substr(dash + 1)),
                 .cause = "the source no longer had them"};
  return gap_name(gap) == name ? std::optional(std::move(gap)) : std::nullopt;
}

std::string part_name(std::uint64_t commit) {
  return base::format("{}{:08}{}", k_part_prefix, commit, k_part_suffix);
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

// Lists the entries below `directory` that the dataset did not write, a directory with an empty
// name. `is_own`: the directory is the dataset's root or a partition.
Result<void> list_foreign(const io::Directory& directory, const std::string& path, bool is_own,
                          std::vector<DatasetFile>& found) {
  VARVE_ASSIGN(const auto entries, directory.list());
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.identity.type == io::FileType::directory) {
      const bool is_partition = is_own && entry.name.contains('=');
      if (!is_partition) {
        found.push_back({path + "/" + entry.name, ""});
      }
      VARVE_ASSIGN(const auto below, directory.open_directory(entry.name));
      VARVE_TRY(list_foreign(*below, path + "/" + entry.name, is_partition, found));
    } else if (entry.identity.type != io::FileType::regular) {
      auto refusal = fail_errno(EEXIST, "create", directory.path() + "/" + entry.name);
      refusal.error().message =
          "this is not part of the dataset, and a rebuild would remove it; move it elsewhere";
      return refusal;
    } else if (!is_own ||
               !(is_uncommitted(entry.name, 0) || entry.name.starts_with(k_marker_prefix))) {
      found.push_back({path, entry.name});
    }
  }
  return {};
}

Result<void> list_parts(const io::Directory& directory, const std::string& partition,
                        std::vector<DatasetFile>& files) {
  VARVE_ASSIGN(const auto entries, directory.list());
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.identity.type == io::FileType::directory && entry.name.contains('=')) {
      VARVE_ASSIGN(const auto below, directory.open_directory(entry.name));
      VARVE_TRY(list_parts(*below, partition + (partition.empty() ? "" : "/") + entry.name, files));
    } else if (entry.name.starts_with(k_part_prefix) && is_uncommitted(entry.name, 0)) {
      files.push_back({partition, entry.name});
    }
  }
  return {};
}

// Durably creates an empty file.
Result<void> create_note(io::Directory& root, const std::string& name) {
  VARVE_ASSIGN(const auto file, root.open_file(name, io::OpenMode::create));
  VARVE_TRY(file->sync());
  return root.sync();
}

// Removes the notes of every --until but `keep`.
Result<void> remove_untils(io::Directory& root, const std::string& keep) {
  VARVE_ASSIGN(const auto entries, root.list());
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.name.starts_with(k_until_prefix) && entry.name != keep) {
      VARVE_TRY(root.remove_file(entry.name));
    }
  }
  return {};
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

std::optional<DatasetSummary> read_dataset_summary(io::FileSystem& files, const std::string& path) {
  const auto root = files.open_directory(path);
  const auto state = root ? find_marker(**root).value_or(std::nullopt) : std::nullopt;
  if (!state) {
    return std::nullopt;
  }
  DatasetSummary summary{*state, {}};
  for (const auto& entry : (*root)->list().value_or(std::vector<io::DirectoryEntry>())) {
    if (entry.name.starts_with(k_marker_prefix)) {
      summary.notes.push_back(entry.name.substr(k_marker_prefix.size()));
    }
    if (auto gap = parse_gap_name(entry.name)) {
      summary.gaps.push_back(*std::move(gap));
    } else if (entry.name.starts_with(k_until_prefix)) {
      summary.untils.push_back(
          base::whole_number<std::int64_t>(entry.name.substr(k_until_prefix.size())).value_or(0));
    }
  }
  std::ranges::sort(summary.gaps, {}, &model::Gap::first);
  return summary;
}

Result<std::vector<DatasetFile>> list_dataset_files(io::FileSystem& files,
                                                    const std::string& path) {
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  std::vector<DatasetFile> found;
  VARVE_TRY(list_parts(*root, "", found));
  return found;
}

Result<DatasetDirectory> DatasetDirectory::open(io::FileSystem& files, io::Environment& environment,
                                                const std::string& path, std::uint64_t options) {
  DatasetDirectory dataset(files, environment, path);
  VARVE_TRY(dataset.lock());
  VARVE_TRY(dataset.load(options));
  return dataset;
}

Result<DatasetDirectory> DatasetDirectory::lock_to_replace(io::FileSystem& files,
                                                           io::Environment& environment,
                                                           const std::string& path) {
  DatasetDirectory dataset(files, environment, path);
  VARVE_TRY(dataset.lock());
  std::vector<DatasetFile> foreign;
  VARVE_TRY(list_foreign(*dataset.root_, "", true, foreign));
  return dataset;
}

Result<void> DatasetDirectory::copy_foreign_files(DatasetDirectory& to) const {
  std::vector<DatasetFile> foreign;
  VARVE_TRY(list_foreign(*root_, "", true, foreign));
  for (const DatasetFile& file : foreign) {
    VARVE_ASSIGN(const auto source, files_->open_directory(path_ + file.partition));
    VARVE_ASSIGN(const auto target, files_->make_directories(to.path_ + file.partition));
    VARVE_TRY(io::take_after(*target, *source));
    if (!file.name.empty()) {
      VARVE_ASSIGN(const io::FileIdentity identity, source->identity_of(file.name));
      model::Omissions none;
      VARVE_TRY(model::TreeCopy(*target, none)
                    .copy(source->open_file(file.name, io::OpenMode::read),
                          {file.name, identity.size_bytes, std::nullopt, identity}, file.name));
      VARVE_ASSIGN(const auto copy, target->open_file(file.name, io::OpenMode::read_write));
      VARVE_TRY(io::take_after(*copy, *source, file.name, io::MadeFor::reading));
    }
    VARVE_TRY(target->sync());
  }
  return {};
}

Result<void> DatasetDirectory::lock() {
  VARVE_ASSIGN(root_, files_->make_directories(path_));
  VARVE_TRY(find_marker(*root_));  // before a lock file is left in a foreign directory
  VARVE_ASSIGN(lock_, root_->open_file(k_lock_name, io::OpenMode::create));
  VARVE_TRY(lock_->lock(io::LockKind::exclusive));
  VARVE_ASSIGN(const bool in_place, lock_->is_at_path());
  if (!in_place) {
    return fail(ErrorCode::locked, reasons::k_changed, "the dataset was just rebuilt; try again",
                path_);
  }
  return {};
}

Result<void> DatasetDirectory::load(std::uint64_t options) {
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
  VARVE_ASSIGN(deletes_, find_deletes_place(*root_));
  if (state_.options != options && state_.commits == 0) {
    if (deletes_) {
      VARVE_TRY(move_deletes_place({}));
    }
    VARVE_TRY(remove_uncommitted(*root_, 0));
    VARVE_TRY(move_marker(empty));
  }
  if (state_.options != options) {
    return fail(ErrorCode::invalid_argument, "resume",
                "this dataset was written with other filters, columns or partitions; repeat those "
                "options, or pass --force to rebuild it",
                path_);
  }
  options_ = options;
  VARVE_TRY(remove_uncommitted(*root_, state_.commits + 1));
  VARVE_ASSIGN(left_over_, files());
  std::erase_if(left_over_,
                [&](const DatasetFile& file) { return file.name != part_name(state_.commits); });
  open_outside();
  return {};
}

void DatasetDirectory::open_outside() {
  const io::SplitPath place = io::split_path(path_);
  auto parent = files_->open_directory(place.parent);
  if (parent && !place.name.empty() && place.name != "." && place.name != "..") {
    outside_ = *std::move(parent);
    outside_name_ = "." + place.name + ".part.tmp";
    // What a killed run left. After a crash it may be a second name of a published file.
    if (outside_->identity_of(outside_name_) && !outside_->remove_file(outside_name_)) {
      stage_inside();
    }
  }
}

Result<void> DatasetDirectory::publish(const DatasetFile& file, std::string_view content,
                                       bool replaces) {
  VARVE_ASSIGN(const auto directory,
               files_->make_directories(root_of(file) + "/" + file.partition));
  // The dataset's parent may be public, and nobody reads the hidden files.
  if (outside_ != nullptr && !file.hidden) {
    if (auto staged = io::StagedFile::create(*outside_, outside_name_)) {
      auto done = staged->file().write_at(base::as_bytes(content), 0);
      if (done) {
        VARVE_TRY(staged->file().sync());
        // Under the lock, a new part's name is free.
        done = outside_->rename(outside_name_, *directory, file.name);
      }
      if (done) {
        staged->keep();
        VARVE_TRY(directory->sync());
        return outside_->sync();
      }
      if (const int why = done.error().system_errno; why != EXDEV && why != ENOSPC) {
        return done;
      }
    }
    stage_inside();  // the parent is read-only, full or on another file system
  }
  auto published =
      io::publish_bytes(*directory, file.name, base::as_bytes(content),
                        replaces ? io::Replace::yes : io::Replace::no_under_lock, *environment_);
  if (!published) {
    published.error() = io::explain_full_disk(published.error(), *directory, content.size());
  }
  return published;
}

Result<void> DatasetDirectory::attach_hidden(const std::string& path) {
  VARVE_ASSIGN(const auto hidden, files_->open_directory(path));
  VARVE_TRY(remove_uncommitted(*hidden, state_.commits));
  hidden_path_ = path;
  return {};
}

bool DatasetDirectory::has_note(const std::string& name) const {
  return root_->identity_of(std::string(k_marker_prefix) + name).has_value();
}

Result<void> DatasetDirectory::set_note(const std::string& name, bool present) {
  const std::string whole = std::string(k_marker_prefix) + name;
  if (present) {
    return create_note(*root_, whole);
  }
  VARVE_TRY(root_->remove_file(whole));
  return root_->sync();
}

Result<void> DatasetDirectory::add(const std::string& partition, std::string_view content,
                                   bool hidden) {
  has_files_ = true;
  if (rounds_ != 0) {
    VARVE_TRY(remove_left_over());
  }
  const DatasetFile file{partition, part_name(state_.commits + rounds_), hidden};
  const bool replaces = std::erase(left_over_, file) != 0;
  return publish(file, content, replaces);
}

Result<void> DatasetDirectory::remove_left_over() {
  for (; !left_over_.empty(); left_over_.pop_back()) {
    VARVE_TRY(remove(left_over_.back()));
  }
  return {};
}

Result<std::vector<DatasetFile>> DatasetDirectory::files() const {
  std::vector<DatasetFile> found;
  if (!hidden_path_.empty()) {
    VARVE_ASSIGN(found, list_dataset_files(*files_, hidden_path_));
    std::ranges::for_each(found, [](DatasetFile& file) { file.hidden = true; });
  }
  VARVE_TRY(list_parts(*root_, "", found));
  return found;
}

Result<std::unique_ptr<io::File>> DatasetDirectory::open_file(const DatasetFile& file) const {
  return files_->open_file(root_of(file) + "/" + file.partition + "/" + file.name,
                           io::OpenMode::read);
}

Result<void> DatasetDirectory::replace(const DatasetFile& file, std::string_view content) {
  return publish(file, content, true);
}

Result<void> DatasetDirectory::remove(const DatasetFile& file) {
  VARVE_ASSIGN(const auto directory, files_->open_directory(root_of(file) + "/" + file.partition));
  VARVE_TRY(directory->remove_file(file.name));
  VARVE_TRY(directory->sync());
  // An empty partition goes too, since its name may be that of a deleted account.
  for (std::string partition = file.partition; partition != ".";) {
    const io::SplitPath place = io::split_path(partition);
    VARVE_ASSIGN(const auto parent, files_->open_directory(root_of(file) + "/" + place.parent));
    if (!parent->remove_directory(place.name)) {
      break;
    }
    VARVE_TRY(parent->sync());
    partition = place.parent;
  }
  return {};
}

Result<void> DatasetDirectory::change_options(std::uint64_t options,
                                              std::optional<std::int64_t> until_us) {
  options_ = options;
  until_name_ = until_us ? base::format("{}{}", k_until_prefix, *until_us) : "";
  return !until_us || root_->identity_of(until_name_) ? Result<void>()
                                                      : create_note(*root_, until_name_);
}

Result<void> DatasetDirectory::commit(DatasetState state) {
  VARVE_TRY(remove_left_over());
  next_files();
  const bool has_other_options = options_ != state_.options;
  state.options = options_;
  state.commits = state_.commits + std::exchange(rounds_, 0);
  if (state != state_) {
    VARVE_TRY(move_marker(state));
  }
  return has_other_options ? remove_untils(*root_, until_name_) : Result<void>();
}

Result<void> DatasetDirectory::record_gap(const model::Gap& gap) {
  return create_note(*root_, gap_name(gap));
}

bool DatasetSummary::applies_deletes() const {
  return std::ranges::any_of(notes,
                             [](const std::string& note) { return note.starts_with("deletes."); });
}

Result<void> DatasetDirectory::move_deletes_place(const DeletesPlace& place) {
  const std::string name = deletes_name(place);
  if (deletes_ && name == deletes_name(*deletes_)) {
    return {};
  }
  if (deletes_) {
    VARVE_TRY(root_->rename_under_lock(deletes_name(*deletes_), name));
  } else {
    VARVE_ASSIGN(const auto file, root_->open_file(name, io::OpenMode::create));
    VARVE_TRY(file->sync());
  }
  deletes_ = place;
  return root_->sync();
}

Result<void> DatasetDirectory::move_marker(const DatasetState& state) {
  VARVE_TRY(root_->rename_under_lock(marker_name(state_), marker_name(state)));
  state_ = state;
  return root_->sync();
}

}  // namespace varve::output
