// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/lines/set_aside_file.hpp"

#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <utility>

#include "base/bytes.hpp"
#include "cli/open.hpp"

namespace varve::cli {

namespace {

bool is_open_as(const std::string& path, int descriptor) {
  struct stat named{};
  struct stat open{};
  return ::stat(path.c_str(), &named) == 0 && ::fstat(descriptor, &open) == 0 &&
         named.st_dev == open.st_dev && named.st_ino == open.st_ino;
}

}  // namespace

Result<SetAsideFile> SetAsideFile::open(const Session& session, const std::string& path,
                                        const std::vector<std::string>& inputs) {
  constexpr std::string_view k_line_start = R"({"file":)";
  if (path.empty() || path == "-") {
    return usage_error("--set-aside needs the name of a file");
  }
  VARVE_TRY(keep_out_of_stores(session, path));
  io::FileSystem& files = session.context().files;
  SetAsideFile out;
  VARVE_ASSIGN(out.file_, files.open_file(path, io::OpenMode::create));
  VARVE_TRY(out.file_->lock(io::LockKind::exclusive));
  VARVE_ASSIGN(const io::FileIdentity identity, out.file_->identity());
  for (const std::string& input : inputs) {
    if (const auto other = files.identity_of(input); input == "-"
                                                         ? is_open_as(path, session.context().input)
                                                         : other && other->same_object(identity)) {
      return usage_error("--set-aside names an input", path);
    }
  }
  out.size_bytes_ = identity.size_bytes;
  std::string start(k_line_start);
  VARVE_TRY(out.file_->read_at(std::as_writable_bytes(std::span(start)), 0));
  if (start != k_line_start) {
    Error error = fail_errno(EEXIST, "append", path).error();
    error.message = "the file has other content; give --set-aside a new file";
    return std::unexpected(std::move(error));
  }
  const std::string parent = std::filesystem::path(path).parent_path();
  VARVE_ASSIGN(const auto directory, files.open_directory(parent.empty() ? "." : parent));
  VARVE_TRY(directory->sync());
  return out;
}

Result<void> SetAsideFile::add(const std::string& input, const InputPlace& place,
                               const Error& reason, std::string_view text) {
  Json entry = Json::object().set("file", input).set("line", place.line);
  if (place.element != 0) {
    entry.set("element", place.element);
  }
  const std::string line = entry.set("reason", reason.message).set("text", text).text() + '\n';
  VARVE_TRY(file_->write_at(base::as_bytes(line), size_bytes_));
  size_bytes_ += line.size();
  ++lines_;
  return {};
}

Result<void> SetAsideFile::sync() {
  return std::exchange(synced_lines_, lines_) == lines_ ? Result<void>() : file_->sync();
}

}  // namespace varve::cli
