// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/salvage_segment.hpp"

#include <algorithm>
#include <utility>

#include "jss/codec/press.hpp"

namespace varve::jss {

namespace {

void widen(Envelope& envelope, const Envelope& more) {
  envelope.min_seq = std::min(envelope.min_seq, more.min_seq);
  envelope.max_seq = std::max(envelope.max_seq, more.max_seq);
  envelope.min_witnessed_at = std::min(envelope.min_witnessed_at, more.min_witnessed_at);
  envelope.max_witnessed_at = std::max(envelope.max_witnessed_at, more.max_witnessed_at);
}

}  // namespace

Result<std::unique_ptr<SalvagedSegment>> SalvagedSegment::create(io::Directory& directory,
                                                                 const std::string& name) {
  VARVE_ASSIGN(auto file, directory.open_file(name, io::OpenMode::create_exclusive));
  return std::unique_ptr<SalvagedSegment>(new SalvagedSegment(std::move(file)));
}

Result<void> SalvagedSegment::add_empty(const IndexEntry& entry) {
  BlockBuilder no_rows;
  base::ZstdEncoder encoder(k_compression_level);
  base::Bytes scratch;
  PressedBlock pressed;
  press_block(no_rows, encoder, scratch, pressed);
  return staged_.add_block(pressed, entry);
}

Result<void> SalvagedSegment::leave_active() {
  VARVE_TRY(staged_.write());
  return file_->sync();
}

Result<void> SalvagedSegment::seal(std::span<const Envelope> taken) {
  Envelope envelope = envelope_of(staged_.summary());
  if (staged_.summary().event_count() == 0 && !taken.empty()) {
    envelope = taken.front();
  }
  for (const Envelope& bounds : taken) {
    widen(envelope, bounds);
  }
  VARVE_TRY(staged_.seal(envelope));
  return file_->sync();
}

}  // namespace varve::jss
