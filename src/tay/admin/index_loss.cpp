// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/index_loss.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "tay/read/checkpoint.hpp"

namespace varve::tay {

namespace {

void note_lost_name(std::string_view key, const Examination& found, LostNames& out) {
  if (!key.starts_with(k_gate_key_prefix)) {
    if (!found.epoch.schedules().contains(key)) {
      out.schedules.emplace(key);
    }
  } else if (key.remove_prefix(k_gate_key_prefix.size()); !found.jobs.gates().contains(key)) {
    out.gates.emplace(key);
  }
}

}  // namespace

Result<std::optional<IndexLoss>> find_index_loss(const Snapshot& snapshot,
                                                 const Examination& found) {
  const V2State& state = *snapshot.v2;
  if (state.manifest ? !state.is_checkpoint() : state.index_files.empty()) {
    return std::nullopt;
  }
  IndexLoss out;
  const bool is_replaced =
      std::ranges::count(snapshot.problems, "manifest_digest", &Refusal::word) != 0;
  if (!state.index || is_replaced) {
    return out;
  }
  // The examination has reported the faults.
  VARVE_ASSIGN(const WalkedIndex walked, walk_index(snapshot, *state.index, [](const Refusal&) {}));
  std::array<std::uint64_t, k_index_tree_names.size()> reached{};
  std::vector<Id> ids;
  for (const auto& [segment, records] : walked.records) {
    for (const IndexedRecord& record : records) {
      ++reached[std::to_underlying(record.tree)];
      if (record.tree == IndexTree::schedules) {
        note_lost_name(base::as_text(record.key), found, out.names);
      }
      if (record.tree == IndexTree::schedules || record.tree > IndexTree::expiry ||
          record.key.size() < k_id_bytes) {
        continue;
      }
      const Id id = load_id(ByteSpan(record.key).last(k_id_bytes).data());
      const auto job = found.jobs.index_of(id);
      if (record.tree != IndexTree::results) {
        ids.push_back(id);
        if (!job) {
          out.jobs[id] = out.jobs[id] || record.tree == IndexTree::expiry;
        }
      } else if (!job || found.epoch.result(*job).length == 0) {
        out.results.insert(id);
      }
    }
  }
  const auto size_of = [&](IndexTree tree) {
    const auto& root = state.index->roots[std::to_underlying(tree)];
    return root ? root->count : 0;
  };
  const auto is_read = [&](IndexTree tree) {
    return reached[std::to_underlying(tree)] == size_of(tree);
  };
  // `work` and `expiry` together repeat `root`.
  std::ranges::sort(ids);
  out.names_all_jobs = ids.size() - std::ranges::unique(ids).size() == size_of(IndexTree::root);
  out.names_all =
      out.names_all_jobs && is_read(IndexTree::schedules) && is_read(IndexTree::results);
  return out;
}

}  // namespace varve::tay
