// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/index/index_upkeep.hpp"

#include <algorithm>
#include <cerrno>
#include <set>
#include <utility>

#include "io/disk_reserve.hpp"
#include "io/take_after.hpp"
#include "jss/codec/names.hpp"
#include "jss/index/index_writer.hpp"
#include "jss/index/side_index.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/write/rewrite.hpp"

namespace varve::jss {

namespace {

class IndexUpkeep {
 public:
  IndexUpkeep(const StorePlace& place, const IndexOptions& options)
      : place_(place), home_(*place.directory), options_(options) {}

  Result<IndexReport> run(io::FileSystem& files, const std::string& path) {
    const bool builds = options_.build && !options_.remove;
    VARVE_TRY(open_folder(false));
    if (!folder_ && !builds) {
      return IndexReport();
    }
    // Listed before the segments, so that the index of a newer segment does not seem an orphan.
    if (folder_) {
      VARVE_ASSIGN(const auto entries, folder_->list());
      for (const io::DirectoryEntry& entry : entries) {
        unwanted_.insert(entry.name);
      }
    }
    if (!options_.remove) {
      VARVE_ASSIGN(archive_, Archive::open(files, path));
      for (std::size_t member = 0; member < archive_->members().size(); ++member) {
        note(update(member));
      }
    }
    for (const std::string& name : unwanted_) {
      note(remove(name));
    }
    if (report_.built + report_.removed != 0 && !options_.dry_run) {
      note(folder_->sync());
    }
    // The folder stays if it has other files, or another process has just put an index there.
    if (options_.remove && !options_.dry_run && home_.remove_directory(k_index_folder)) {
      note(home_.sync());
    }
    VARVE_TRY(outcome_);
    return std::move(report_);
  }

 private:
  Result<void> open_folder(bool create) {
    auto folder = home_.open_directory(k_index_folder);
    if (!folder && folder.error().system_errno == ENOENT && create) {
      if (auto made = home_.make_directory(k_index_folder, 0700);
          !made && made.error().system_errno != EEXIST) {
        return made;
      }
      VARVE_ASSIGN(folder_, home_.open_directory(k_index_folder));
      if (auto taken = io::take_after(*folder_, home_); !taken) {
        (void)home_.remove_directory(k_index_folder);  // the archive's owner could not empty it
        return taken;
      }
      return home_.sync();
    }
    // A file or a link of that name holds no index.
    if (!folder && !create &&
        (folder.error().system_errno == ENOENT || folder.error().system_errno == ENOTDIR ||
         folder.error().system_errno == ELOOP || folder.error().reason == reasons::k_file_type)) {
      return {};
    }
    VARVE_ASSIGN(folder_, std::move(folder));
    return {};
  }

  bool is_current(std::size_t member) {
    const auto index = SideIndex::open(*folder_, *archive_, member);
    if (!index || !options_.build) {
      return index.has_value();
    }
    // The index of a copied segment is valid, but every lookup must first compare the frames.
    if (index->header().segment_modified_ns != archive_->members()[member].identity.modified_ns) {
      return false;
    }
    if (!index->lists_profiles() || !index->has_annex() ||
        index->status_list_form() == StatusListForm::absent) {
      return false;
    }
    if (!options_.verify) {
      return true;
    }
    const auto segment = archive_->open_segment(member, {});
    return segment && index->verify(**segment);
  }

  Result<void> update(std::size_t member) {
    const Member& known = archive_->members()[member];
    const std::string name = *index_name(known.label);
    if (known.head.state == SegmentState::active ||
        (known.head.fault && member + 1 == archive_->members().size())) {
      return {};  // the last segment is its writer's to recover
    }
    std::uint64_t bytes = 0;
    if (folder_ && is_current(member)) {
      ++report_.current;
      bytes = folder_->identity_of(name).value_or(io::FileIdentity()).size_bytes;
    } else if (!options_.build) {
      return {};
    } else if (const auto built = build(member)) {
      ++report_.built;
      bytes = *built;
      report_.actions.push_back({path_of(name), "build", 0, bytes});
    } else if (built.error().code == ErrorCode::locked) {
      ++report_.skipped;
    } else {
      return std::unexpected(built.error());
    }
    unwanted_.erase(name);
    report_.index_bytes += bytes;
    report_.segment_bytes += known.identity.size_bytes;
    return {};
  }

  Result<std::uint64_t> build(std::size_t member) {
    VARVE_ASSIGN(const HeldSegment held, hold_segment(*archive_, member, home_, false));
    if (options_.dry_run) {
      return 0;
    }
    if (!folder_) {
      VARVE_TRY(open_folder(true));
    }
    return IndexWriter(held.header())
        .publish(*held.segment, home_, archive_->members()[member].label, *folder_,
                 options_.threads);
  }

  Result<void> remove(const std::string& name) {
    const std::string stem = name.substr(0, name.find('.'));
    const auto own = index_name(stem + std::string(k_name_suffix));
    bool removed = false;
    if (own && name == *own + std::string(k_temporary_suffix)) {
      VARVE_ASSIGN(removed, remove_leftover(*folder_, name, options_.dry_run));
    } else if (own == name) {
      auto done = options_.dry_run ? Result<void>() : folder_->remove_file(name);
      if (!done && done.error().system_errno != ENOENT) {
        return done;
      }
      removed = done.has_value();
    }
    if (removed) {
      ++report_.removed;
      report_.actions.push_back({path_of(name), "remove", 0, 0});
    }
    return {};
  }

  std::string path_of(const std::string& name) const {
    return place_.prefix + std::string(k_index_folder) + '/' + name;
  }
  void note(Result<void> step) {
    if (outcome_) {
      outcome_ = std::move(step);
    }
  }

  const StorePlace& place_;
  io::Directory& home_;
  const IndexOptions& options_;
  std::unique_ptr<io::Directory> folder_;  // null if there is none
  std::unique_ptr<Archive> archive_;
  std::set<std::string> unwanted_;  // the folder's entries, less those that turn out to be needed
  IndexReport report_;
  Result<void> outcome_;
};

}  // namespace

Result<IndexReport> update_index(io::FileSystem& files, const std::string& path,
                                 const IndexOptions& options) {
  VARVE_ASSIGN(const StorePlace place, open_place(files, path));
  if (!place.is_archive()) {
    return fail(ErrorCode::invalid_argument, "usage",
                "a single segment file has no index; name the archive's directory", path);
  }
  auto report = IndexUpkeep(place, options).run(files, path);
  if (!report && report.error().system_errno != 0 && !io::is_out_of_space(report.error()) &&
      report.error().path.contains(k_index_folder)) {
    report.error().message +=
        "; no record is affected, but an old index may keep hashes of purged records. Remove " +
        std::string(k_index_folder) + " by hand, and run `varve index` as the archive's owner";
  }
  return report;
}

}  // namespace varve::jss
