// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/tree_walk.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <tuple>
#include <utility>

#include "engine/files/inner_swap.hpp"
#include "io/file_pins.hpp"
#include "io/join.hpp"
#include "model/common_entries.hpp"

namespace varve::model {

namespace {

constexpr int k_max_tree_depth = 32;

Result<std::vector<io::DirectoryEntry>> sorted_list(const io::Directory& root,
                                                    const std::string& path) {
  std::unique_ptr<io::Directory> below;
  if (!path.empty()) {
    VARVE_ASSIGN(below, open_directory_below(root, path));
  }
  VARVE_ASSIGN(auto entries, (below ? *below : root).list());
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  return entries;
}

bool is_denied(const Error& error) {
  return error.system_errno == EACCES || error.system_errno == EPERM;
}

// FUSE and NFS keep a removed file under such a name until its last reader closes it.
bool is_removed_but_open(std::string_view name) {
  constexpr std::size_t k_min_digits = 16;
  return std::ranges::any_of(std::array{".fuse_hidden", ".nfs"}, [name](std::string_view prefix) {
    return name.starts_with(prefix) && name.size() >= prefix.size() + k_min_digits &&
           name.find_first_not_of("0123456789abcdef", prefix.size()) == std::string_view::npos;
  });
}

class Surveyor {
 public:
  Surveyor(const io::Directory& root, const TreeRule& rule, Unreadable unreadable)
      : root_(root), rule_(rule), unreadable_(unreadable) {}

  Result<TreeSurvey> run() {
    VARVE_ASSIGN(const auto entries, sorted_list(root_, ""));
    for (const auto& [name, identity] : entries) {
      VARVE_TRY(visit({name, "", name, identity}, 1, false));
    }
    return std::move(out_);
  }

 private:
  Result<void> leave(const TreeEntry& entry, std::string_view reason) {
    out_.left_behind.push_back({entry.path, std::string(reason)});
    return {};
  }

  bool may_leave(const TreeEntry& entry, Treatment::Kind kind) const {
    const bool in_lost_and_found =
        std::string_view(entry.path).substr(0, entry.path.find('/')) == k_lost_and_found_name;
    return in_lost_and_found || (unreadable_ == Unreadable::leave && kind != Treatment::member);
  }

  Result<void> visit(const TreeEntry& entry, int depth, bool inside_aside) {
    if (!entry.is_directory() && rule_for(k_uncopied_entries, entry.name) != nullptr) {
      return {};
    }
    if (entry.is_file() && is_removed_but_open(entry.name)) {
      return leave(entry, "temporary");
    }
    if (entry.is_directory() && is_inner_staging(entry.name)) {
      return {};
    }
    if (entry.is_directory() && is_inner_original(entry.name)) {
      return leave(entry, "kept-original");
    }
    VARVE_ASSIGN(const Treatment treatment,
                 inside_aside ? Treatment{Treatment::aside} : rule_(entry));
    const Treatment::Kind kind = treatment.kind;
    if (kind == Treatment::leave) {
      return leave(entry, treatment.reason);
    }
    if (entry.is_directory()) {
      return visit_directory(entry, depth, kind);
    }
    if (entry.identity.type == io::FileType::symlink && kind == Treatment::member) {
      return fail(ErrorCode::unsupported, "symbolic-link",
                  "symbolic links in a store are not followed, and the copy would lack this one; "
                  "replace it with the file or directory that it points to",
                  io::join(root_.path(), entry.path));
    }
    if (!entry.is_file()) {
      return leave(entry,
                   entry.identity.type == io::FileType::symlink ? "symbolic-link" : "special-file");
    }
    if (kind == Treatment::handled) {
      return {};
    }
    if (may_leave(entry, kind)) {
      const auto file = open_file_below(root_, entry.path, io::OpenMode::read);
      if (!file && is_denied(file.error())) {
        return leave(entry, "unreadable");
      }
    }
    out_.items.push_back({entry, kind});
    return {};
  }

  Result<void> visit_directory(const TreeEntry& entry, int depth, Treatment::Kind kind) {
    if (depth == k_max_tree_depth) {
      return may_leave(entry, kind)
                 ? leave(entry, "too-deep")
                 : fail(ErrorCode::limit, "limit", "directories are nested 32 levels deep",
                        io::join(root_.path(), entry.path));
    }
    const auto entries = sorted_list(root_, entry.path);
    if (!entries && is_denied(entries.error()) && may_leave(entry, kind)) {
      return leave(entry, "unreadable");
    }
    if (!entries && entries.error().system_errno == ENOENT && kind != Treatment::member) {
      return leave(entry, "removed");
    }
    VARVE_TRY(entries);
    // An empty lost+found belongs to the volume, and not every format allows one in a store.
    if (kind != Treatment::handled && !(entries->empty() && entry.path == k_lost_and_found_name)) {
      out_.items.push_back({entry, kind});
    }
    for (const auto& [name, identity] : *entries) {
      VARVE_TRY(visit({entry.path + '/' + name, entry.path, name, identity}, depth + 1,
                      kind == Treatment::aside));
    }
    return {};
  }

  const io::Directory& root_;
  const TreeRule& rule_;
  Unreadable unreadable_;
  TreeSurvey out_;
};

void remove_entry(io::Directory& root, const std::string& path, bool is_directory) {
  const io::SplitPath split = io::split_path(path);
  std::unique_ptr<io::Directory> below;
  if (split.name != path) {
    below = open_directory_below(root, split.parent).value_or(nullptr);
    if (!below) {
      return;
    }
  }
  io::Directory& parent = below ? *below : root;
  std::ignore = is_directory ? parent.remove_directory(split.name) : parent.remove_file(split.name);
}

}  // namespace

Result<std::unique_ptr<io::Directory>> open_directory_below(const io::Directory& root,
                                                            const std::string& path) {
  std::unique_ptr<io::Directory> directory;
  for (std::size_t from = 0; from <= path.size();) {
    const std::size_t end = std::min(path.find('/', from), path.size());
    const io::Directory& parent = directory ? *directory : root;
    VARVE_ASSIGN(directory, parent.open_directory(std::string_view(path).substr(from, end - from)));
    from = end + 1;
  }
  return directory;
}

Result<std::unique_ptr<io::File>> open_file_below(const io::Directory& root,
                                                  const std::string& path, io::OpenMode mode) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos) {
    return root.open_file(path, mode);
  }
  if (auto pinned = mode == io::OpenMode::read ? io::open_pinned(root, path) : nullptr) {
    return pinned;  // its directory may be gone
  }
  VARVE_ASSIGN(const auto parent, open_directory_below(root, path.substr(0, slash)));
  return parent->open_file(std::string_view(path).substr(slash + 1), mode);
}

void remove_tree(io::Directory& root, const std::string& path) {
  for (const auto& entry : sorted_list(root, path).value_or(std::vector<io::DirectoryEntry>())) {
    if (entry.identity.type == io::FileType::directory) {
      remove_tree(root, path + '/' + entry.name);
    } else {
      remove_entry(root, path + '/' + entry.name, false);
    }
  }
  remove_entry(root, path, true);
}

Result<TreeSurvey> survey_tree(const io::Directory& root, const TreeRule& rule,
                               Unreadable unreadable) {
  return Surveyor(root, rule, unreadable).run();
}

}  // namespace varve::model
