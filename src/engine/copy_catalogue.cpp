// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/copy_catalogue.hpp"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <utility>

#include "engine/staging_directory.hpp"
#include "io/join.hpp"
#include "io/publish.hpp"

namespace varve::model {

namespace {

// The entry of the staging directory that becomes the target.
constexpr std::string_view k_staged_backup = "backup";

struct CataloguedFile : CopiedFile {
  std::string mark;
};

std::string target_path_of(const CopyRequest& request, const CopyMember& member) {
  return request.single_file ? request.store_name : request.store_name + '/' + member.path;
}

std::string catalogue_text(const CopyRequest& request, const std::vector<CataloguedFile>& copied,
                           const Omissions& omissions, std::int64_t now_us) {
  Json entries = Json::array();
  std::uint64_t total = 0;
  for (const CataloguedFile& file : copied) {
    Json entry = Json::object();
    entry.set("path", file.path).set("bytes", file.bytes).set("sha256", file.sha256);
    if (!file.mark.empty()) {
      entry.set("mark", file.mark);
    }
    entries.push(std::move(entry));
    total += file.bytes;
  }
  Json detail = request.detail;
  omissions.add_to(detail);
  Json json = Json::object();
  json.set("schema", "varve.backup/1")
      .set("format", request.format)
      .set("store", request.store_name)
      .set("source", request.source_path)
      .set("created_us", now_us)
      .set("varve", version())
      .set("bytes", total)
      .set("files", std::move(entries))
      .set("detail", std::move(detail));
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

// Writes everything into `root` and makes it durable.
Result<std::vector<CataloguedFile>> fill(io::FileSystem& files, CopyRequest& request,
                                         std::int64_t now_us, io::Directory& root,
                                         Omissions& omissions) {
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
    CopyMember& member = request.members[next];
    const std::string path = target_path_of(request, member);
    VARVE_ASSIGN(auto file, tree.copy(open_member(files, request, member), member, path));
    if (!file) {
      continue;
    }
    copied.push_back({*std::move(file), {}});
    if (request.mark && !member.foreign) {
      VARVE_ASSIGN(const auto copy, open_file_below(root, path, io::OpenMode::read));
      VARVE_ASSIGN(copied.back().mark, request.mark(*copy));
    }
  }
  VARVE_TRY(tree.write("SHA256SUMS", checksum_text(copied)));
  VARVE_TRY(tree.write(std::string(k_backup_catalogue_name),
                       catalogue_text(request, copied, omissions, now_us)));
  VARVE_TRY(tree.sync());
  VARVE_TRY(root.sync());
  return copied;
}

Result<std::vector<CataloguedFile>> copy_and_publish(io::FileSystem& files, CopyRequest& request,
                                                     io::Environment& environment,
                                                     Omissions& omissions) {
  VARVE_ASSIGN(const auto staging, StagingDirectory::create(files, environment, request.target));
  VARVE_TRY(staging->directory().make_directory(k_staged_backup, 0700));
  VARVE_ASSIGN(const auto root, staging->directory().open_directory(k_staged_backup));
  VARVE_ASSIGN(auto copied, fill(files, request, environment.now_us(), *root, omissions));
  if (request.confirm) {
    VARVE_TRY(request.confirm());
  }
  VARVE_TRY(staging->publish(k_staged_backup));
  return copied;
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
  if (write.dry_run) {
    VARVE_TRY(files.open_directory(io::split_path(request.target).parent));
    VARVE_TRY(add_later_members(request, omissions));
    for (const CopyMember& member : request.members) {
      report.actions.push_back({target_path_of(request, member), "copy", 0,
                                member.content ? member.content->size() : member.length});
    }
  } else {
    VARVE_ASSIGN(const auto copied, copy_and_publish(files, request, environment, omissions));
    for (const CopiedFile& file : copied) {
      report.actions.push_back({file.path, "copy", 0, file.bytes});
    }
  }
  report.detail.set("target", request.target).set("store", request.store_name);
  omissions.add_to(report.detail);
  return report;
}

}  // namespace varve::model
