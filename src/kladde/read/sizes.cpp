// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/sizes.hpp"

#include <algorithm>

namespace varve::kladde {

std::uint64_t Sizes::apply(const Record& record) {
  const auto [entry, fresh] = sizes_.try_emplace(record.id);
  std::uint64_t& size = *entry;
  if (fresh) {
    size = before_(record.id);
  }
  const std::uint64_t offset = record.offset;
  switch (record.kind) {
    case RecordKind::free:
      size = 0;
      break;
    case RecordKind::resize:
      size = record.length;
      break;
    case RecordKind::write:
    case RecordKind::copy:
    case RecordKind::move:
      size = std::max(size, offset + record.length);
      break;
    case RecordKind::splice:
      size = std::max(size, offset + record.old_length) - record.old_length + record.length;
      break;
  }
  return size;
}

}  // namespace varve::kladde
