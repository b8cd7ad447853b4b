// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/max_table.hpp"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <span>
#include <utility>

#include "io/publish.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_run_page_entries = 170;  // 4 KiB
constexpr std::size_t k_first_table_slots = 16;
// Large, so that the old table adds little to the peak memory.
constexpr std::size_t k_table_growth = 16;

}  // namespace

MaxTable::MaxTable(io::Directory& directory, std::size_t max_slots)
    : directory_(directory), max_slots_(std::bit_ceil(max_slots)), slots_(k_first_table_slots) {}

MaxTable::Entry& MaxTable::slot_of(std::uint64_t key) {
  const std::size_t mask = slots_.size() - 1;
  std::size_t at = (key >> 1) & mask;
  while (slots_[at].key != key && slots_[at].key != 0) {
    at = (at + 1) & mask;
  }
  return slots_[at];
}

void MaxTable::rehash(std::size_t slots) {
  for (const Entry& entry : std::exchange(slots_, std::vector<Entry>(slots))) {
    if (entry.key != 0) {
      slot_of(entry.key) = entry;
    }
  }
}

Result<void> MaxTable::raise(std::uint64_t key, Value value) {
  if (5 * used_ >= 4 * slots_.size()) {
    if (slots_.size() < max_slots_) {
      rehash(std::min(k_table_growth * slots_.size(), max_slots_));
    } else {
      VARVE_TRY(spill());
    }
  }
  Entry& entry = slot_of(key | 1);
  used_ += entry.key == 0 ? 1 : 0;
  entry = {key | 1, std::max(entry.value, value)};
  return {};
}

Result<MaxTable::Value> MaxTable::get(std::uint64_t key) {
  key |= 1;
  Value value = slot_of(key).value;
  for (const Run& run : runs_) {
    const auto pages = std::ranges::upper_bound(run.first_keys, key) - run.first_keys.begin();
    if (pages == 0) {
      continue;
    }
    VARVE_TRY(run.read_page(static_cast<std::size_t>(pages - 1), page_));
    const auto found = std::ranges::lower_bound(page_, key, {}, &Entry::key);
    if (found != page_.end() && found->key == key) {
      value = std::max(value, found->value);
    }
  }
  return value;
}

Result<void> MaxTable::Run::read_page(std::size_t page, std::vector<Entry>& out) const {
  const std::uint64_t first = page * k_run_page_entries;
  out.resize(std::min<std::uint64_t>(k_run_page_entries, entries - first));
  const auto bytes = std::as_writable_bytes(std::span(out));
  VARVE_ASSIGN(const std::size_t count, file->read_at(bytes, first * sizeof(Entry)));
  if (count != bytes.size()) {
    return fail_errno(EIO, "read", file->path());
  }
  return {};
}

Result<void> MaxTable::Run::add_page(std::vector<Entry>& page) {
  if (!page.empty()) {
    VARVE_TRY(file->write_at(std::as_bytes(std::span(page)), entries * sizeof(Entry)));
    first_keys.push_back(page.front().key);
    entries += page.size();
    page.clear();
  }
  return {};
}

Result<MaxTable::Run> MaxTable::create_run() {
  const std::string name = io::staging_name(io::system_environment(), ".varve-scratch-");
  Run run;
  VARVE_ASSIGN(run.file, directory_.open_file(name, io::OpenMode::create_exclusive));
  VARVE_TRY(directory_.remove_file(name));
  page_.clear();
  return run;
}

Result<MaxTable::Run> MaxTable::write_sorted() {
  VARVE_ASSIGN(Run run, create_run());
  std::ranges::sort(slots_, {}, &Entry::key);
  for (const Entry& entry : std::span(slots_).last(used_)) {
    page_.push_back(entry);
    if (page_.size() == k_run_page_entries) {
      VARVE_TRY(run.add_page(page_));
    }
  }
  VARVE_TRY(run.add_page(page_));
  return run;
}

Result<MaxTable::Run> MaxTable::merge(const Run& one, const Run& other) {
  struct Input {
    const Run& run;
    std::uint64_t at = 0;
    std::vector<Entry> page = {};
    bool is_done() const { return at == run.entries; }
    const Entry& front() const { return page[at % k_run_page_entries]; }
  };
  Input a{one};
  Input b{other};
  VARVE_TRY(one.read_page(0, a.page));
  VARVE_TRY(other.read_page(0, b.page));
  VARVE_ASSIGN(Run out, create_run());
  while (!a.is_done() || !b.is_done()) {
    Input& next = b.is_done() || (!a.is_done() && a.front().key < b.front().key) ? a : b;
    if (!page_.empty() && page_.back().key == next.front().key) {
      page_.back().value = std::max(page_.back().value, next.front().value);
    } else {
      if (page_.size() == k_run_page_entries) {
        VARVE_TRY(out.add_page(page_));
      }
      page_.push_back(next.front());
    }
    if (++next.at % k_run_page_entries == 0) {
      VARVE_TRY(next.run.read_page(next.at / k_run_page_entries, next.page));
    }
  }
  VARVE_TRY(out.add_page(page_));
  return out;
}

Result<void> MaxTable::spill() {
  Result<Run> written = write_sorted();
  if (!written) {
    rehash(slots_.size());
    return std::unexpected(std::move(written).error());
  }
  runs_.push_back(*std::move(written));
  std::ranges::fill(slots_, Entry());
  used_ = 0;
  while (runs_.size() > 1 && runs_[runs_.size() - 2].entries < 2 * runs_.back().entries) {
    VARVE_ASSIGN(Run both, merge(runs_[runs_.size() - 2], runs_.back()));
    runs_.pop_back();
    runs_.back() = std::move(both);
  }
  return {};
}

}  // namespace varve::jss
