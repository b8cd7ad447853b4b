// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/segment_files.hpp"

#include <array>
#include <utility>

#include "io/group_commit.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"
#include "tay/read/discovery.hpp"

namespace varve::tay {

namespace {

std::array<std::byte, k_id_bytes> make_nonce(io::Environment& environment) {
  std::array<std::byte, k_id_bytes> nonce{};
  environment.random(nonce);
  return nonce;
}

Result<void> publish(io::Directory& directory, std::string stage, std::string_view name,
                     ByteSpan bytes, std::string_view before) {
  VARVE_ASSIGN(auto staged, io::StagedFile::create(directory, std::move(stage)));
  staged.keep();  // the format forbids to remove a stage, whoever left it
  VARVE_TRY(io::take_after(staged.file(), directory, before, io::MadeFor::writing));
  VARVE_TRY(io::commit_bytes(staged.file(), bytes, 0, {.read_back = true, .sync = false}));
  VARVE_ASSIGN(const io::FileIdentity now, staged.file().identity());
  if (now.size_bytes != bytes.size()) {
    return fail(ErrorCode::io, "stage_size", "the new file's size differs from what was written",
                staged.file().path());
  }
  return staged.publish(name, io::Replace::no_under_lock);
}

}  // namespace

Result<void> make_segment(io::Directory& segments, const SegmentHeader& header,
                          io::Environment& environment) {
  Bytes bytes;
  encode_header(header, bytes);
  return publish(segments, segment_stage_name(header.segment_id, make_nonce(environment)),
                 segment_name(header.segment_id), bytes, segment_name(header.segment_id - 1));
}

Result<void> make_store_marker(io::Directory& root, const Id& store_id,
                               io::Environment& environment) {
  Bytes bytes;
  encode_store(store_id, bytes);
  return publish(root, store_stage_name(make_nonce(environment)), k_store_name, bytes, k_lock_name);
}

Result<void> sync_file(const io::Directory& directory, std::string_view name) {
  VARVE_ASSIGN(const auto file, directory.open_file(name, io::OpenMode::read));
  return file->sync();
}

}  // namespace varve::tay
