// SPDX-License-Identifier: MIT OR Apache-2.0
// What the medium and the machine do to a simulated file system: a full disk, rot, unreadable
// sectors, kills and power cuts.
#include <algorithm>
#include <random>

#include "tests/sim/crash_tracker.hpp"
#include "tests/sim/simulated_core.hpp"

namespace varve::io {

using simulated::k_page_bytes;
using simulated::k_sector_bytes;

std::uint64_t SimulatedFileSystem::Core::used_bytes() const {
  std::set<InodeNumber> seen(medium.open_files.begin(), medium.open_files.end());
  std::vector<InodeNumber> unlisted{simulated::k_root};
  while (!unlisted.empty()) {
    const InodeNumber directory = unlisted.back();
    unlisted.pop_back();
    for (const auto& [name, inode] : node(directory).entries) {
      if (seen.insert(inode).second) {
        unlisted.push_back(inode);
      }
    }
  }
  std::uint64_t bytes = 0;
  for (const InodeNumber inode : seen) {
    const simulated::Node& one = node(inode);
    bytes += one.type == FileType::directory ? k_page_bytes : one.content.allocated_bytes();
  }
  return bytes;
}

std::uint64_t SimulatedFileSystem::Core::free_pages() const {
  if (!medium.capacity_bytes) {
    return UINT64_MAX;
  }
  return (*medium.capacity_bytes - std::min(*medium.capacity_bytes, used_bytes())) / k_page_bytes;
}

std::uint64_t SimulatedFileSystem::Core::room(InodeNumber inode, std::uint64_t offset,
                                              std::uint64_t length) const {
  if (!medium.capacity_bytes) {
    return length;
  }
  simulated::Content whole = node(inode).content;
  whole.set_size(UINT64_MAX);  // reserved pages may lie behind the end
  std::uint64_t left = free_pages();
  for (std::uint64_t at = offset; at < offset + length; at += k_page_bytes - at % k_page_bytes) {
    if (whole.next_data(at) != at && left-- == 0) {
      return at - offset;
    }
  }
  return length;
}

bool SimulatedFileSystem::Core::is_unreadable(InodeNumber inode, std::uint64_t offset,
                                              std::uint64_t length) const {
  const std::uint64_t end = std::min(offset + length, node(inode).content.size());
  const auto next = medium.unreadable.lower_bound({inode, offset / k_sector_bytes});
  return offset < end && next != medium.unreadable.end() && next->first == inode &&
         next->second * k_sector_bytes < end;
}

void SimulatedFileSystem::Core::heal(InodeNumber inode, std::uint64_t offset, std::uint64_t end) {
  std::erase_if(medium.unreadable, [&](const auto& bad) {
    return bad.first == inode && bad.second * k_sector_bytes >= offset &&
           (bad.second + 1) * k_sector_bytes <= end;
  });
}

void SimulatedFileSystem::limit_space(std::optional<std::uint64_t> free_bytes) {
  const auto held = core_->lock();
  core_->medium.counts_space = true;
  core_->medium.capacity_bytes =
      free_bytes ? std::optional(core_->used_bytes() + *free_bytes) : std::nullopt;
}

std::size_t SimulatedFileSystem::open_file_count() const {
  const auto held = core_->lock();
  return core_->medium.open_files.size();
}

Result<void> SimulatedFileSystem::rot(const std::string& path, std::uint64_t offset,
                                      std::span<const std::byte> bytes) {
  const auto held = core_->lock();
  const auto inode = core_->resolve(path);
  if (!inode) {
    return fail_errno(inode.error(), "rot", path);
  }
  simulated::Content& content = core_->content(*inode);
  const std::uint64_t inside = content.size() - std::min(offset, content.size());
  content.write(bytes.first(std::min<std::size_t>(bytes.size(), inside)), offset);
  core_->settle();
  return {};
}

Result<void> SimulatedFileSystem::make_unreadable(const std::string& path, std::uint64_t offset) {
  const auto held = core_->lock();
  const auto inode = core_->resolve(path);
  if (!inode) {
    return fail_errno(inode.error(), "rot", path);
  }
  core_->medium.unreadable.emplace(*inode, offset / k_sector_bytes);
  return {};
}

void SimulatedFileSystem::die_at(std::optional<std::uint64_t> call) {
  const auto held = core_->lock();
  core_->medium.calls_to_live = call;
  core_->medium.dead = false;
}

bool SimulatedFileSystem::died() const {
  const auto held = core_->lock();
  return core_->medium.dead;
}

void SimulatedFileSystem::cut_power(std::uint64_t seed) {
  const std::shared_ptr<Core> old = core_;
  const auto held = old->lock();
  old->medium.dead = true;
  CrashTracker tracker(old->recording());
  while (!tracker.at_end()) {
    tracker.step();
  }
  std::mt19937_64 random(seed);
  const std::uint64_t kept_of_four = random() % 5;
  CrashSelection selection{CrashKind::power_cut, tracker.point(), true, {}};
  for (const std::uint32_t effect : tracker.open()) {
    const std::uint64_t sectors = simulated::sector_count(old->recording().effects[effect]);
    if (sectors > 1 && random() % 4 == 0) {
      const auto tear = static_cast<TearKind>(1 + random() % 3);
      const auto sector = static_cast<std::uint32_t>(1 + random() % (sectors - 1));
      selection.chosen.push_back({effect, tear, sector});
    } else if (random() % 4 < kept_of_four) {
      selection.chosen.push_back({effect, TearKind::none, 0});
    }
  }
  tracker.hash(tracker.decide(selection).value(), false);
  core_ = std::make_shared<Core>(tracker.image(), old->options());
  core_->medium = {
      old->medium.counts_space, old->medium.capacity_bytes, old->medium.unreadable, {}, false, {}};
  // Allocation is no recorded effect, and is taken to survive.
  for (simulated::InodeNumber inode = 1; inode < old->recording().baseline.size(); ++inode) {
    const simulated::Content& before = old->node(inode).content;
    const std::uint64_t size = core_->node(inode).content.size();
    for (auto at = before.next_data(0); at && *at < size;
         at = before.next_data(before.next_hole(*at))) {
      core_->content(inode).allocate(*at, std::min(before.next_hole(*at), size) - *at);
    }
  }
  core_->settle();
}

}  // namespace varve::io
