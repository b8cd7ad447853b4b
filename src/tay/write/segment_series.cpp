// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/segment_series.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_series_flush_bytes = std::size_t{1} << 20;

}  // namespace

Result<void> SegmentSeries::open() {
  if (file_) {
    return {};
  }
  VARVE_ASSIGN(file_, directory_.open_file(segment_name(header_.segment_id),
                                           io::OpenMode::create_exclusive));
  VARVE_TRY(access_.apply(*file_, io::MadeFor::writing));
  digest_ = std::make_unique<base::Sha256Stream>();
  written_ = 0;
  crc_ = 0;
  encode_header(header_, pending_);
  return {};
}

Result<void> SegmentSeries::flush() {
  VARVE_TRY(file_->write_at(pending_, written_));
  synced_ = false;
  digest_->update(pending_);
  crc_ = base::crc32c(pending_, crc_);
  written_ += pending_.size();
  pending_.clear();
  return {};
}

Result<void> SegmentSeries::add(std::uint8_t type, std::uint8_t schema, ByteSpan payload) {
  if (written_ + pending_.size() + k_record_frame_bytes + payload.size() + k_footer_bytes >
      rotation_bytes_) {
    VARVE_TRY(seal());
  }
  VARVE_TRY(open());
  if (const auto fault =
          encode_record(type, schema, header_.first_sequence + records_, payload, pending_)) {
    return fail(ErrorCode::limit, fault->word, "the payload does not fit into a record",
                file_->path());
  }
  ++records_;
  return pending_.size() >= k_series_flush_bytes ? flush() : Result<void>();
}

Result<void> SegmentSeries::seal() {
  if (records_ == 0) {
    return {};
  }
  const std::uint64_t last = header_.first_sequence + records_ - 1;
  encode_footer({header_.segment_id, header_.first_sequence, last, records_, header_.store_id,
                 base::crc32c(pending_, crc_)},
                pending_);
  VARVE_TRY(finish());
  sealed_.push_back(
      {header_.segment_id, written_, header_.first_sequence, last, digest_->digest()});
  ++header_.segment_id;
  header_.first_sequence = last + 1;
  records_ = 0;
  return {};
}

Result<void> SegmentSeries::sync() {
  VARVE_TRY(open());
  if (pending_.empty() && synced_) {
    return {};
  }
  VARVE_TRY(flush());
  synced_ = true;
  return file_->sync();
}

Result<void> SegmentSeries::finish() {
  VARVE_TRY(sync());
  file_.reset();
  return {};
}

}  // namespace varve::tay
