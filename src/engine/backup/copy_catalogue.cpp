// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/backup/copy_catalogue.hpp"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <set>
#include <utility>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "base/whole_number.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/backup/continuation.hpp"
#include "engine/backup/earlier_backup.hpp"
#include "engine/backup/report_warning.hpp"
#include "engine/files/staging_directory.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/access.hpp"
#include "io/join.hpp"
#include "io/publish.hpp"
#include "io/same_state.hpp"
#include "model/options.hpp"

namespace varve::model {

namespace {

struct CataloguedFile : CopiedFile {
  std::string mark = {};
  std::string stamp = {};
  const char* how = "copy";
  std::uint64_t hole_bytes = 0;
  std::optional<std::uint64_t> copied_us = {};  // of a shared file
  bool before_compaction = false;
};

// What a new backup may take from an earlier one.
struct Sharing {
  std::optional<EarlierBackup> earlier;
  Reusable reusable;
  std::unique_ptr<Continuation> continuation;  // may be null
};

bool is_nightly(const CopyRequest& request) {
  return parse_backup_name(io::split_path(request.target).name).has_value();
}

std::string target_path_of(const CopyRequest& request, const CopyMember& member) {
  return request.single_file ? request.store_name : request.store_name + '/' + member.path;
}

// The owner and permissions of the store, of each member and of each directory.
using AccessByPath = std::map<std::string, io::Access>;
void add_access(io::FileSystem& files, const CopyRequest& request, AccessByPath& known) {
  std::set<std::string> paths(request.directories.begin(), request.directories.end());
  for (const CopyMember& member : request.members) {
    for (std::string path = member.path; paths.insert(path).second && !request.single_file;) {
      path = io::split_path(path).parent;
    }
  }
  if (!request.single_file) {
    paths.insert(".");
  }
  const auto root = files.open_directory(request.source_directory);
  for (const std::string& path : paths) {
    if (const auto access = root ? io::access_of(**root, path) : std::nullopt) {
      known.emplace(path, *access);
    }
  }
}

Json list_json(const io::Permissions& list) {
  return base::to_hex(base::as_bytes(list.attribute()));
}

Json access_json(const CopyRequest& request, const AccessByPath& known) {
  Json out = Json::array();
  for (const auto& [path, access] : known) {
    // The mode may be restored alone, so it must be safe without the list.
    Json entry = Json::object();
    entry.set("entry", request.single_file || path == "." ? std::string() : path)
        .set("user", access.user)
        .set("group", access.group)
        .set("mode", access.permissions.without_list().mode() | access.special_bits);
    if (access.permissions.mask || access.lacks_list) {
      entry.set("acl", access.lacks_list ? Json() : list_json(access.permissions));
    }
    if (access.defaults) {
      entry.set("default_acl", list_json(*access.defaults));
    }
    out.push(std::move(entry));
  }
  return out;
}

void add_history(const StoreHistory& history, Json& catalogue) {
  const auto part_json = [](const StoreHistory& part) {
    return Json::object()
        .set("entry", part.entry)
        .set("birth", part.birth)
        .set("journal", journal_text(part.events));
  };
  Json::Array parts = {part_json(history)};
  std::ranges::transform(history.tenants, std::back_inserter(parts), part_json);
  catalogue.set("origin_birth", history.birth).set("history", std::move(parts));
}

std::string catalogue_text(io::FileSystem& files, const CopyRequest& request,
                           const std::vector<CataloguedFile>& copied, const Omissions& omissions,
                           const AccessByPath& access, const Sharing& sharing,
                           std::int64_t now_us) {
  Json entries = Json::array();
  std::uint64_t total = 0;
  for (const CataloguedFile& file : copied) {
    Json entry = Json::object();
    entry.set("path", file.path).set("bytes", file.bytes).set("sha256", file.sha256);
    if (!file.mark.empty()) {
      entry.set("mark", file.mark);
    }
    if (!file.stamp.empty()) {
      entry.set("stamp", file.stamp);
    }
    if (file.hole_bytes != 0) {
      entry.set("hole_bytes", file.hole_bytes);
    }
    if (file.copied_us) {
      entry.set("copied_us", *file.copied_us);
    }
    if (file.before_compaction) {
      entry.set("before_compaction", true);
    }
    entries.push(std::move(entry));
    total += file.bytes;
  }
  Json detail = request.detail;
  omissions.add_to(detail);
  const std::string origin =
      absolute_origin(files, request.single_file ? request.source_path : request.source_directory);
  Json json = Json::object();
  json.set("schema", "varve.backup/1")
      .set("format", request.format)
      .set("store", request.store_name)
      .set("source", request.source_path)
      .set("created_us", now_us)
      .set("varve", version())
      .set("bytes", total)
      .set("files", std::move(entries))
      .set("detail", std::move(detail))
      .set("origin", origin)
      .set("access", access_json(request, access));
  // Without a history, the time of the backup shows which events are later.
  if (auto history = read_history(request.entries, files, origin);
      history && (is_nightly(request) || !history->events.empty())) {
    if (request.opened) {
      history->birth = request.opened->birth;
      json.set("origin_seen_us", request.opened->seen_us);
    }
    add_history(*history, json);
  }
  if (const auto earlier = sharing.continuation ? sharing.continuation->result() : std::nullopt) {
    json.set("continues", std::to_string(*earlier));  // many parsers round a number this large
  }
  std::string text;
  json.write_pretty(text);
  return text + '\n';
}

// In the form of coreutils' sha256sum: names with a backslash or a line break are escaped, and the
// line then begins with a backslash.
std::string checksum_text(const std::vector<CataloguedFile>& copied) {
  std::string text;
  for (const CopiedFile& file : copied) {
    std::string name;
    for (const char c : file.path) {
      name += c == '\\' ? "\\\\" : c == '\n' ? "\\n" : c == '\r' ? "\\r" : std::string(1, c);
    }
    text += (name != file.path ? "\\" : "") + file.sha256 + "  " + name + '\n';
  }
  return text;
}

Result<std::shared_ptr<const io::File>> open_member(io::FileSystem& files,
                                                    const CopyRequest& request,
                                                    CopyMember& member) {
  if (member.content) {
    return nullptr;
  }
  if (member.open) {
    return member.open(member);
  }
  // The user named a single file, so a link to it is followed.
  if (request.single_file) {
    return files.open_file(io::join(request.source_directory, member.path), io::OpenMode::read);
  }
  VARVE_ASSIGN(const auto root, files.open_directory(request.source_directory));
  return open_file_below(*root, member.path, io::OpenMode::read);
}

Result<void> add_later_members(CopyRequest& request, Omissions& omissions) {
  if (!request.add_later) {
    return {};
  }
  request.left_behind.clear();
  VARVE_TRY(std::exchange(request.add_later, nullptr)(request));
  std::ranges::move(request.left_behind, std::back_inserter(omissions.left_behind));
  return {};
}

// Shares or copies one member; nullopt if it is a foreign file that has gone.
Result<std::optional<CataloguedFile>> add_member(io::FileSystem& files, const CopyRequest& request,
                                                 CopyMember& member, const Sharing& sharing,
                                                 io::Directory& root, TreeCopy& tree) {
  const std::string path = target_path_of(request, member);
  const std::string listed = request.single_file ? std::string() : member.path;
  const auto source = open_member(files, request, member);
  std::optional<io::FileIdentity> before;
  std::optional<EarlierBackup::Shared> shared;
  if (source && *source) {
    VARVE_ASSIGN(before, (*source)->identity());
  }
  if (const auto& earlier = sharing.earlier; before && earlier) {
    if (!request.single_file) {
      VARVE_TRY(tree.make_directories(io::split_path(path).parent));
    }
    VARVE_ASSIGN(shared, sharing.reusable.paths.contains(listed)
                             ? earlier->reuse(listed, root, path)
                             : earlier->share(request, member, **source, root, path));
  }
  CataloguedFile out;
  if (shared) {
    out = {shared->file, {}, {}, shared->how, 0, shared->copied_us, shared->before_compaction};
  } else {
    if (sharing.continuation) {
      member.watch = sharing.continuation->watch(listed);
    }
    member.earlier = sharing.earlier ? sharing.earlier->open_copy(listed) : nullptr;
    VARVE_ASSIGN(auto file, tree.copy(source, member, path));
    member.earlier.reset();  // a store may have more files than a process can keep open
    if (!file) {
      return std::nullopt;
    }
    out = {*std::move(file)};
    out.how = out.is_clone ? "clone" : "copy";
  }
  out.hole_bytes = member.hole_bytes;
  VARVE_ASSIGN(const auto copy, open_file_below(root, path, io::OpenMode::read));
  if (sharing.continuation) {
    sharing.continuation->add(listed, out.sha256, *copy);
  }
  if (request.mark && !member.foreign) {
    VARVE_ASSIGN(out.mark, request.mark(*copy));
  }
  // A stamp says that the copy has the source's bytes.
  if (before && !out.before_compaction && is_final(request, member, out.mark)) {
    VARVE_ASSIGN(const io::FileIdentity made, copy->identity());
    out.stamp = backup_stamp(*before, made);
  }
  return out;
}

// Writes everything into `root` and makes it durable.
Result<std::vector<CataloguedFile>> fill(io::FileSystem& files, CopyRequest& request,
                                         Sharing& sharing, const WriteRequest& write,
                                         std::int64_t now_us, io::Directory& root,
                                         Omissions& omissions) {
  AccessByPath access;
  add_access(files, request, access);  // before a writer renames or removes the files
  TreeCopy tree(root, omissions);
  if (!request.single_file) {
    VARVE_TRY(tree.make_directories(request.store_name));
    for (const std::string& path : request.directories) {
      VARVE_TRY(tree.make_directories(request.store_name + '/' + path));
    }
  }
  std::vector<CataloguedFile> copied;
  for (std::size_t next = 0;; ++next) {
    if (next == request.members.size()) {
      VARVE_TRY(add_later_members(request, omissions));
    }
    if (next == request.members.size()) {
      break;
    }
    if (request.find_reusable && sharing.earlier && sharing.earlier->allows_reuse()) {
      VARVE_ASSIGN(sharing.reusable,
                   std::exchange(request.find_reusable, nullptr)(*sharing.earlier, write));
    }
    VARVE_ASSIGN(auto file, add_member(files, request, request.members[next], sharing, root, tree));
    if (file) {
      copied.push_back(*std::move(file));
    }
  }
  add_access(files, request, access);
  VARVE_TRY(tree.write("SHA256SUMS", checksum_text(copied)));
  VARVE_TRY(tree.write(std::string(k_backup_catalogue_name),
                       catalogue_text(files, request, copied, omissions, access, sharing, now_us)));
  VARVE_TRY(tree.sync());
  VARVE_TRY(root.sync());
  return copied;
}

Result<std::vector<CataloguedFile>> copy_and_publish(io::FileSystem& files, CopyRequest& request,
                                                     Sharing& sharing, const WriteRequest& write,
                                                     io::Environment& environment,
                                                     Omissions& omissions) {
  VARVE_ASSIGN(const auto staging, StagingDirectory::create(files, environment, request.target));
  VARVE_TRY(staging->directory().make_directory(k_staged_backup, 0700));
  VARVE_ASSIGN(const auto root, staging->directory().open_directory(k_staged_backup));
  VARVE_ASSIGN(auto copied,
               fill(files, request, sharing, write, environment.now_us(), *root, omissions));
  if (request.confirm) {
    VARVE_TRY(request.confirm());
  }
  VARVE_TRY(staging->publish(k_staged_backup));
  return copied;
}

// File systems such as exFAT ignore the modes of new files, and take them from the mount's options.
bool is_open_to_other_users(io::FileSystem& files, const std::string& backup) {
  const auto grants = [&files](const std::string& path, std::uint32_t mode_bits) {
    const auto found = files.identity_of(path);
    return !found || (found->mode & mode_bits) != 0;
  };
  constexpr std::uint32_t k_read_by_others = 044;
  constexpr std::uint32_t k_search_by_others = 011;
  const auto catalogue = files.identity_of(io::join(backup, k_backup_catalogue_name));
  if (!catalogue || (catalogue->mode & k_read_by_others) == 0) {
    return false;
  }
  for (std::string path = absolute_origin(files, backup); grants(path, k_search_by_others);) {
    std::string parent = io::split_path(path).parent;
    if (parent == path) {
      return true;
    }
    path = std::move(parent);
  }
  return false;
}

Result<Sharing> open_sharing(io::FileSystem& files, const CopyRequest& request,
                             const WriteRequest& write, io::Environment& environment,
                             Json& detail) {
  const auto since = write.options.find(k_since_option);
  const auto reuse = write.options.find(k_reuse_compacted_option);
  const bool checks = is_nightly(request);
  VARVE_ASSIGN(const std::uint64_t max_age_ms,
               reuse == write.options.end()
                   ? 0
                   : parse_duration_ms(reuse->first, reuse->second, std::chrono::seconds(1)));
  constexpr std::uint64_t k_least_likely_reuse_ms = 3'600'000;
  Sharing out;
  if (since == write.options.end()) {
    // A series always checks, and its first backup has no earlier one.
    if (reuse != write.options.end() && !checks) {
      return fail(ErrorCode::invalid_argument, reuse->first,
                  "--reuse-compacted needs an earlier backup; name it with --since, or use --into");
    }
    return out;
  }
  VARVE_ASSIGN(out.earlier, EarlierBackup::open(files, since->second, request.format, !checks));
  if (checks && request.growth != nullptr) {
    out.continuation = Continuation::open(files, since->second, request.entries, *request.growth);
  }
  VARVE_ASSIGN(const io::FileIdentity there, files.identity_of(since->second));
  VARVE_ASSIGN(const io::FileIdentity here,
               files.identity_of(io::split_path(request.target).parent));
  if (here.device != there.device) {
    detail.set("note", "the earlier backup is on another file system, so nothing is linked");
  } else if (max_age_ms != 0) {
    if (max_age_ms < k_least_likely_reuse_ms && base::whole_number<unsigned>(reuse->second)) {
      detail.set("note", "--reuse-compacted " + reuse->second + " means seconds; write " +
                             reuse->second + "d for days");
    }
    out.earlier->allow_reuse(static_cast<std::uint64_t>(environment.now_us()), max_age_ms);
    if (!out.earlier->allows_reuse()) {
      out.reusable.obstacle = "the clock has gone back since the earlier backup";
    }
  }
  return out;
}

}  // namespace

void CopyRequest::add(TreeSurvey survey) {
  std::vector<CopyMember> found;
  for (const TreeSurvey::Item& item : survey.items) {
    if (item.entry.is_directory()) {
      directories.push_back(item.entry.path);
    } else {
      found.push_back(member_of(item));
    }
  }
  // The sooner after the survey they are copied, the less likely they are to have changed.
  std::ranges::stable_partition(found, &CopyMember::foreign);
  members.insert(members.begin(), found.begin(), found.end());
  std::ranges::move(survey.left_behind, std::back_inserter(left_behind));
}

std::string absolute_origin(io::FileSystem& files, const std::string& store) {
  const io::SplitPath split = io::split_path(io::resolve_last_component(files, store));
  return io::join(io::resolve_last_component(files, io::join(split.parent, ".")), split.name);
}

bool is_final(const CopyRequest& request, const CopyMember& member, std::string_view mark) {
  return member.is_final ||
         (request.is_final_mark != nullptr && !mark.empty() && request.is_final_mark(mark));
}

std::function<Result<void>()> confirm_idle(io::FileSystem& files, const CopyRequest& request) {
  return
      [&files, directory = request.source_directory, members = request.members]() -> Result<void> {
        for (const CopyMember& member : members) {
          if (member.foreign || !member.identity) {
            continue;
          }
          VARVE_ASSIGN(const auto now, files.identity_of(io::join(directory, member.path)));
          if (!io::same_state(*member.identity, now)) {
            return fail(ErrorCode::locked, reasons::k_changed,
                        "a writer started while the store was being copied", directory);
          }
        }
        return {};
      };
}

std::string copy_name(const std::string& path, std::string_view fallback) {
  const std::string name = io::split_path(path).name;
  return name.empty() || name == "." || name == ".." ? std::string(fallback) : name;
}

Result<WriteReport> retry_while_changing(const std::function<Result<WriteReport>()>& attempt) {
  constexpr int k_max_attempts = 5;
  for (int attempts = 1;; ++attempts) {
    auto report = attempt();
    if (report || attempts == k_max_attempts ||
        (report.error().code != ErrorCode::locked && report.error().system_errno != ENOENT)) {
      return report;
    }
  }
}

Result<WriteReport> copy_with_catalogue(io::FileSystem& files, CopyRequest request,
                                        const WriteRequest& write) {
  VARVE_TRY(io::refuse_existing(files, request.target));
  io::Environment& environment =
      write.environment != nullptr ? *write.environment : io::system_environment();
  WriteReport report;
  report.dry_run = write.dry_run;
  Omissions omissions{request.left_behind, {}};
  VARVE_ASSIGN(Sharing sharing, open_sharing(files, request, write, environment, report.detail));
  if (write.dry_run) {
    VARVE_TRY(files.open_directory(io::split_path(request.target).parent));
    VARVE_TRY(add_later_members(request, omissions));
    for (const CopyMember& member : request.members) {
      report.actions.push_back({target_path_of(request, member), "copy", 0,
                                member.content ? member.content->size() : member.length});
    }
  } else {
    const auto stuck = StagingDirectory::clear_abandoned_with(
        files, io::split_path(request.target).parent, k_staged_backup);
    if (!stuck.empty()) {
      report.detail.set("unfinished_copies", Json::Array(stuck.begin(), stuck.end()));
    }
    VARVE_ASSIGN(const auto copied,
                 copy_and_publish(files, request, sharing, write, environment, omissions));
    for (const CataloguedFile& file : copied) {
      report.actions.push_back({file.path, file.how, 0, file.bytes});
    }
    if (is_open_to_other_users(files, request.target)) {
      add_warning(report,
                  "other users of this machine can read the backup and any keys in it, because its "
                  "file system ignores permissions; mount that with umask=077, or use another one");
    }
    if (!sharing.reusable.obstacle.empty()) {
      report.detail.set("note",
                        "--reuse-compacted was limited, because " + sharing.reusable.obstacle);
    }
  }
  report.detail.set("target", request.target).set("store", request.store_name);
  omissions.add_to(report.detail);
  return report;
}

}  // namespace varve::model
