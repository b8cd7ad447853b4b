// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/salvage_in_place.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <memory>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/json_writer.hpp"
#include "engine/tree_walk.hpp"
#include "io/join.hpp"
#include "io/take_after.hpp"

namespace varve::model {

namespace {

constexpr std::size_t k_max_held_locks = 6;

using StoreEntries = std::vector<TreeEntry>;

std::unexpected<Error> cannot_replace(const std::string& path, const std::string& why) {
  return fail(ErrorCode::invalid_argument, "replace", "cannot replace the store: " + why, path);
}

// The store `name` itself and the files and directories in it, by their paths below `parent`.
Result<StoreEntries> list_store_entries(const io::Directory& parent, const std::string& name) {
  VARVE_ASSIGN(const io::FileIdentity identity, parent.identity_of(name));
  StoreEntries out = {{name, "", name, identity}};
  if (!out.front().is_directory()) {
    return out;
  }
  VARVE_ASSIGN(const auto root, parent.open_directory(name));
  const auto everything = [](const TreeEntry&) { return Treatment{}; };
  VARVE_ASSIGN(const TreeSurvey survey, survey_tree(*root, everything, Unreadable::leave));
  for (const TreeSurvey::Item& item : survey.items) {
    const TreeEntry& entry = item.entry;
    out.push_back({io::join(name, entry.path),
                   entry.parent.empty() ? name : io::join(name, entry.parent), entry.name,
                   entry.identity});
  }
  return out;
}

bool is_unchanged_entry(const TreeEntry& before, const TreeEntry& now) {
  return before.path == now.path && before.identity.same_object(now.identity) &&
         (before.is_directory() || (before.identity.size_bytes == now.identity.size_bytes &&
                                    before.identity.modified_ns == now.identity.modified_ns));
}

class InPlaceSalvage {
 public:
  InPlaceSalvage(const Format& format, io::FileSystem& files, const std::string& path,
                 SalvageRequest request)
      : format_(format),
        files_(files),
        path_(path),
        split_(io::split_path(path)),
        request_(std::move(request)) {}

  Result<SalvageReport> run(FindingSink& findings, const ApproveSalvage& approve) {
    VARVE_TRY(open_parent());
    VARVE_TRY(keep_writers_out());
    request_.target.clear();
    VARVE_ASSIGN(SalvageReport report, format_.salvage(files_, path_, request_, findings));
    if (report.verdict == Verdict::clean && report.missing_bytes() == 0) {
      return report;
    }
    if (report.verdict == Verdict::unknown) {
      return fail(ErrorCode::unsupported, "replace",
                  "the store holds data that this build does not understand, so it is not "
                  "replaced; salvage it into a new store with -o",
                  path_);
    }
    VARVE_TRY(approve ? approve(report) : Result<void>());
    choose_name();
    request_.target = beside(kept_name_);
    request_.max_loss = {};  // the dry run has checked it
    FindingList reported(0);
    VARVE_ASSIGN(report, format_.salvage(files_, path_, request_, reported));
    if (auto swapped = put_in_place(report); !swapped) {
      if (!discard_copy()) {
        swapped.error().message += "; look for the store and its salvaged copy under " +
                                   request_.target + " and " + request_.target + ".new";
      }
      return std::unexpected(std::move(swapped).error());
    }
    if (auto synced = parent_->sync(); !synced) {
      synced.error().message += "; the store was replaced, but a crash may undo that";
      return std::unexpected(std::move(synced).error());
    }
    return report;
  }

 private:
  std::string beside(const std::string& name) const {
    return split_.parent == "." ? name : io::join(split_.parent, name);
  }

  Result<void> open_parent() {
    if (split_.name.empty() || split_.name == "." || split_.name == "..") {
      return cannot_replace(path_, "give a path that ends in the store's own name");
    }
    VARVE_ASSIGN(parent_, files_.open_directory(split_.parent));
    VARVE_ASSIGN(const io::FileIdentity above, parent_->identity());
    VARVE_ASSIGN(const io::FileIdentity store, parent_->identity_of(split_.name));
    if (store.type == io::FileType::symlink) {
      return cannot_replace(path_, "the path is a symbolic link; give the path of its target");
    }
    if (store.type == io::FileType::directory && store.device != above.device) {
      return cannot_replace(path_, "it is a mount point; salvage it into a new store with -o");
    }
    return {};
  }

  // Only the format knows every sign of a writer, and its recovery looks for them. Writers lock a
  // lock file or the file that they append to, so those are held from then on.
  Result<void> keep_writers_out() {
    WriteRequest probe;
    probe.environment = request_.environment;
    probe.threads = request_.threads;
    probe.max_memory_bytes = request_.max_memory_bytes;
    probe.options = request_.options;
    probe.dry_run = true;
    if (auto probed = format_.recover(files_, path_, probe);
        !probed && probed.error().code == ErrorCode::locked) {
      return std::unexpected(std::move(probed).error());
    }
    VARVE_ASSIGN(entries_, list_store_entries(*parent_, split_.name));
    StoreEntries lockable = entries_;
    std::erase_if(lockable, [](const TreeEntry& entry) { return !entry.is_file(); });
    std::ranges::sort(lockable, std::greater(), [](const TreeEntry& entry) {
      return std::tuple(entry.name.ends_with(".lock"), entry.identity.modified_ns,
                        std::string_view(entry.path));
    });
    for (const TreeEntry& entry : lockable) {
      // Over NFS an exclusive lock needs a descriptor that is open for writing.
      auto file = open_file_below(*parent_, entry.path, io::OpenMode::read_write);
      if (!file) {
        file = open_file_below(*parent_, entry.path, io::OpenMode::read);
      }
      if (!file) {
        return std::unexpected(std::move(file).error());
      }
      VARVE_TRY(lock(**file, io::LockKind::shared));
      if (locks_.size() < k_max_held_locks) {
        locks_.push_back(*std::move(file));
      }
    }
    return {};
  }

  static Result<void> lock(io::File& file, io::LockKind kind) {
    auto taken = file.lock(kind);
    if (!taken && taken.error().code == ErrorCode::locked) {
      taken.error().message =
          "another process is using the store; stop it before replacing the store";
    }
    return taken;
  }

  void choose_name() {
    io::Environment& environment =
        request_.environment != nullptr ? *request_.environment : io::system_environment();
    std::string time;
    base::append_rfc3339(time, environment.now_us());
    time.resize(std::min(time.size(), std::string_view("2026-01-02T03:04:05").size()));
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
    const std::string stem = split_.name + ".before-salvage-" + time + 'Z';
    kept_name_ = stem;
    for (int number = 2;
         parent_->identity_of(kept_name_) || parent_->identity_of(kept_name_ + ".lost+found");
         ++number) {
      kept_name_ = stem + '-' + std::to_string(number);
    }
  }

  // Steps 3 and 4. Rewrites `report` for the names that everything has after the exchange.
  Result<void> prepare(SalvageReport& report) {
    VARVE_ASSIGN(const StoreEntries copy, list_store_entries(*parent_, kept_name_));
    VARVE_TRY(check_layout(report, copy));
    const std::string receipt = io::join(report.lost_and_found, "salvage.json");
    if (report.lost_and_found.starts_with(report.target + '/')) {
      report.lost_and_found = io::join(beside(split_.name), k_lost_and_found_name);
    }
    report.detail.set("original", std::exchange(report.target, path_));
    std::string text;
    to_json(report).write_pretty(text);
    text += '\n';
    VARVE_ASSIGN(auto file, files_.open_file(receipt, io::OpenMode::read_write));
    VARVE_TRY(file->write_at(base::as_bytes(text), 0));
    VARVE_TRY(file->truncate(text.size()));
    VARVE_TRY(file->sync());
    file.reset();
    for (auto entry = copy.rbegin(); entry != copy.rend(); ++entry) {  // directories last
      VARVE_TRY(give_access(*entry, report));
    }
    // From here on a second replacement is shut out too.
    VARVE_TRY(locks_.empty() ? Result<void>() : lock(*locks_.front(), io::LockKind::exclusive));
    VARVE_ASSIGN(const StoreEntries now, list_store_entries(*parent_, split_.name));
    if (!std::ranges::equal(entries_, now, is_unchanged_entry)) {
      return fail(ErrorCode::locked, "changed",
                  "the store changed while it was being salvaged; stop its writer and try again",
                  path_);
    }
    return {};
  }

  // A program that opens the store must find the log where it was.
  Result<void> check_layout(const SalvageReport& report, const StoreEntries& copy) const {
    std::set<std::string> tops;
    for (const SalvageRange& range : report.ranges) {
      const std::size_t slash = range.file.find('/');
      if (slash != std::string::npos && range.fate == Fate::kept) {
        tops.insert(range.file.substr(0, slash));
      }
    }
    for (const std::string& top : tops) {
      const auto is_top = [&](const TreeEntry& entry) {
        return entry.path == io::join(kept_name_, top);
      };
      if (std::ranges::none_of(copy, is_top)) {
        return cannot_replace(path_, "the salvaged store has no directory '" + top +
                                         "'; salvage it into a new store with -o");
      }
    }
    return {};
  }

  const TreeEntry* original_at(const std::string& path) const {
    const auto found = std::ranges::find(entries_, path, &TreeEntry::path);
    return found == entries_.end() ? nullptr : &*found;
  }

  // An entry of the copy takes after the original at the same place. Without one, a directory takes
  // after the store's own, and a file after the first file that the salvage read.
  Result<void> give_access(const TreeEntry& entry, const SalvageReport& report) const {
    const std::string below = entry.path.substr(kept_name_.size());
    const TreeEntry* like = original_at(split_.name + below);
    if (like == nullptr || like->identity.type != entry.identity.type) {
      like = entry.is_file() && !report.ranges.empty()
                 ? original_at(io::join(split_.name, report.ranges.front().file))
                 : &entries_.front();
    }
    like = like != nullptr ? like : &entries_.front();
    if (entry.is_directory()) {
      VARVE_ASSIGN(const auto made, open_directory_below(*parent_, entry.path));
      VARVE_ASSIGN(const auto pattern, open_directory_below(*parent_, like->path));
      VARVE_TRY(io::take_after(*made, *pattern));
      return made->sync();
    }
    VARVE_ASSIGN(const auto made, open_file_below(*parent_, entry.path, io::OpenMode::read));
    std::unique_ptr<io::Directory> home;
    if (!like->parent.empty()) {
      VARVE_ASSIGN(home, open_directory_below(*parent_, like->parent));
    }
    // A sealed segment may have been made read-only, and its successor may be the active one.
    const auto is_log = [&](const SalvageRange& range) {
      return !range.file.empty() && like->path == io::join(split_.name, range.file);
    };
    const bool reopened =
        (like->identity.mode & 0200U) == 0 && std::ranges::any_of(report.ranges, is_log);
    VARVE_TRY(io::take_after(*made, home ? *home : *parent_, like->name,
                             reopened ? io::MadeFor::writing : io::MadeFor::reading));
    return made->sync();
  }

  Result<void> put_in_place(SalvageReport& report) {
    VARVE_TRY(prepare(report));
    auto exchanged = parent_->exchange(split_.name, kept_name_);
    if (exchanged || exchanged.error().system_errno != ENOTSUP) {
      return exchanged;
    }
    auto moved = swap_by_renames();
    if (!moved && !parent_->identity_of(split_.name)) {
      std::ignore = parent_->rename_under_lock(kept_name_, split_.name);
    }
    return moved;
  }

  Result<void> swap_by_renames() {
    const std::string waiting = kept_name_ + ".new";
    VARVE_TRY(parent_->rename_under_lock(kept_name_, waiting));
    VARVE_TRY(parent_->sync());
    VARVE_TRY(parent_->rename_under_lock(split_.name, kept_name_));
    VARVE_TRY(parent_->sync());
    return parent_->rename_under_lock(waiting, split_.name);
  }

  // Does nothing, and returns false, unless the original is certainly in its place.
  bool discard_copy() {
    const auto store = parent_->identity_of(split_.name);
    if (!store || !store->same_object(entries_.front().identity)) {
      return false;
    }
    for (const char* suffix : {"", ".new", ".lost+found"}) {
      if (!parent_->remove_file(kept_name_ + suffix)) {
        remove_tree(*parent_, kept_name_ + suffix);
      }
    }
    return true;
  }

  const Format& format_;
  io::FileSystem& files_;
  const std::string& path_;
  const io::SplitPath split_;
  SalvageRequest request_;
  std::unique_ptr<io::Directory> parent_;
  StoreEntries entries_;  // of the original
  std::vector<std::unique_ptr<io::File>> locks_;
  std::string kept_name_;  // of the copy at first, and of the original in the end
};

}  // namespace

Result<SalvageReport> salvage_in_place(const Format& format, io::FileSystem& files,
                                       const std::string& path, const SalvageRequest& request,
                                       FindingSink& findings, const ApproveSalvage& approve) {
  return InPlaceSalvage(format, files, path, request).run(findings, approve);
}

}  // namespace varve::model
