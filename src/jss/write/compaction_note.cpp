// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/compaction_note.hpp"

namespace varve::jss {

namespace {
constexpr NumberNote k_compaction_note{
    k_compaction_note_name, "varve.compaction/1", {"watermark", "segments_hash"}};
}  // namespace

Result<CompactionNote> read_compaction_note(const io::Directory& directory) {
  VARVE_ASSIGN(const auto values, k_compaction_note.read(directory));
  return values ? CompactionNote{(*values)[0], (*values)[1]} : CompactionNote();
}

Result<void> write_compaction_note(io::Directory& directory, const CompactionNote& note,
                                   std::string_view segment) {
  return k_compaction_note.write(directory, {note.watermark, note.segments_hash}, segment);
}

}  // namespace varve::jss
