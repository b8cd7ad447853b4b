// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/files/value_files.hpp"

#include <algorithm>

#include "base/ensure.hpp"
#include "base/text_coding.hpp"
#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_max_open_value_files = 3;
// A record has only fields of a fixed size around its value: at most 200 bytes on either side.
constexpr std::size_t k_max_envelope_bytes = 256;

}  // namespace

void ValueFiles::forget_before(std::uint32_t number) {
  paths_.erase(paths_.begin(), paths_.begin() + (number - first_));
  first_ = number;
  open_.clear();
}

Result<const io::File*> ValueFiles::open(std::uint32_t number) {
  for (const auto& [known, file] : open_) {
    if (known == number) {
      return file.get();
    }
  }
  VARVE_ENSURE(number - first_ < paths_.size());
  if (open_.size() == k_max_open_value_files) {
    open_.erase(open_.begin());
  }
  VARVE_ASSIGN(auto file, open_listed(*root_, paths_[number - first_]));
  return open_.emplace_back(number, std::move(file)).second.get();
}

Result<ByteSpan> ValueFiles::read(const Id& job, SegmentPlace place, std::uint32_t length) {
  VARVE_ASSIGN(const io::File* const file, open(place.segment));
  const std::size_t lead = std::min<std::size_t>(place.offset, k_max_envelope_bytes);
  buffer_.resize(lead + length + k_max_envelope_bytes);
  VARVE_ASSIGN(const std::size_t size, file->read_at(buffer_, place.offset - lead));
  const ByteSpan bytes = ByteSpan(buffer_).first(size);
  const std::string_view before = base::as_text(bytes).substr(0, lead);
  for (std::size_t at = before.find(k_record_magic); at != std::string_view::npos;
       at = before.find(k_record_magic, at + 1)) {
    const DecodedRecord record = decode_record(bytes.subspan(at));
    if (record.status == RecordStatus::record && at + record.header.frame_bytes() > lead + length &&
        base::as_text(record.payload).contains(base::as_text(job))) {
      return bytes.subspan(lead, length);
    }
  }
  auto out = fail(ErrorCode::damaged, "damaged_value",
                  "a record of job " + base::to_hex(job) +
                      " was damaged after the store was opened; run `varve repair`",
                  file->path());
  out.error().offset = place.offset;
  return out;
}

}  // namespace varve::tay
