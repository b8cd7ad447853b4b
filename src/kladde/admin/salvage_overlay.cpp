// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_overlay.hpp"

#include <algorithm>
#include <iterator>

namespace varve::kladde {

BackupOverlay::BackupOverlay(const DocumentBytes& own, const DocumentBytes& saved,
                             const ValueDamage& saved_value)
    : own_(own), saved_(saved) {
  for (const TablePage& table : own.world.tree.pages) {
    epochs_[table.page] = table.epoch;
  }
  for (const auto& [id, container] : saved_value.parts) {
    places_.emplace(id, container.path);
    if (container.kind != ValueParts::Kind::entries) {
      continue;
    }
    for (const ValuePart& entry : container.parts) {
      for (const Id pointer : entry.pointers) {
        places_.emplace(pointer, entry.key);
      }
    }
  }
}

PageSet BackupOverlay::offsets_stated_after(Id id, std::uint64_t epoch) const {
  // The journal may have moved the bytes, so they are recognised by their addresses.
  std::map<std::uint64_t, std::uint64_t> ends;  // by their starts
  std::set<std::uint32_t> zeros;                // the offsets at which they start
  const Allocation flushed = own_.world.allocations.at(id);
  flushed.fragments.for_each([&](const Fragment& fragment) {
    const auto table = epochs_.find(fragment.table);
    if (table == epochs_.end() || table->second <= epoch) {
      return;
    }
    if (fragment.has_bytes()) {
      ends[fragment.address] = fragment.address + fragment.size;
    } else {
      zeros.insert(fragment.start);
    }
  });
  const auto is_stated = [&](const ByteRun& run) {
    if (run.zero) {
      return zeros.contains(run.start);
    }
    const auto next = ends.upper_bound(run.address);
    return run.journaled || (next != ends.begin() && run.address < std::prev(next)->second);
  };
  PageSet out;
  own_.state.for_runs(id, 0, own_.state.size(id), [&](const ByteRun& run) {
    if (is_stated(run)) {
      out.insert_run(run.start, std::uint64_t{run.start} + run.size);
    }
  });
  return out;
}

PageSet BackupOverlay::current_offsets(Id id) const {
  const std::uint64_t then = saved_.world.header.epoch;
  const std::uint64_t now = own_.world.header.epoch;
  return offsets_stated_after(id, now > then ? now - 1 : then);
}

bool BackupOverlay::is_current(Id id) const {
  return own_.state.exists(id) && current_offsets(id).count() == own_.state.size(id);
}

Result<HoledBytes> BackupOverlay::read(Id id) const {
  VARVE_ASSIGN(HoledBytes then, read_with_holes(saved_.pages, saved_.world, saved_.state, id));
  VARVE_ASSIGN(HoledBytes now, read_with_holes(own_.pages, own_.world, own_.state, id));
  const PageSet newer = offsets_stated_after(id, saved_.world.header.epoch);
  bool differs = !saved_.state.exists(id);
  for (std::size_t at = 0; at < now.bytes.size(); ++at) {
    const bool is_saved = at < then.bytes.size();
    if (newer.contains(at) && !now.lost.contains(at)) {
      differs = differs || !is_saved || now.bytes[at] != then.bytes[at];
    } else if (is_saved) {
      now.bytes[at] = then.bytes[at];
      now.lost.erase(at);
    } else {
      now.lost.insert(at);
    }
  }
  // Another size alone shows no change, since the lost statements may have decided it.
  if (!differs) {
    return then;
  }
  return now;
}

}  // namespace varve::kladde
