// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/files/hold_file.hpp"

#include "base/cursor.hpp"
#include "base/ensure.hpp"
#include "io/small_file.hpp"
#include "model/repair_advice.hpp"
#include "tay/codec/record.hpp"
#include "tay/queue/files/policy_file.hpp"
#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_hold_bytes = k_id_bytes + sizeof(std::uint64_t);
constexpr std::size_t k_max_holds_per_record = 2048;

}  // namespace

Result<Holds> read_holds(const io::Directory& root) {
  VARVE_ASSIGN(const auto file, open_copied_file(root, k_holds_name));
  if (!file) {
    return Holds();
  }
  Holds out;
  Bytes bytes(k_record_frame_bytes + k_max_holds_per_record * k_hold_bytes);
  for (std::uint64_t offset = 0, before = 0; before != 1;) {
    VARVE_ASSIGN(const std::size_t got, file->read_at(bytes, offset));
    const DecodedRecord record = decode_record(ByteSpan(bytes).first(got));
    if (record.status != RecordStatus::record || record.payload.size() % k_hold_bytes != 0 ||
        (before != 0 && record.header.sequence != before - 1)) {
      return fail(ErrorCode::damaged, "damaged_holds",
                  "the list of held jobs cannot be read, so no job can run; `" +
                      model::repair_command(io::split_path(file->path()).parent) +
                      "` holds all jobs that have not ended instead",
                  file->path());
    }
    for (ByteSpan rest = record.payload; !rest.empty(); rest = rest.subspan(k_hold_bytes)) {
      out.emplace(load_id(rest.data()), base::u64be(rest.data() + k_id_bytes));
    }
    before = record.header.sequence;
    offset += record.header.frame_bytes();
  }
  return out;
}

Result<void> write_holds(io::Directory& root, const Holds& holds) {
  if (holds.empty()) {
    VARVE_TRY(io::remove_if_present(root, std::string(k_holds_name).append(k_copy_suffix)));
    VARVE_TRY(io::remove_if_present(root, k_holds_name));
    return root.sync();
  }
  Bytes records;
  Bytes payload;
  std::size_t left = holds.size();
  for (const auto& [id, inserted_at] : holds) {
    base::ByteWriter entry(payload);
    entry.bytes(id);
    entry.u64be(inserted_at);
    if (--left % k_max_holds_per_record == 0) {
      const auto refused = encode_record(1, 1, left / k_max_holds_per_record + 1, payload, records);
      VARVE_ENSURE(!refused);
      payload.clear();
    }
  }
  return replace_copied_file(root, k_holds_name, k_holds_stage_name, records);
}

}  // namespace varve::tay
