// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/replace_whole.hpp"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <utility>

#include "base/interrupt.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/files/lease_lock.hpp"
#include "engine/files/staging_directory.hpp"
#include "engine/files/tree_walk.hpp"
#include "engine/replace/event_journal.hpp"
#include "engine/replace/store_guard.hpp"
#include "io/access.hpp"
#include "io/create_or_undo.hpp"
#include "io/join.hpp"
#include "io/take_after.hpp"
#include "model/descriptor.hpp"

namespace varve::model {

namespace {

constexpr std::string_view k_staged_name = k_inner_new_name;
constexpr std::string_view k_kept_infix = ".before-";

// The directory at `path` by a path whose last component is its own name, not "." or a link.
Result<std::string> own_path(io::FileSystem& files, const std::string& path) {
  const io::SplitPath split = io::split_path(path);
  const auto directory = files.identity_of(path);
  if (!directory || directory->type != io::FileType::directory) {
    return path;
  }
  VARVE_ASSIGN(const auto parent, files.open_directory(split.parent));
  if (const auto named = parent->identity_of(split.name); named && named->same_object(*directory)) {
    return path;
  }
  const std::string above = io::join(path, "..");
  VARVE_ASSIGN(const auto real_parent, files.open_directory(above));
  VARVE_ASSIGN(const auto entries, real_parent->list());
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.identity.same_object(*directory)) {
      return io::join(above, entry.name);
    }
  }
  return fail(ErrorCode::invalid_argument, "replace", "this directory cannot be renamed", path);
}

class WholeReplacement {
 public:
  WholeReplacement(io::FileSystem& files, io::Environment& environment,
                   const Replacement& replacement)
      : files_(files), environment_(environment), request_(replacement) {}

  Result<Replaced> run() {
    const auto on_staged = [this](const Replacement::Step& step) {
      return step ? step(staged_path()) : Result<void>();
    };
    SafeChange change;
    change.check = [this] { return check(); };
    change.build = [&]() -> Result<void> {
      VARVE_ASSIGN(staging_,
                   StagingDirectory::create(files_, environment_,
                                            inside_ ? io::join(path_, k_inner_swap_name) : path_));
      if (inside_) {
        VARVE_TRY(staging_->directory().make_directory(k_inner_swap_name, 0700));
      }
      return on_staged(request_.build);
    };
    change.verify = [&] { return on_staged(request_.verify); };
    change.swap = [this] { return swap(); };
    change.remove = [this](const Removal&) { return staging_->settle(); };  // all at the first call
    Replaced out;
    auto changed = apply_change(change, request_.dry_run);
    if (request_.journal != nullptr && staging_ && !inside_) {
      settle_journal(files_, path_, changed.has_value());
    }
    VARVE_ASSIGN(out.change, std::move(changed));
    out.kept = kept_path();
    return out;
  }

 private:
  std::string staged_path() const { return io::join(work_path(), k_staged_name); }
  std::string work_path() const {
    return inside_ ? io::join(staging_->path(), k_inner_swap_name) : staging_->path();
  }

  std::string kept_path() const {
    if (!occupied_ || request_.old != OldTarget::keep) {
      return {};
    }
    if (inside_) {
      return io::join(path_, aside_);
    }
    return split_.parent == "." ? aside_ : io::join(split_.parent, aside_);
  }

  Result<std::vector<Removal>> check() {
    VARVE_ASSIGN(path_, own_path(files_, request_.target));
    split_ = io::split_path(path_);
    VARVE_ASSIGN(parent_, files_.open_directory(split_.parent));
    if (!request_.dry_run) {
      StagingDirectory::clear_abandoned(files_, path_);
    }
    const auto old = parent_->identity_of(split_.name);
    if (!old && old.error().system_errno == ENOENT) {
      time_us_ = request_.journal != nullptr ? environment_.now_us() : 0;
      return {};
    }
    VARVE_TRY(old);
    occupied_ = true;
    if (old->type == io::FileType::directory) {
      VARVE_ASSIGN(const io::FileIdentity above, parent_->identity());
      if (old->device != above.device && request_.format == nullptr) {
        return fail(ErrorCode::invalid_argument, "replace",
                    "a mount point cannot be replaced atomically; name a directory inside it",
                    request_.target);
      }
      VARVE_ASSIGN(old_directory_, parent_->open_directory(split_.name));
      VARVE_ASSIGN(const auto entries, old_directory_->list());
      occupied_ = !entries.empty();
      if (request_.format != nullptr) {
        VARVE_ASSIGN(const bool vacant, is_vacant(*old_directory_));
        inside_ = (occupied_ && vacant) || !io::can_rename(*parent_, *old_directory_);
        occupied_ = !vacant;
        if (inside_ && request_.format->owns_directory &&
            std::ranges::any_of(entries, io::is_lost_and_found)) {
          return fail(ErrorCode::invalid_argument, "replace",
                      "this format allows no lost+found in a store; remove it with rmdir, or keep "
                      "the store in a subdirectory",
                      request_.target);
        }
      }
    }
    if (occupied_ && request_.old == OldTarget::refuse) {
      return fail_errno(EEXIST, "create", request_.target);
    }
    choose_aside_name();
    if (!occupied_ || request_.old != OldTarget::remove) {
      return {};
    }
    if (old_directory_) {
      return old_files();
    }
    return std::vector<Removal>{{split_.name, old->size_bytes}};
  }

  Result<std::vector<Removal>> old_files() const {
    std::vector<Removal> out;
    const auto list = [&out](const TreeEntry& entry) {
      if (!entry.is_directory()) {
        out.push_back({entry.path, entry.identity.size_bytes});
      }
      return Treatment{Treatment::handled};
    };
    VARVE_TRY(survey_tree(*old_directory_, list, Unreadable::fail));
    return out;
  }

  void choose_aside_name() {
    time_us_ = environment_.now_us();
    const std::string time = time_in_name(time_us_);
    const std::string name = inside_
                                 ? shelf_of(request_.format->entries).append(k_inner_original_stem)
                                 : (request_.old == OldTarget::keep ? "" : ".") + split_.name;
    const std::string stem =
        name + std::string(k_kept_infix) + std::string(request_.verb) + '-' + time;
    const auto is_taken = [this](const std::string& place) {
      return (inside_ ? files_.identity_of(io::join(path_, place)) : parent_->identity_of(place))
          .has_value();
    };
    aside_ = stem;
    for (int number = 2;
         is_taken(aside_) || is_taken(aside_ + std::string(k_lost_and_found_suffix)); ++number) {
      aside_ = stem + '-' + std::to_string(number);
    }
  }

  Result<void> confirm() const {
    if (request_.confirm) {
      VARVE_TRY(request_.confirm(staged_path(), kept_path()));
    }
    if (request_.journal != nullptr) {
      std::vector<StoreEvent> events = *request_.journal;
      events.back().time_us = time_us_;
      VARVE_TRY(stage_journal(files_, staged_path(), path_, inside_, std::move(events)));
    }
    if (request_.guard == nullptr) {
      return {};
    }
    return request_.guard->confirm_unchanged();
  }

  Result<void> swap_contents() {
    VARVE_ASSIGN(const auto work, staging_->directory().open_directory(k_inner_swap_name));
    VARVE_ASSIGN(const io::FileIdentity made, work->identity_of(k_staged_name));
    if (made.type != io::FileType::directory) {
      return fail(ErrorCode::invalid_argument, "replace",
                  "the store is one file, but this names a directory; add a file name",
                  request_.target);
    }
    VARVE_TRY(confirm());
    VARVE_ASSIGN(const bool vacant, is_vacant(*old_directory_));
    if (!occupied_ && !vacant) {
      return fail_errno(EEXIST, "create", request_.target);
    }
    if (const auto access = io::access_of(*work, std::string(k_staged_name)); access && vacant) {
      io::set_access(*old_directory_, *access, request_.target);
    }
    VARVE_TRY(plan_inner_swap(*work, *old_directory_, aside_));
    VARVE_TRY(staging_->publish(k_inner_swap_name));
    VARVE_TRY(staging_->directory().sync());
    staging_.reset();
    auto finished = finish_inner_swap(files_, path_);
    if (!finished) {
      finished.error().message += "; `varve recover` completes the replacement";
      return std::unexpected(std::move(finished).error());
    }
    return {};
  }

  Result<void> swap() {
    const base::Interruptible never(false);  // a host's Ctrl-C must not leave half of a swap
    if (inside_) {
      return swap_contents();
    }
    VARVE_ASSIGN(const io::FileIdentity made, staging_->directory().identity_of(k_staged_name));
    std::unique_ptr<io::Directory> directory;
    if (old_directory_ && made.type == io::FileType::directory) {
      VARVE_ASSIGN(directory, staging_->directory().open_directory(k_staged_name));
      VARVE_TRY(io::take_after(*directory, *old_directory_));
      VARVE_TRY(directory->sync());
    }
    VARVE_TRY(confirm());
    if (occupied_) {
      // Before the swap, after which a server may start at once.
      if (directory) {
        move_lease_lock(*old_directory_, *directory);
      }
      auto swapped =
          staging_->swap_in(std::string(k_staged_name), aside_, request_.old == OldTarget::keep);
      if (!swapped && directory) {
        move_lease_lock(*directory, *old_directory_);
      }
      return swapped;
    }
    if (old_directory_) {
      VARVE_TRY(parent_->remove_directory(split_.name));  // fails unless it is still empty
    }
    return staging_->publish(k_staged_name);
  }

  io::FileSystem& files_;
  io::Environment& environment_;
  const Replacement& request_;
  std::string path_;
  io::SplitPath split_;
  std::unique_ptr<io::Directory> parent_;
  std::unique_ptr<io::Directory> old_directory_;  // null if the target is absent or a file
  bool occupied_ = false;                         // by anything but an empty directory
  bool inside_ = false;  // the directory stays, and its contents are swapped
  std::string aside_;
  std::int64_t time_us_ = 0;
  std::unique_ptr<StagingDirectory> staging_;
};

}  // namespace

Result<Replaced> replace_whole(io::FileSystem& files, io::Environment& environment,
                               const Replacement& replacement) {
  return WholeReplacement(files, environment, replacement).run();
}

}  // namespace varve::model
