// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/explain_store.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/text_coding.hpp"
#include "engine/explain_rows.hpp"

namespace varve::output {

namespace {

constexpr int k_most_depth = 6;
constexpr std::size_t k_most_members = 100'000;
constexpr std::uint64_t k_side_file_part_bytes = 32U << 10;

// What is wrong with the content, as opposed to the way to it.
bool is_about_content(const Error& error) {
  return error.code == ErrorCode::damaged || error.code == ErrorCode::torn ||
         error.code == ErrorCode::unsupported || error.code == ErrorCode::limit ||
         error.code == ErrorCode::not_a_store;
}

// One row for each line of text, or for each few bytes of anything else.
void add_plain_rows(model::ExplainRows& rows, std::uint64_t offset, std::string_view rest) {
  const bool is_binary = rest.contains('\0');
  while (!rest.empty()) {
    const std::size_t size =
        is_binary ? model::k_explain_raw_bytes : std::min(rest.find('\n'), rest.size() - 1) + 1;
    const std::string_view piece = rest.substr(0, size);
    const base::ByteSpan bytes = base::as_bytes(piece);
    const std::string_view line = piece.substr(0, piece.find('\n'));
    const bool is_text = !is_binary && base::is_utf8(line);
    rows.bytes(offset, bytes, piece.size(), 1, is_text ? "line" : "bytes",
               is_text ? std::string(line) : base::to_hex(bytes), "", ExplainRow::Check::none,
               ExplainRow::Class::payload);
    offset += piece.size();
    rest.remove_prefix(piece.size());
  }
}

}  // namespace

Result<Verdict> StoreExplainer::run(const ExplainRequest& where) {
  VARVE_ASSIGN(const io::FileIdentity identity, target_.files->identity_of(target_.path));
  if (identity.type == io::FileType::directory) {
    VARVE_TRY(explain_directory(where));
    return verdict_;
  }
  if (!where.file.empty() && where.file != io::split_path(target_.path).name) {
    return fail(ErrorCode::invalid_argument, "file",
                "the store is a single file and has no member " + where.file +
                    "; write a position as @OFFSET",
                target_.path);
  }
  VARVE_TRY(explain_member("", where.offset));
  return verdict_;
}

void StoreExplainer::add(Finding finding) {
  if (!member_.empty()) {
    finding.file = member_;
  }
  if (finding.severity == Severity::error) {
    verdict_ = worse(verdict_, finding.verdict);
    if (complained_.size() < k_most_members) {
      complained_.insert(finding.file);
    }
  }
  findings_.add(std::move(finding));
}

void StoreExplainer::tell(const Error& error) {
  Finding finding = to_finding(error);
  const std::string prefix =
      path_in_store(target_.path, "x")
          .substr(0, target_.path.size() + (target_.path.ends_with('/') ? 0 : 1));
  finding.file = error.path.starts_with(prefix) ? error.path.substr(prefix.size()) : "";
  add(std::move(finding));
}

Result<void> StoreExplainer::explain_directory(const ExplainRequest& where) {
  const auto view = target_.format->open(*target_.files, target_.path, target_.options);
  if (!view) {
    if (!is_about_content(view.error())) {
      return std::unexpected(view.error());
    }
    tell(view.error());
    return explain_members(where);
  }
  const auto summary = (*view)->explain(where, rows_, *this);
  if (summary) {
    const std::set<std::string> complained = complained_;
    for (const std::string& file : complained) {
      if (model::selects_file(where.file, file) && !where.offset && !rows_.seen().contains(file) &&
          !file.empty() && is_member(file)) {
        VARVE_TRY(explain_member(file, where.offset));
      }
    }
    verdict_ = summary->verdict;  // not always the worst finding's: a format's order may decide
    return {};
  }
  if (is_about_content(summary.error())) {
    tell(summary.error());
    return explain_members(where);
  }
  if (summary.error().code == ErrorCode::invalid_argument && !where.file.empty() &&
      is_member(where.file)) {
    return explain_member(where.file, where.offset);
  }
  Error error = summary.error();
  if (error.code == ErrorCode::invalid_argument && !where.file.empty() && !where.offset) {
    error.message += "; write a position as FILE@OFFSET";
  }
  return std::unexpected(std::move(error));
}

Result<void> StoreExplainer::explain_member(const std::string& file,
                                            std::optional<std::uint64_t> offset) {
  if (!file.empty() && target_.format->detect_member(
                           *target_.files, path_in_store(target_.path, file)) == Confidence::none) {
    return explain_side_file(file, offset);
  }
  member_ = file;
  rows_.use_member(file);
  ExplainRequest request;
  request.offset = offset;
  const auto summary = target_.format->explain_member(
      *target_.files, path_in_store(target_.path, file), request, target_.options, rows_, *this);
  Result<void> done;
  if (summary) {
    verdict_ = worse(verdict_, summary->verdict);
  } else if (is_about_content(summary.error())) {
    tell(summary.error());
    done = explain_raw(file, summary.error());
  } else {
    done = std::unexpected(summary.error());
  }
  member_.clear();
  rows_.use_member("");
  return done;
}

Result<void> StoreExplainer::explain_side_file(const std::string& file,
                                               std::optional<std::uint64_t> offset) {
  const std::string path = path_in_store(target_.path, file);
  VARVE_ASSIGN(const auto opened, target_.files->open_file(path, io::OpenMode::read));
  VARVE_ASSIGN(const io::FileIdentity identity, opened->identity());
  const std::uint64_t size = identity.size_bytes;
  if (size != 0) {
    VARVE_TRY(model::check_offset({file, offset}, size, path));
  }
  model::ExplainRows rows(file, offset, rows_, size);
  if (target_.side_files == SideFiles::hidden) {
    rows.bytes(0, {}, size, 0, "side file", "",
               "not a part of the format; `varve explain` prints its content",
               ExplainRow::Check::none, ExplainRow::Class::payload);
    return {};
  }
  for (std::uint64_t begin = 0; begin < size; begin += k_side_file_part_bytes) {
    if (!rows.wants(begin, begin + k_side_file_part_bytes)) {
      continue;
    }
    std::string part(static_cast<std::size_t>(std::min(size - begin, k_side_file_part_bytes)), 0);
    VARVE_ASSIGN(const std::size_t got,
                 opened->read_at(std::as_writable_bytes(std::span(part)), begin));
    part.resize(got);
    rows.container(begin, got, 0, "side file", "",
                   "not a part of the format, and not checked here");
    add_plain_rows(rows, begin, part);
  }
  return {};
}

// Not even the first unit could be made out.
Result<void> StoreExplainer::explain_raw(const std::string& file, const Error& error) {
  if (rows_.seen().contains(file)) {
    return {};
  }
  VARVE_ASSIGN(const auto opened,
               target_.files->open_file(path_in_store(target_.path, file), io::OpenMode::read));
  VARVE_ASSIGN(const io::FileIdentity identity, opened->identity());
  std::byte raw[model::k_explain_raw_bytes];
  VARVE_ASSIGN(const std::size_t got, opened->read_at(raw, 0));
  model::ExplainRows(file, std::nullopt, rows_)
      .bytes(0, base::ByteSpan(raw).first(got), identity.size_bytes, 0, "unreadable", error.reason,
             error.message, ExplainRow::Check::fails, ExplainRow::Class::gap);
  return {};
}

Result<void> StoreExplainer::explain_members(const ExplainRequest& where) {
  std::set<std::string> members;
  VARVE_TRY(find_members("", 0, members));
  if (!where.file.empty() && is_member(where.file)) {
    members.insert(where.file);  // it may be a side file
  }
  for (const std::string& file : members) {
    if (model::selects_file(where.file, file) && !rows_.seen().contains(file)) {
      VARVE_TRY(explain_member(file, where.offset));
    }
  }
  return {};
}

Result<void> StoreExplainer::find_members(const std::string& below, int depth,
                                          std::set<std::string>& found) {
  io::FileSystem& files = *target_.files;
  const auto directory = files.open_directory(path_in_store(target_.path, below));
  const auto entries = directory ? (*directory)->list() : Result<std::vector<io::DirectoryEntry>>();
  if (!directory || !entries) {
    return {};  // what may not be looked into is not shown
  }
  for (const io::DirectoryEntry& entry : *entries) {
    const std::string file = below.empty() ? entry.name : below + '/' + entry.name;
    if (entry.identity.type == io::FileType::directory && depth < k_most_depth) {
      VARVE_TRY(find_members(file, depth + 1, found));
    } else if (entry.identity.type == io::FileType::regular && found.size() < k_most_members &&
               target_.format->detect_member(files, path_in_store(target_.path, file)) !=
                   Confidence::none) {
      found.insert(file);
    }
  }
  return {};
}

// Goes down name by name, since a name may come from the network or from the store's own bytes:
// directories take neither ".." nor links.
bool StoreExplainer::is_member(std::string_view file) const {
  auto directory = target_.files->open_directory(target_.path);
  while (directory) {
    const std::size_t slash = file.find('/');
    const std::string_view name = file.substr(0, slash);
    if (slash == std::string_view::npos) {
      const auto identity = (*directory)->identity_of(name);
      return identity && identity->type == io::FileType::regular;
    }
    file.remove_prefix(slash + 1);
    directory = (*directory)->open_directory(name);
  }
  return false;
}

}  // namespace varve::output
