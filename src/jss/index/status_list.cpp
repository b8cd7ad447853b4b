// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/index/status_list.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/cursor.hpp"

namespace varve::jss {

namespace {

// It saves nearly all that could be saved, and bounds the work that one byte of a list can cause.
constexpr std::size_t k_max_shared_did_bytes = 127;

}  // namespace

base::Bytes LastStatuses::encode() const {
  base::Bytes list(k_status_list_head_bytes);
  list[0] =
      static_cast<std::byte>(is_too_long() ? StatusListForm::too_long : StatusListForm::listed);
  if (is_too_long()) {
    return list;
  }
  std::vector<std::pair<std::string_view, std::uint64_t>> sorted;
  statuses_.for_each(
      [&](std::string_view did, std::uint64_t status) { sorted.emplace_back(did, status & 1); });
  std::ranges::sort(sorted);
  base::ByteWriter writer(list);
  std::string_view previous;
  for (const auto& [did, hides] : sorted) {
    const auto shared = static_cast<std::size_t>(
        std::ranges::mismatch(did, previous.substr(0, k_max_shared_did_bytes)).in1 - did.begin());
    writer.u8(static_cast<std::uint8_t>(shared));
    writer.varint((did.size() - shared) << 1 | hides);
    writer.bytes(base::as_bytes(did.substr(shared)));
    previous = did;
  }
  base::store_le(&list[1], static_cast<std::uint32_t>(list.size() - k_status_list_head_bytes));
  return list;
}

bool decode_statuses(base::ByteSpan entries, const StatusVisitor& visit) {
  std::string did;
  for (base::ByteCursor cursor(entries); !cursor.at_end();) {
    const auto shared = cursor.u8();
    const auto size_and_status = cursor.varint();
    if (!shared || *shared > std::min(did.size(), k_max_shared_did_bytes) || !size_and_status) {
      return false;
    }
    const auto rest = cursor.bytes(*size_and_status >> 1);
    if (!rest) {
      return false;
    }
    did.resize(*shared);
    did += base::as_text(*rest);
    visit(did, (*size_and_status & 1) != 0);
  }
  return true;
}

}  // namespace varve::jss
