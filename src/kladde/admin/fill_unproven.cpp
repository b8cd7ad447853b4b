// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/fill_unproven.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <map>
#include <set>

#include "base/endian.hpp"
#include "engine/salvage_context.hpp"
#include "kladde/admin/salvage_value.hpp"
#include "kladde/codec/record_count.hpp"

namespace varve::kladde {

namespace {

// Nullopt if it has any fault.
Result<std::optional<World>> load_intact_world(const io::File& file, const LoadRequest& load) {
  FindingList findings;
  VARVE_ASSIGN(auto world, load_world(file, load, Policy::report(findings)));
  if (findings.errors() != 0) {
    world.reset();
  }
  return world;
}

// A purge, a conversion and a salvage write all pages again, and begin a new count.
bool continues_count(const World& own, const World& saved) {
  const auto count_of = [](const World& world) {
    return decode_record_count(world.slots.slot[world.slot], world.slots.bytes[world.slot]);
  };
  return count_of(own).since_epoch == count_of(saved).since_epoch &&
         count_of(own).records >= count_of(saved).records && own.header.epoch >= saved.header.epoch;
}

// The newest copy that has a page intact is the only one that can have it right.
Result<bool> is_intact_in_newer_copy(const model::FillWork& work, PageNumber page) {
  for (const std::string& copy : model::context_of(work.request).copies) {
    if (copy == work.copy) {
      break;
    }
    VARVE_ASSIGN(model::FileBytes bytes, model::FileBytes::open(work.copy_files, copy));
    model::FileWindow newer(std::move(bytes), k_page_bytes);
    VARVE_ASSIGN(const base::ByteSpan stored,
                 newer.at(std::uint64_t{page} * k_page_bytes, k_page_bytes));
    if (stored.size() == k_page_bytes && decode_page(stored)) {
      return true;
    }
  }
  return false;
}

// The document, with the copy's pages in place, and the copy.
class PageJudge {
 public:
  PageJudge(model::FileWindow& store, model::FileWindow& copy, const World& own, const World& saved)
      : store_(store), copy_(copy), own_(own), saved_(saved) {}

  // Rules 2, 4 and 5 for a damaged page that the document uses.
  Result<bool> may_be_unchanged(PageNumber page) {
    VARVE_ASSIGN(const base::ByteSpan damaged,
                 store_.at(std::uint64_t{page} * k_page_bytes, k_page_bytes));
    const std::uint64_t epoch = base::u64le(&damaged[k_epoch_offset]);
    if (!saved_.uses(page) || (saved_.header.epoch < epoch && epoch <= own_.header.epoch)) {
      return false;
    }
    return own_.tree.page_set.contains(page) ? still_decides(page) : has_same_owners(page);
  }

 private:
  // How far the bytes of an allocation have moved within it since the copy, by their page. Nullopt
  // stands for bytes that were not part of it in the copy.
  using Shifts = std::map<PageNumber, std::set<std::optional<std::int64_t>>>;

  Shifts shifts_of(Id id, const Allocation& allocation) const {
    std::map<std::uint64_t, Fragment> saved;  // by address
    if (const auto then = saved_.allocations.find(id); then != saved_.allocations.end()) {
      then->second.fragments.for_each([&saved](const Fragment& fragment) {
        if (fragment.kind == FragmentKind::ref) {
          saved.emplace(fragment.address, fragment);
        }
      });
    }
    Shifts out;
    allocation.fragments.for_each([&](const Fragment& fragment) {
      // A flush may join neighbours that the copy has as several fragments.
      for (std::uint64_t done = 0; fragment.kind == FragmentKind::ref && done < fragment.size;) {
        const std::uint64_t address = fragment.address + done;
        auto& shifts = out[static_cast<PageNumber>(address / k_page_bytes)];
        const auto next = saved.upper_bound(address);
        const Fragment* const then = next != saved.begin() ? &std::prev(next)->second : nullptr;
        if (then == nullptr || address >= then->address + then->size) {
          shifts.insert(std::nullopt);
          return;
        }
        shifts.insert(static_cast<std::int64_t>(fragment.start + done) -
                      static_cast<std::int64_t>(then->start + address - then->address));
        done += then->address + then->size - address;
      }
    });
    return out;
  }

  Result<bool> is_in_both(PageNumber page) {
    VARVE_ASSIGN(const base::ByteSpan own,
                 store_.at(std::uint64_t{page} * k_page_bytes, k_page_bytes));
    VARVE_ASSIGN(const base::ByteSpan saved,
                 copy_.at(std::uint64_t{page} * k_page_bytes, k_page_bytes));
    return std::ranges::equal(own, saved);
  }

  // Whether one of the shifts on `page` is small, or is also that of a page that both files have.
  Result<bool> is_shift_confirmed(const Shifts& shifts, PageNumber page) {
    const auto& own = shifts.at(page);
    // Insertions and removals in a vector give such a shift, and another part of it a larger one.
    constexpr std::int64_t k_max_small_shift_bytes = k_page_bytes / 2;
    const auto is_small = [](std::optional<std::int64_t> shift) {
      return shift && std::abs(*shift) < k_max_small_shift_bytes;
    };
    if (std::ranges::any_of(own, is_small)) {
      return true;
    }
    for (const auto& [other, theirs] : shifts) {
      if (std::ranges::find_first_of(theirs, own) != theirs.end()) {
        VARVE_ASSIGN(const bool is_shared, is_in_both(other));
        if (is_shared) {
          return true;
        }
      }
    }
    return false;
  }

  Result<bool> has_same_owners(PageNumber page) {
    bool is_confirmed = false;
    for (const auto& [id, allocation] : own_.allocations) {
      bool is_on_page = false;
      allocation.fragments.for_each([&](const Fragment& fragment) {
        is_on_page = is_on_page || (fragment.kind == FragmentKind::ref &&
                                    fragment.address / k_page_bytes == page);
      });
      if (!is_on_page) {
        continue;
      }
      const Shifts shifts = shifts_of(id, allocation);
      if (shifts.at(page).contains(std::nullopt)) {
        return false;
      }
      if (!is_confirmed) {
        VARVE_ASSIGN(is_confirmed, is_shift_confirmed(shifts, page));
      }
    }
    return is_confirmed;
  }

  bool still_decides(PageNumber page) const {
    bool decides = false;
    own_.allocations.for_each([&](Id, const Allocation& allocation) {
      decides = decides || allocation.anchor_table == page || allocation.witness_table == page;
      allocation.fragments.for_each(
          [&](const Fragment& fragment) { decides = decides || fragment.table == page; });
    });
    return decides;
  }

  model::FileWindow& store_;
  model::FileWindow& copy_;
  const World& own_;
  const World& saved_;
};

}  // namespace

Result<void> offer_unproven_pages(model::FillWork& work, const LoadRequest& load,
                                  std::span<const PageNumber> damaged) {
  VARVE_ASSIGN(model::FileWindow store, work.in_store(""));
  VARVE_ASSIGN(model::FileWindow copy, work.in_copy(""));
  model::Overlay patched(work.files);
  std::map<PageNumber, model::Patch> patches;
  for (const PageNumber page : damaged) {
    VARVE_ASSIGN(const bool is_superseded, is_intact_in_newer_copy(work, page));
    if (!is_superseded) {
      patches[page] = {std::uint64_t{page} * k_page_bytes, k_page_bytes, copy.file.read};
      VARVE_TRY(patched.add(work.store, patches[page]));
    }
  }
  if (patches.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto file, patched.open_file(work.store, io::OpenMode::read));
  VARVE_ASSIGN(const auto own, load_intact_world(*file, load));
  if (!own) {
    return {};
  }
  LoadRequest tables_only = load;
  tables_only.check_data = false;  // the copy may have other damage
  VARVE_ASSIGN(const auto saved_file, work.copy_files.open_file(work.copy, io::OpenMode::read));
  VARVE_ASSIGN(const auto saved, load_intact_world(*saved_file, tables_only));
  if (!saved || !continues_count(*own, *saved)) {
    return {};
  }
  std::erase_if(patches, [&own](const auto& one) { return !own->uses(one.first); });
  PageJudge judge(store, copy, *own, *saved);
  for (const auto& [page, patch] : patches) {
    VARVE_ASSIGN(const bool may_be_right, judge.may_be_unchanged(page));
    if (!may_be_right) {
      return {};
    }
  }
  // The other pages may be the document's journal by now, which the value needs.
  patched.keep_patches(0);
  for (const auto& [page, patch] : patches) {
    VARVE_TRY(patched.add(work.store, patch));
  }
  VARVE_ASSIGN(const auto repaired, patched.open_file(work.store, io::OpenMode::read));
  VARVE_ASSIGN(const ValueDamage value, examine_world_value(*repaired, *own, load, Digests::no));
  if (!value.examined || !value.values.empty()) {
    return {};
  }
  for (const auto& [page, patch] : patches) {
    work.offers.push_back({"", work.copy, patch, 0, model::Proof::page_may_be_reused});
  }
  return {};
}

}  // namespace varve::kladde
