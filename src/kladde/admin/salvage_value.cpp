// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_value.hpp"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/checksum.hpp"
#include "base/text_coding.hpp"
#include "kladde/admin/salvage_overlay.hpp"
#include "kladde/payload/resolved_value.hpp"
#include "kladde/payload/value.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t k_max_path_bytes = 4096;  // deeper values are named by their ancestor

std::string path_below(std::string path, std::string_view step) {
  if (path.size() + step.size() > k_max_path_bytes) {
    return path.ends_with("/...") ? path : path + "/...";
  }
  path += '/';
  for (const char c : step) {
    path += c == '~' ? "~0" : c == '/' ? "~1" : std::string(1, c);
  }
  return path;
}

std::uint64_t chain_digest(std::uint64_t before, base::ByteSpan bytes) {
  const std::array both{before, base::xxh3_64(bytes)};
  return base::xxh3_64(std::as_bytes(std::span(both)));
}

class DamageWalk {
 public:
  DamageWalk(CheckedPages& pages, const World& world, const State& state, std::uint64_t max_bytes,
             Digests digests)
      : own_{pages, world, state},
        max_bytes_(max_bytes),
        wants_digests_(digests != Digests::no),
        wants_parts_(digests == Digests::with_parts) {}

  Result<ValueDamage> run(const HoledBytes* saved_types) {
    const Header& header = own_.world.header;
    const HoledBytes schema = saved_types != nullptr ? *saved_types : read(header.schema_table);
    auto table = decode_type_table(schema.bytes);
    if (schema.bytes.empty() || schema.bytes[0] == std::byte{0} || !schema.lost.empty()) {
      out_.needs_backup = "its type descriptors are lost";
      out_.lost_types = true;
    } else if (!exists(header.root_allocation)) {
      out_.needs_backup = "its root value is lost";
    } else if (table && type_fingerprint(*table) == header.root_fingerprint) {
      table_ = *std::move(table);
      reader_.emplace(table_);
      out_.examined = true;
      owned_.insert(header.schema_table);
      owned_.insert(header.root_allocation);
      waiting_.push_back({header.root_allocation, 0,
                          reader_->fixed_size(0) ? Encoding::slotted : Encoding::packed, ""});
    }
    for (; !waiting_.empty() && outcome_; waiting_.pop_front()) {
      visit(waiting_.front());
    }
    VARVE_TRY(outcome_);
    std::ranges::sort(out_.digests);
    return std::move(out_);
  }

  // See find_value_paths().
  const BackupOverlay* overlay = nullptr;
  std::function<bool(const ValueDigest&)> sought;
  std::vector<std::string> paths;

 private:
  struct Target {
    Id id;
    std::uint32_t type;
    Encoding encoding;
    std::string path;
    bool is_in_entry = false;
  };
  // From good to bad. After `unreadable`, the end of a packed value is unknown.
  enum class Health : std::uint8_t { intact, points_to_damage, unreadable };

  bool exists(Id id) const {
    return overlay != nullptr ? overlay->exists(id) : own_.state.exists(id);
  }

  // Whether the pointer that was passed last may be followed to a key or a container at `path`.
  // Parts of two states can meet in an overlay, where a reused id would give a path that never was.
  bool is_in_place(Id id, const std::string& path) const {
    return overlay == nullptr || overlay->was_at(id, path) ||
           (current_.contains(at_ - 1) && overlay->is_current(id));
  }

  HoledBytes read(Id id) {
    HoledBytes out;
    if (own_.state.size(id) > max_bytes_) {
      outcome_ = fail(ErrorCode::limit, word::limit, "an allocation exceeds --max-memory");
      return out;
    }
    if (outcome_) {
      auto bytes = overlay != nullptr ? overlay->read(id)
                                      : read_with_holes(own_.pages, own_.world, own_.state, id);
      if (bytes) {
        return *std::move(bytes);
      }
      outcome_ = std::unexpected(std::move(bytes).error());
    }
    out.bytes.resize(own_.state.size(id));
    return out;
  }

  bool is_string(std::uint32_t type) const {
    if (table_[type].kind != TypeKind::sequence) {
      return false;
    }
    const Type& element = table_[table_[type].references.front()];
    return element.kind == TypeKind::primitive &&
           (element.primitive == Primitive::u8 || element.primitive == Primitive::character);
  }

  bool follow(std::uint64_t pointer, std::uint32_t type, const std::string& path) {
    const auto id = static_cast<Id>(pointer);
    if (id == 0) {
      return true;
    }
    if (!exists(id) || !owned_.insert(id)) {
      return false;
    }
    pointers_.push_back(id);
    const bool packed = table_[type].kind == TypeKind::packed;
    const std::uint32_t content = packed ? table_[type].references.front() : type;
    if (!is_string(content)) {
      if (!is_in_place(id, path)) {
        return false;
      }
      waiting_.push_back(
          {id, content, packed ? Encoding::packed : Encoding::slotted, path, is_in_entry_});
      return true;
    }
    if (wants_digests_) {
      digest_ = chain_digest(digest_, read(id).bytes);
    }
    const bool is_complete =
        overlay != nullptr ? read(id).lost.empty() : is_whole(own_.world, own_.state, id);
    return is_complete &&
           (!reader_->is_packed_text(type) || base::is_utf8(base::as_text(read(id).bytes)));
  }

  // Takes `length` intact bytes of the allocation at hand.
  bool skip(std::uint64_t length) {
    const std::size_t from = at_;
    at_ += std::min<std::uint64_t>(length, held_.bytes.size() - at_);
    if (wants_digests_) {
      digest_ = chain_digest(digest_, base::ByteSpan(held_.bytes).subspan(from, at_ - from));
    }
    return at_ - from == length && held_.is_intact(from, at_);
  }
  base::ByteCursor rest() const {
    return base::ByteCursor(base::ByteSpan(held_.bytes).subspan(at_));
  }
  std::optional<std::uint64_t> number(std::size_t width, Encoding encoding) {
    base::ByteCursor cursor = rest();
    const bool slotted = encoding == Encoding::slotted;
    const auto value = slotted ? read_fixed(cursor, width) : cursor.varint();
    return value && (slotted || cursor.position() == varint_bytes(*value)) &&
                   skip(cursor.position())
               ? value
               : std::nullopt;
  }

  Health check_fields(std::span<const TypeField> fields, Encoding encoding,
                      const std::string& path) {
    Health worst = Health::intact;
    for (std::size_t i = 0; i < fields.size() && worst != Health::unreadable; ++i) {
      const bool plain = table_[fields[i].type].kind == TypeKind::primitive;  // needs no path
      worst = std::max(worst, check(fields[i].type, encoding,
                                    plain ? std::string() : path_below(path, fields[i].name)));
    }
    return worst;
  }

  Health check_small(const Type& type, const std::string& path) {
    constexpr std::uint64_t k_spilled_tag = 255;
    const auto tag = number(1, Encoding::slotted);
    if (!tag) {
      return Health::unreadable;
    }
    if (*tag == k_spilled_tag) {
      return check(type.references[1], Encoding::packed, path);
    }
    const std::uint32_t content = type.references[0];
    if (is_string(content)) {
      return skip(*tag) ? Health::intact : Health::unreadable;
    }
    const std::uint32_t element =
        table_[content].kind == TypeKind::sequence ? table_[content].references.front() : content;
    const std::size_t end = at_ + *tag;
    Health worst = Health::intact;
    for (std::size_t i = 0; i < *tag && at_ < end && worst != Health::unreadable; ++i) {
      worst =
          std::max(worst, check(element, Encoding::packed, path_below(path, std::to_string(i))));
    }
    return at_ == end ? worst : Health::unreadable;
  }

  // Passes one value, and queues the containers that it points to.
  Health check(std::uint32_t index, Encoding encoding, const std::string& path) {
    const Type& type = table_[index];
    const std::size_t from = at_;
    if (reader_->fixed_size(index) == 0) {
      return Health::intact;
    }
    switch (type.kind) {
      case TypeKind::structure:
        return check_fields(type.fields, encoding, path);
      case TypeKind::slotted:
        return check(type.references.front(), Encoding::slotted, path);
      case TypeKind::small:
        return check_small(type, path);
      case TypeKind::opaque:
        return skip(type.inline_size) ? Health::intact : Health::unreadable;
      case TypeKind::pointer: {
        const std::uint64_t before = digest_;
        const auto id = number(sizeof(Id), encoding);
        digest_ = before;  // ids change, as in a purge, while the value stays
        if (!id || *id > k_max_u32) {
          return Health::unreadable;
        }
        return follow(*id, type.references.front(), path) ? Health::intact
                                                          : Health::points_to_damage;
      }
      case TypeKind::enumeration: {
        const auto tag = number(type.width, encoding);
        const auto variant =
            std::ranges::find(type.variants, tag.value_or(0), &TypeVariant::discriminant);
        if (!tag || variant == type.variants.end()) {
          return Health::unreadable;
        }
        const Health health =
            check_fields(variant->fields, encoding, path_below(path, variant->name));
        return encoding == Encoding::packed || pass_slot(index, from) ? health : Health::unreadable;
      }
      default: {
        base::ByteCursor cursor = rest();
        return read_primitive(type.primitive, encoding, cursor) && skip(cursor.position())
                   ? Health::intact
                   : Health::unreadable;
      }
    }
  }

  // Moves to the end of the slotted value at `from`; false if the allocation ends before.
  bool pass_slot(std::uint32_t type, std::size_t from) {
    const std::uint64_t size = reader_->fixed_size(type).value_or(UINT64_MAX);
    at_ = from + std::min<std::uint64_t>(size, held_.bytes.size() - from);
    return at_ - from == size;
  }

  // Ends a field or an element that began at `from`, when `queued` targets were waiting.
  bool keep_if_intact(Health health, std::uint32_t type, Encoding encoding, std::size_t from,
                      std::size_t queued) {
    ValuePart part{.from = static_cast<std::uint32_t>(from),
                   .is_intact = health == Health::intact,
                   .pointers = std::exchange(pointers_, {}),
                   .value = out_.values.size()};
    part.repaired_from = part.repaired_to = static_cast<std::uint32_t>(kept_.size());
    if (part.is_intact) {
      kept_.insert(kept_.end(), held_.bytes.data() + from, held_.bytes.data() + at_);
    } else {
      waiting_.resize(queued);
      if (encoding == Encoding::slotted) {
        part.has_known_end = pass_slot(type, from);
      } else if (health == Health::unreadable) {
        at_ = held_.bytes.size();
        part.has_known_end = false;
      }
    }
    part.to = static_cast<std::uint32_t>(at_);
    if (!wants_parts_) {
      parts_.clear();
    }
    parts_.push_back(std::move(part));
    return health == Health::intact;
  }

  // Zero, empty, or the first variant.
  void put_default(std::uint32_t index, Encoding encoding) {
    const Type& type = table_[index];
    const std::uint64_t size = reader_->fixed_size(index).value_or(1);
    if (size == 0 || !has_room(size)) {
      return;
    }
    const std::size_t from = kept_.size();
    std::span<const TypeField> fields = type.fields;
    if (!type.variants.empty()) {
      fields = type.variants[0].fields;
      const std::uint64_t& tag = type.variants[0].discriminant;
      if (encoding == Encoding::packed) {
        base::ByteWriter(kept_).varint(tag);
      } else {
        base::ByteWriter(kept_).bytes(std::as_bytes(std::span(&tag, 1)).first(type.width));
      }
    } else if (type.kind == TypeKind::slotted) {
      put_default(type.references.front(), Encoding::slotted);
    } else if (type.kind != TypeKind::structure) {
      const bool fixed = type.kind == TypeKind::opaque || type.primitive == Primitive::f32 ||
                         type.primitive == Primitive::f64;
      kept_.resize(from + (fixed ? size : 1));
    }
    for (const TypeField& field : fields) {
      put_default(field.type, encoding);
    }
    if (encoding == Encoding::slotted) {
      kept_.resize(from + size);
    }
  }

  // A small table of types can describe a value of any size.
  bool has_room(std::uint64_t bytes) {
    spent_bytes_ += std::min(bytes, k_max_u32);
    if (spent_bytes_ > max_bytes_) {
      outcome_ = fail(ErrorCode::limit, word::limit, "the damaged values exceed --max-memory");
    }
    return outcome_.has_value();
  }
  void name(DamagedValue value) {
    constexpr std::uint64_t k_report_bytes = 256;
    if (has_room(k_report_bytes + value.path.size())) {
      out_.values.push_back(std::move(value));
    }
  }

  // Of the value that was checked last. An element also gives the path of its vector.
  void keep_digest(const std::string& path, const std::string* vector = nullptr) {
    if (!wants_digests_ || !has_room(sizeof(ValueDigest))) {
      return;
    }
    out_.digests.push_back({vector != nullptr ? chain_digest(digest_, base::as_bytes(*vector))
                                              : chain_digest(0, base::as_bytes(path)),
                            digest_});
    parts_.back().digest = out_.digests.back();
    if (sought && sought(out_.digests.back()) && has_room(path.size())) {
      paths.push_back(path);
    }
  }

  // Whether its default is an empty string or container, which claims no value.
  bool is_container(std::uint32_t index) const {
    const Type& type = table_[index];
    if (type.kind == TypeKind::slotted) {
      return is_container(type.references.front());
    }
    return type.kind == TypeKind::pointer || type.kind == TypeKind::small;
  }

  void visit_field(std::uint32_t type, Encoding encoding, const std::string& path) {
    if (reader_->fixed_size(type) == 0 || !outcome_) {
      return;
    }
    if (table_[type].kind == TypeKind::structure) {
      for (const TypeField& field : table_[type].fields) {
        visit_field(field.type, encoding, path_below(path, field.name));
      }
      return;
    }
    const std::size_t from = at_;
    const std::size_t queued = waiting_.size();
    digest_ = 0;
    if (keep_if_intact(check(type, encoding, path), type, encoding, from, queued)) {
      keep_digest(path);
    } else {
      name({path, DamagedValue::Part::value, 1, false, is_in_entry_ || !is_container(type)});
      put_default(type, encoding);
      parts_.back().repaired_to = static_cast<std::uint32_t>(kept_.size());
    }
  }

  void visit_elements(std::uint32_t element, const Target& vector) {
    for (std::size_t index = 0; at_ < held_.bytes.size(); ++index) {
      const std::size_t from = at_;
      const std::size_t queued = waiting_.size();
      const std::string path = path_below(vector.path, std::to_string(index));
      digest_ = 0;
      const Health health = check(element, vector.encoding, path);
      const bool ends = health == Health::unreadable && vector.encoding == Encoding::packed;
      out_.entries += ends ? 0 : 1;
      if (keep_if_intact(health, element, vector.encoding, from, queued)) {
        keep_digest(path, &vector.path);
      } else {
        name({path, ends ? DamagedValue::Part::rest : DamagedValue::Part::value, 1, !ends});
      }
    }
  }

  // Of the intact key that `cursor` is at.
  std::string key_text(std::uint32_t type, base::ByteCursor cursor) {
    if (table_[type].kind == TypeKind::pointer) {
      const base::Bytes key = read(base::u32le(cursor.rest().data())).bytes;
      return step_of_key(Json(base::as_text(key)));
    }
    return step_of_key(reader_->take(type, Encoding::slotted, cursor, true));
  }

  void visit_slots(std::uint32_t slot, const Target& map) {
    const std::vector<TypeField>& fields = table_[slot].fields;
    std::uint64_t nameless = 0;
    while (at_ < held_.bytes.size()) {
      const std::size_t from = at_;
      const std::size_t queued = waiting_.size();
      const auto live = number(1, Encoding::slotted);
      if (live == 0 && pass_slot(slot, from)) {
        continue;
      }
      const base::ByteCursor key = rest();
      digest_ = 0;
      const bool has_key =
          live == 1 && check(fields[1].type, Encoding::slotted, map.path) == Health::intact;
      const std::string path = has_key ? path_below(map.path, key_text(fields[1].type, key)) : "";
      const bool named =
          has_key && std::ranges::all_of(pointers_, [&](Id id) { return is_in_place(id, path); });
      const Health health =
          named ? check(fields[2].type, Encoding::slotted, path) : Health::unreadable;
      if (keep_if_intact(health, slot, Encoding::slotted, from, queued)) {
        keep_digest(path);
      } else if (named) {
        name({path, DamagedValue::Part::value, 1, true});
      }
      parts_.back().key = path;
      ++out_.entries;
      nameless += named ? 0 : 1;
    }
    for (ValuePart& part : parts_) {
      part.value = part.key.empty() ? out_.values.size() : part.value;
    }
    if (nameless > 0) {
      name({map.path, DamagedValue::Part::unknown_keys, nameless});
    }
  }

  void visit(const Target& target) {
    held_ = read(target.id);
    if (overlay != nullptr) {
      current_ = overlay->current_offsets(target.id);
    }
    at_ = 0;
    kept_.clear();
    is_in_entry_ = target.is_in_entry || table_[target.type].kind == TypeKind::sequence;
    const std::size_t named = out_.values.size();
    ValueParts::Kind kind = ValueParts::Kind::elements;
    if (table_[target.type].kind != TypeKind::sequence) {
      kind = ValueParts::Kind::fields;
      visit_field(target.type, target.encoding, target.path);
    } else if (const std::uint32_t element = table_[target.type].references.front();
               target.encoding == Encoding::slotted && is_map_slot(table_, element)) {
      kind = ValueParts::Kind::entries;
      visit_slots(element, target);
    } else if (reader_->fixed_size(element) != 0) {
      visit_elements(element, target);
    }
    if (at_ < held_.bytes.size()) {
      name({target.path});  // bytes follow the value
    }
    if (out_.values.size() > named) {
      out_.repair.splice(target.id, 0, own_.state.size(target.id), kept_);
    }
    if (wants_parts_) {
      out_.parts[target.id] = {kind, target.path, std::exchange(parts_, {})};
    }
  }

  DocumentBytes own_;
  std::uint64_t max_bytes_;
  bool wants_digests_;
  bool wants_parts_;
  std::uint64_t spent_bytes_ = 0;
  TypeTable table_;
  std::optional<ValueReader> reader_;
  PageSet owned_;  // ids
  std::deque<Target> waiting_;
  HoledBytes held_;  // the allocation at hand
  PageSet current_;  // its offsets that an overlay has from the latest state
  std::size_t at_ = 0;
  base::Bytes kept_;              // its bytes without the damage
  bool is_in_entry_ = false;      // its values are entries or elements, or parts of one
  std::uint64_t digest_ = 0;      // of the value at hand, so far
  std::vector<Id> pointers_;      // likewise
  std::vector<ValuePart> parts_;  // of the allocation at hand; at least the last one
  Result<void> outcome_;
  ValueDamage out_;
};

}  // namespace

Result<HoledBytes> read_with_holes(CheckedPages& pages, const World& world, const State& state,
                                   Id id) {
  HoledBytes out;
  out.bytes.resize(state.size(id));
  Result<void> outcome;
  state.for_runs(id, 0, state.size(id), [&](const ByteRun& run) {
    if (!holds(world, run)) {
      out.lost.insert_run(run.start, std::uint64_t{run.start} + run.size);
    } else if (!run.zero && outcome) {
      outcome = pages.read(run.address, std::span(out.bytes).subspan(run.start, run.size));
    }
  });
  VARVE_TRY(outcome);
  return out;
}

Result<ValueDamage> find_value_damage(CheckedPages& pages, const World& world, const State& state,
                                      std::uint64_t max_memory_bytes, Digests digests,
                                      const HoledBytes* saved_types) {
  return DamageWalk(pages, world, state, max_memory_bytes, digests).run(saved_types);
}

Result<std::vector<std::string>> find_value_paths(const DocumentBytes& document,
                                                  const HoledBytes* saved_types,
                                                  const BackupOverlay* overlay,
                                                  std::uint64_t max_memory_bytes,
                                                  std::function<bool(const ValueDigest&)> sought) {
  DamageWalk walk(document.pages, document.world, document.state, max_memory_bytes, Digests::yes);
  walk.overlay = overlay;
  walk.sought = std::move(sought);
  VARVE_TRY(walk.run(saved_types));
  return std::move(walk.paths);
}

Result<ValueDamage> examine_world_value(const io::File& file, const World& world, LoadRequest load,
                                        Digests digests) {
  load.sum_journal_pages = true;
  State state(world.allocations, pieces_within(load.max_memory_bytes));
  FindingList ignored(0);
  VARVE_ASSIGN(const Journal journal,
               replay_journal(file, world, load, Policy::report(ignored), state));
  CheckedPages pages(file, world, journal.sums);
  pages.add_repairs(journal.repairs);
  return find_value_damage(pages, world, state, load.max_memory_bytes, digests);
}

}  // namespace varve::kladde
