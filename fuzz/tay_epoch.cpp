// SPDX-License-Identifier: MIT OR Apache-2.0
// The decoders of Store v2's second payload schema and of its index. The first byte selects the
// record type, or the height of the page.
#include <algorithm>

#include "fuzz/require.hpp"
#include "tay/codec/index_pages.hpp"
#include "tay/state/epoch_state.hpp"

namespace {

using namespace varve;
using fuzz::require;

void check_schema2(tay::Schema2Type type, base::ByteSpan bytes) {
  tay::Schema2Record record;
  if (tay::decode_schema2(type, bytes, {}, record)) {
    return;
  }
  tay::JobTable jobs;
  tay::EpochState state;
  const bool applied = state.apply(record, 1, {}, bytes, jobs);
  require(state.schedules().size() == (applied ? 1U : 0U));
  base::Bytes again;
  if (type == tay::Schema2Type::result) {
    tay::encode_job_result(record.job_id, record.expected_revision, record.at, record.result,
                           again);
    require(std::ranges::equal(again, bytes));
  }
  for (const auto& [id, schedule] : state.schedules()) {
    tay::encode_schedule_membership(id, schedule, again);
    tay::Schema2Record restored;
    const tay::EventBudget unlimited{tay::k_no_limit, tay::k_no_limit, tay::k_no_limit};
    require(
        !tay::decode_schema2(tay::Schema2Type::schedule_membership, again, unlimited, restored));
    require(restored.schedule.definition == schedule.definition);
  }
}

void check_index(std::uint64_t height, base::ByteSpan bytes) {
  tay::IndexDescriptor index;
  if (tay::decode_index_descriptor(bytes, index) == tay::IndexCheck::valid) {
    for (const auto& root : index.roots) {
      require(!root || (root->epoch && root->objects && root->count != 0));
    }
  }
  require(!tay::decode_index_header(bytes) || bytes.size() == tay::k_index_header_bytes);

  // The first decoding supplies the keys and the count for a reference that may fit.
  tay::PageReference reference;
  reference.height = height;
  reference.offset = tay::k_time_max;
  tay::IndexPage page;
  require(tay::decode_index_page(bytes, reference, page) != tay::IndexCheck::valid ||
          !page.children.empty());
  if (!page.entries.empty()) {
    reference.first.assign(page.entries.front().key.begin(), page.entries.front().key.end());
    reference.last.assign(page.entries.back().key.begin(), page.entries.back().key.end());
    reference.count = page.entries.size();
  } else if (!page.children.empty()) {
    reference.first = page.children.front().first;
    reference.last = page.children.back().last;
    for (const tay::PageReference& child : page.children) {
      reference.count += child.count;
    }
  }
  if (tay::decode_index_page(bytes, reference, page) == tay::IndexCheck::valid) {
    for (const tay::IndexPage::Entry& entry : page.entries) {
      const auto& to = entry.pointer;
      require(!to || to->offset + to->bytes <= to->segment_bytes);
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  const base::ByteSpan rest{reinterpret_cast<const std::byte*>(data) + 1, size - 1};
  check_schema2(static_cast<tay::Schema2Type>(7 + data[0] % 8), rest);
  check_index(data[0] % 2U, rest);
  return 0;
}
