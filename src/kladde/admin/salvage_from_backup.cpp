// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_from_backup.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <iterator>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "kladde/codec/codec.hpp"
#include "kladde/codec/record_count.hpp"
#include "kladde/document/types/type_match.hpp"
#include "kladde/document/types/versions.hpp"

namespace varve::kladde {

namespace {

// Whether `saved` can be what the bytes of `own` from `from` on were before the damage.
bool fits_surviving_bytes(const HoledBytes& own, std::size_t from, base::ByteSpan saved) {
  VARVE_ASSERT(from + saved.size() <= own.bytes.size());
  for (std::size_t i = 0; i < saved.size(); ++i) {
    if (own.bytes[from + i] != saved[i] && own.is_intact(from + i, from + i + 1)) {
      return false;
    }
  }
  return true;
}

base::ByteSpan bytes_of_part(const HoledBytes& container, const ValuePart& part) {
  return base::ByteSpan(container.bytes).subspan(part.from, part.to - part.from);
}

// The offsets in the backup's container from which a place may be filled.
struct OffsetWindow {
  std::uint32_t first = 0;
  std::uint32_t end = UINT32_MAX;
};

// The candidates of one container, each of which is chosen at most once.
class CandidateParts {
 public:
  CandidateParts(ValueParts::Kind kind, HoledBytes own, HoledBytes saved)
      : kind_(kind), own_(std::move(own)), saved_(std::move(saved)) {
    const std::size_t common = std::min(own_.bytes.size(), saved_.bytes.size());
    may_have_shifted_ = kind == ValueParts::Kind::elements &&
                        (own_.bytes.size() < saved_.bytes.size() ||
                         !fits_surviving_bytes(own_, 0, std::span(saved_.bytes).first(common)));
  }

  void add(const ValuePart& part) {
    // Only its allocations show that a part was still in the container, if it has moved.
    if (part.pointers.empty() && may_have_shifted_) {
      return;
    }
    by_offset_[part.from] = &part;
    if (!part.pointers.empty() && kind_ != ValueParts::Kind::fields) {
      by_bytes_[base::as_text(bytes_of(part))] = part.from;
      movable_.insert(part.from);
    }
  }

  // For a place whose own bytes are intact, or where nothing has moved. Null if there is none.
  const ValuePart* choose_exactly(const ValuePart& place, OffsetWindow window) {
    std::uint32_t offset = place.from;
    if (own_.is_intact(place.from, place.to)) {
      const auto same = by_bytes_.find(base::as_text(bytes_of_part(own_, place)));
      offset = same != by_bytes_.end() ? same->second : offset;
    } else if (may_have_shifted_) {
      return nullptr;
    }
    return window.first <= offset && offset < window.end ? choose(place, offset) : nullptr;
  }

  // For any other place, in the backup's order.
  const ValuePart* choose_next(const ValuePart& place, OffsetWindow window) {
    if (own_.is_intact(place.from, place.to)) {
      return nullptr;
    }
    for (auto next = movable_.lower_bound(window.first);
         next != movable_.end() && *next < window.end; ++next) {
      if (fits(place, *by_offset_.at(*next))) {
        return choose(place, *next);
      }
    }
    return nullptr;
  }

  // Whether some places without their own bytes are filled and others are not. Nothing then shows
  // which of them had the backup's elements, because these may have moved.
  bool may_have_changed_places(const ValueParts& own,
                               const std::vector<const ValuePart*>& chosen) const {
    bool has_filled = false;
    bool has_unfilled = false;
    for (std::size_t i = 0; i < chosen.size(); ++i) {
      if (!own_.is_intact(own.parts[i].from, own.parts[i].to)) {
        has_filled = has_filled || chosen[i] != nullptr;
        has_unfilled = has_unfilled || chosen[i] == nullptr;
      }
    }
    return has_filled && has_unfilled;
  }

  base::ByteSpan bytes_of(const ValuePart& part) const { return bytes_of_part(saved_, part); }

 private:
  bool fits(const ValuePart& place, const ValuePart& part) const {
    return part.to - part.from == place.to - place.from &&
           fits_surviving_bytes(own_, place.from, bytes_of(part));
  }

  const ValuePart* choose(const ValuePart& place, std::uint32_t offset) {
    const auto found = by_offset_.find(offset);
    if (found == by_offset_.end() || !fits(place, *found->second)) {
      return nullptr;
    }
    movable_.erase(offset);
    return by_offset_.extract(found).mapped();
  }

  ValueParts::Kind kind_;
  HoledBytes own_;
  HoledBytes saved_;
  bool may_have_shifted_ = false;
  std::map<std::uint32_t, const ValuePart*> by_offset_;  // in the backup's container
  std::map<std::string_view, std::uint32_t> by_bytes_;
  std::set<std::uint32_t> movable_;
};

// For each part of `own`, the backup's part that it is, or null. A repeated content identifies
// none.
std::vector<const ValuePart*> find_counterparts(const ValueParts& own, const ValueParts& saved) {
  std::map<ValueDigest, const ValuePart*> by_digest;
  for (const ValuePart& part : saved.parts) {
    if (const auto [known, is_new] = by_digest.emplace(part.digest, &part); !is_new) {
      known->second = nullptr;
    }
  }
  std::vector<const ValuePart*> out;
  for (const ValuePart& part : own.parts) {
    const auto found = part.is_intact ? by_digest.find(part.digest) : by_digest.end();
    out.push_back(found != by_digest.end() ? found->second : nullptr);
  }
  return out;
}

// Gives the damaged places their counterparts. An element stays between its neighbours.
template <class Choose>
void choose_counterparts(const ValueParts& own, std::vector<const ValuePart*>& counterparts,
                         const Choose& choose) {
  const bool is_ordered = own.kind == ValueParts::Kind::elements;
  OffsetWindow window;
  std::size_t next = 0;  // the following part that has a counterpart
  for (std::size_t i = 0; i < own.parts.size(); ++i) {
    while (next < counterparts.size() && (next <= i || counterparts[next] == nullptr)) {
      ++next;
    }
    window.end = next < counterparts.size() ? counterparts[next]->from : UINT32_MAX;
    const ValuePart& place = own.parts[i];
    if (counterparts[i] == nullptr && !place.is_intact && place.has_known_end) {
      counterparts[i] = choose(place, is_ordered ? window : OffsetWindow());
    }
    window.first = counterparts[i] != nullptr ? counterparts[i]->to : window.first;
  }
}

class ValueGraft {
 public:
  ValueGraft(const DocumentBytes& own, const DocumentBytes& saved, const ValueDamage& saved_value,
             ValueDamage& damage)
      : own_(own), saved_(saved), saved_parts_(saved_value.parts), damage_(damage) {
    owned_ = {own.world.header.schema_table, own.world.header.root_allocation};
    for (const auto& [id, container] : damage.parts) {
      for (const ValuePart& part : container.parts) {
        if (part.is_intact) {
          owned_.insert(part.pointers.begin(), part.pointers.end());
        }
      }
    }
  }

  Result<void> run() {
    for (const auto& [id, container] : damage_.parts) {
      const auto saved = saved_parts_.find(id);
      if (!std::ranges::all_of(container.parts, &ValuePart::is_intact) &&
          saved != saved_parts_.end() && saved->second.path == container.path &&
          saved->second.kind == container.kind) {
        VARVE_TRY(fill_container(id, container, saved->second));
      }
    }
    std::erase_if(damage_.values, [](const DamagedValue& value) { return value.count == 0; });
    std::ranges::sort(damage_.digests);
    return {};
  }

 private:
  static Result<HoledBytes> read(const DocumentBytes& document, Id id) {
    return read_with_holes(document.pages, document.world, document.state, id);
  }

  // In the backup, where no allocation has two owners.
  std::vector<Id> allocations_below(const ValuePart& part) const {
    std::vector<Id> ids = part.pointers;
    for (std::size_t i = 0; i < ids.size(); ++i) {
      if (const auto inner = saved_parts_.find(ids[i]); inner != saved_parts_.end()) {
        for (const ValuePart& one : inner->second.parts) {
          ids.insert(ids.end(), one.pointers.begin(), one.pointers.end());
        }
      }
    }
    return ids;
  }

  Result<bool> may_have_survived(const ValuePart& part) const {
    for (const Id id : allocations_below(part)) {
      if (owned_.contains(id) || !own_.state.exists(id) ||
          own_.state.size(id) != saved_.state.size(id)) {
        return false;
      }
      VARVE_ASSIGN(const HoledBytes now, read(own_, id));
      VARVE_ASSIGN(const HoledBytes then, read(saved_, id));
      if (!fits_surviving_bytes(now, 0, then.bytes)) {
        return false;
      }
    }
    return true;
  }

  Result<void> fill_container(Id id, const ValueParts& container, const ValueParts& saved) {
    VARVE_ASSIGN(HoledBytes own_bytes, read(own_, id));
    VARVE_ASSIGN(HoledBytes saved_bytes, read(saved_, id));
    // Old fields next to newer ones would give the entry that owns them a value that it never had.
    if (container.kind == ValueParts::Kind::fields && id != own_.world.header.root_allocation &&
        (own_bytes.bytes.size() != saved_bytes.bytes.size() ||
         !fits_surviving_bytes(own_bytes, 0, saved_bytes.bytes))) {
      return {};
    }
    CandidateParts candidates(container.kind, std::move(own_bytes), std::move(saved_bytes));
    std::set<std::string_view> keys;
    for (const ValuePart& part : container.parts) {
      if (part.is_intact && container.kind == ValueParts::Kind::entries) {
        keys.insert(part.key);
      }
    }
    for (const ValuePart& part : saved.parts) {
      VARVE_ASSIGN(const bool may_be_lost,
                   keys.contains(part.key) ? false : may_have_survived(part));
      if (may_be_lost) {
        candidates.add(part);
      }
    }
    std::vector<const ValuePart*> chosen = find_counterparts(container, saved);
    choose_counterparts(container, chosen,
                        std::bind_front(&CandidateParts::choose_exactly, &candidates));
    choose_counterparts(container, chosen,
                        std::bind_front(&CandidateParts::choose_next, &candidates));
    // From the end, so that no splice moves the place of another.
    for (std::size_t i = chosen.size(); i-- > 0;) {
      const ValuePart& place = container.parts[i];
      if (!place.is_intact && chosen[i] != nullptr) {
        damage_.repair.splice(id, place.repaired_from, place.repaired_to - place.repaired_from,
                              candidates.bytes_of(*chosen[i]));
        VARVE_TRY(take(place, *chosen[i]));
      }
    }
    if (container.kind == ValueParts::Kind::entries) {
      name_missing_keys(container, saved, chosen);
    } else if (container.kind == ValueParts::Kind::elements &&
               candidates.may_have_changed_places(container, chosen)) {
      damage_.has_doubtful_indexes = true;
    }
    return {};
  }

  // If the map still loses unknown keys, those that only the backup has are the likely ones.
  void name_missing_keys(const ValueParts& map, const ValueParts& saved,
                         const std::vector<const ValuePart*>& chosen) {
    std::set<std::string_view> known;
    bool has_unknown = false;
    for (std::size_t i = 0; i < chosen.size(); ++i) {
      const std::string& key = chosen[i] != nullptr ? chosen[i]->key : map.parts[i].key;
      has_unknown = has_unknown || key.empty();
      known.insert(key);
    }
    for (const ValuePart& part : saved.parts) {
      if (has_unknown && !known.contains(part.key)) {
        damage_.only_in_backup.push_back(part.key);
      }
    }
  }

  Result<void> take(const ValuePart& place, const ValuePart& part) {
    DamagedValue& value = damage_.values.at(place.value);
    VARVE_ASSERT(value.count != 0);
    --value.count;
    damage_.from_backup.push_back(part.key.empty() ? value.path : part.key);
    damage_.digests.push_back(part.digest);
    for (const Id id : allocations_below(part)) {
      if (!is_whole(own_.world, own_.state, id)) {
        VARVE_ASSIGN(const HoledBytes then, read(saved_, id));
        damage_.repair.write(id, 0, then.bytes);
      }
      if (const auto inner = saved_parts_.find(id); inner != saved_parts_.end()) {
        const ValueParts& parts = inner->second;
        damage_.entries += parts.kind != ValueParts::Kind::fields ? parts.parts.size() : 0;
        std::ranges::transform(parts.parts, std::back_inserter(damage_.digests),
                               &ValuePart::digest);
      }
    }
    return {};
  }

  const DocumentBytes& own_;
  const DocumentBytes& saved_;
  const std::map<Id, ValueParts>& saved_parts_;
  ValueDamage& damage_;
  std::set<Id> owned_;  // by what is intact in the store
};

enum class PageKinship : std::uint8_t { unknown, shared, conflicting };

// Two histories give a header or a page the same epoch and other contents.
Result<PageKinship> compare_pages(const io::File& own, const World& world, const io::File& saved,
                                  const World& saved_world) {
  for (unsigned slot = 0; slot < k_slot_count; ++slot) {
    const Slot& now = world.slots.slot[slot];
    const Slot& then = saved_world.slots.slot[slot];
    if (now.valid() && then.valid() && now.header.epoch == then.header.epoch &&
        now.stored_crc != then.stored_crc) {
      return PageKinship::conflicting;
    }
  }
  // Every new document of a type begins with the same flush.
  constexpr std::uint64_t k_first_epoch = 1;
  PageKinship out = PageKinship::unknown;
  std::array<std::byte, k_page_bytes> ours{};
  std::array<std::byte, k_page_bytes> theirs{};
  const std::uint64_t pages = std::min(world.page_count, saved_world.page_count);
  for (std::uint64_t number = k_slot_count; number < pages; ++number) {
    if (!saved_world.uses(static_cast<PageNumber>(number))) {
      continue;
    }
    VARVE_TRY(own.read_at(ours, number * k_page_bytes));
    VARVE_TRY(saved.read_at(theirs, number * k_page_bytes));
    const auto a = decode_page(ours);
    const auto b = decode_page(theirs);
    if (!a || !b || a->epoch != b->epoch) {
      continue;
    }
    if (!std::ranges::equal(a->content, b->content)) {
      return PageKinship::conflicting;
    }
    out = a->epoch > k_first_epoch ? PageKinship::shared : out;
  }
  return out;
}

// Fields do not count, since unrelated documents have the same defaults.
bool share_an_entry(const ValueDamage& own, const ValueDamage& saved) {
  const auto is_saved = [&](const ValuePart& part) {
    return part.is_intact && std::ranges::binary_search(saved.digests, part.digest);
  };
  return std::ranges::any_of(own.parts, [&](const auto& container) {
    return container.second.kind != ValueParts::Kind::fields &&
           std::ranges::any_of(container.second.parts, is_saved);
  });
}

// It changes with a migration, a purge, or a flush by another engine.
std::uint64_t first_epoch_of(const World& world) {
  return decode_record_count(world.slots.slot[world.slot], world.slots.bytes[world.slot])
      .since_epoch;
}

// Examines the value again with the backup's type descriptors, unless the lost ones may have
// differed. The fingerprint does not cover the version, and an older version would make a program
// repeat a migration. Within one file a version can only be added, which changes the table's size.
// A type that was only renamed may get its old name back.
Result<bool> take_saved_types(const DocumentBytes& own, const DocumentBytes& saved,
                              std::uint64_t max_memory_bytes, ValueDamage& damage) {
  const Id id = own.world.header.schema_table;
  if (first_epoch_of(own.world) != first_epoch_of(saved.world) ||
      id != saved.world.header.schema_table || own.state.size(id) != saved.state.size(id)) {
    return false;
  }
  VARVE_ASSIGN(const HoledBytes remains, read_with_holes(own.pages, own.world, own.state, id));
  VARVE_ASSIGN(const HoledBytes then, read_with_holes(saved.pages, saved.world, saved.state, id));
  if (!fits_surviving_bytes(remains, 0, then.bytes)) {
    return false;
  }
  VARVE_ASSIGN(damage, find_value_damage(own.pages, own.world, own.state, max_memory_bytes,
                                         Digests::with_parts, &then));
  damage.repair.write(id, 0, then.bytes);
  damage.has_types_from_backup = true;
  return true;
}

Result<TypeTable> types_of(const DocumentBytes& document) {
  VARVE_ASSIGN(const HoledBytes encoded,
               read_with_holes(document.pages, document.world, document.state,
                               document.world.header.schema_table));
  return decode_type_table(encoded.bytes);
}

// Both have intact types of one fingerprint. A conversion since the backup may still have changed
// what the bytes mean, by a step or by moving alternatives of one name.
Result<bool> mean_the_same(const DocumentBytes& own, const DocumentBytes& saved) {
  VARVE_ASSIGN(const TypeTable now, types_of(own));
  VARVE_ASSIGN(const TypeTable then, types_of(saved));
  return detail::version_in(now).value_or(1) == detail::version_in(then).value_or(1) &&
         !detail::has_moved_namesakes(then, now);
}

// False if the backup is of no use. `damage` is changed only after all of the backup has been read.
Result<bool> graft_from(io::FileSystem& files, const std::string& path, const SalvageSource& source,
                        const DocumentBytes& own, ValueDamage& damage) {
  LoadRequest load;
  load.dialect = source.load.dialect;
  load.max_memory_bytes = source.load.max_memory_bytes;
  load.threads = source.load.threads;
  load.sum_journal_pages = true;
  const auto file = files.open_file(path, io::OpenMode::read);
  if (!file) {
    return false;
  }
  const auto loaded = load_world(**file, load, Policy::strict(path));
  if (!loaded || !*loaded) {
    return false;
  }
  const World& world = **loaded;
  const PageKinship kinship =
      compare_pages(*source.file, own.world, **file, world).value_or(PageKinship::conflicting);
  if (world.header.epoch > own.world.header.epoch ||
      world.header.root_fingerprint != own.world.header.root_fingerprint ||
      kinship == PageKinship::conflicting) {
    return false;
  }
  State state(world.allocations, pieces_within(load.max_memory_bytes));
  const auto journal = replay_journal(**file, world, load, Policy::strict(path), state);
  if (!journal) {
    return false;
  }
  CheckedPages pages(**file, world, journal->sums);
  const auto value =
      find_value_damage(pages, world, state, load.max_memory_bytes, Digests::with_parts);
  if (!value || !value->examined || !value->values.empty()) {
    return false;
  }
  // Without a witness, it may be another document that once had this path.
  if (kinship != PageKinship::shared && !share_an_entry(damage, *value)) {
    return false;
  }
  const DocumentBytes saved{pages, world, state};
  if (damage.lost_types) {
    VARVE_ASSIGN(const bool has_types, take_saved_types(own, saved, load.max_memory_bytes, damage));
    if (!has_types) {
      return false;
    }
  } else if (first_epoch_of(own.world) != first_epoch_of(saved.world)) {
    VARVE_ASSIGN(const bool is_comparable, mean_the_same(own, saved));
    if (!is_comparable) {
      return false;
    }
  }
  VARVE_TRY(ValueGraft(own, saved, *value, damage).run());
  return true;
}

}  // namespace

Result<void> take_values_from_backup(io::FileSystem& files, std::span<const std::string> backups,
                                     const SalvageSource& source, const DocumentBytes& own,
                                     ValueDamage& damage) {
  // Without all of the address table, an id or a size says nothing.
  if (!source.taken.table_whole || (damage.values.empty() && !damage.lost_types)) {
    return {};
  }
  for (const std::string& backup : backups) {
    VARVE_ASSIGN(const bool is_used, graft_from(files, backup, source, own, damage));
    if (is_used) {
      damage.backup = backup;
      break;
    }
  }
  return {};
}

}  // namespace varve::kladde
