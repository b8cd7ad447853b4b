// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/cut_tail.hpp"

#include <array>
#include <cerrno>

#include "base/endian.hpp"
#include "base/text_coding.hpp"
#include "engine/files/aside.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/segment_directory.hpp"

namespace varve::jss {

namespace {

std::string name_of(std::uint64_t begin, std::uint64_t hash) {
  std::string name = std::to_string(begin) + "-";
  std::array<std::byte, sizeof hash> digest;
  base::store_le(digest.data(), hash);
  base::append_hex(name, digest);
  return name;
}

bool is_forbidden(const Error& error) {
  return error.system_errno == EACCES || error.system_errno == EPERM || error.system_errno == EROFS;
}

}  // namespace

std::string saved_tails(const std::string& segment) { return segment + ".lost+found"; }

bool cuts_content(const RecoveryDecision& decision) { return decision.tail != TailState::zero; }

Result<void> save_aside(io::Directory& directory, const SegmentFile& segment, std::uint64_t begin,
                        std::uint64_t end) {
  const model::EndangeredBytes bytes{
      [&segment](std::span<std::byte> out, std::uint64_t at) { return segment.read(out, at); },
      begin, end};
  VARVE_ASSIGN(const std::uint64_t hash, bytes.hash());
  const std::string label = io::split_path(segment.path()).name;
  VARVE_ASSIGN(const auto saved, model::open_aside(directory, saved_tails(label)));
  const std::string name = name_of(begin, hash);
  const std::string staging = name + std::string(k_temporary_suffix);
  VARVE_TRY(remove_leftover(*saved, staging, false));
  VARVE_ASSIGN(auto staged, io::StagedFile::create(*saved, staging));
  VARVE_TRY(io::take_after(staged.file(), directory, label, io::MadeFor::reading));
  VARVE_TRY(bytes.copy(staged.file()));
  return staged.publish(name, io::Replace::yes);
}

Result<std::string> try_save_aside(io::Directory& directory, const SegmentFile& segment,
                                   std::uint64_t begin, std::uint64_t end) {
  auto saved = save_aside(directory, segment, begin, end);
  if (!saved && is_forbidden(saved.error())) {
    return saved.error().message;
  }
  VARVE_TRY(saved);
  return std::string();
}

}  // namespace varve::jss
