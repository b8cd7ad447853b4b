// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/state/state.hpp"

#include <algorithm>
#include <utility>

#include "kladde/state/id_order.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t k_copies_a_piece = 16;  // bounds the time that hostile copies can take
constexpr std::size_t k_worth_sorting = 256;
// Rebuilding a rope costs about a sixteenth per piece of what one write into it costs.
constexpr std::size_t k_pieces_per_write = 16;

Piece zeros(std::uint64_t length) {
  return {PieceKind::zero, 0, static_cast<std::uint32_t>(length), 0};
}

}  // namespace

bool State::exists(Id id) const {
  if (const auto found = touched_.find(id); found != touched_.end()) {
    return found->second.exists;
  }
  const auto found = committed_->find(id);
  return found != committed_->end() && found->second.exists;
}

std::uint32_t State::size(Id id) const {
  if (const auto found = touched_.find(id); found != touched_.end()) {
    return pool_.length(found->second.rope);
  }
  return committed_->size_of(id);
}

std::vector<Id> State::ids() const {
  std::vector<Id> out;
  for_each([&](Id id, const Allocation*) { out.push_back(id); });
  return out;
}

// The id's rope, made to exist.
State::Touched& State::touch(Id id) {
  const auto [entry, fresh] = touched_.try_emplace(id);
  Touched& touched = *entry;
  if (fresh) {
    touched.rope = pool_.leaf({PieceKind::stored, id, committed_->size_of(id), 0});
  }
  touched.exists = true;
  return touched;
}

void State::grow(Touched& touched, std::uint64_t end) {
  const std::uint32_t size = pool_.length(touched.rope);
  if (end > size) {
    touched.rope = pool_.join(touched.rope, pool_.leaf(zeros(end - size)));
  }
}

// Calls visit(position, piece) for the bytes that a record carries, as the pieces of the journal
// that they stand in.
template <class F>
static void for_payload(const Record& record, std::span<const Extent> extents, F visit) {
  const std::uint64_t end = std::uint64_t{record.payload_position} + record.length;
  const auto behind =
      std::ranges::upper_bound(extents, record.payload_position, {}, &Extent::position);
  for (auto i = static_cast<std::size_t>(behind - extents.begin()) - (extents.empty() ? 0 : 1);
       i < extents.size() && extents[i].position < end; ++i) {
    const std::uint64_t extent_end = i + 1 < extents.size() ? extents[i + 1].position : UINT64_MAX;
    const std::uint64_t from =
        std::max<std::uint64_t>(record.payload_position, extents[i].position);
    const std::uint64_t to = std::min(end, extent_end);
    if (from < to) {
      const std::uint64_t at = extents[i].place.stream_offset() + (from - extents[i].position);
      visit(static_cast<std::uint32_t>(from - record.payload_position),
            Piece{PieceKind::literal, 0, static_cast<std::uint32_t>(to - from), at});
    }
  }
}

State::Root State::payload_rope(const Record& record, std::span<const Extent> extents) {
  Root rope = 0;
  for_payload(record, extents, [&](std::uint32_t, const Piece& piece) {
    rope = pool_.join(rope, pool_.leaf(piece));
  });
  return rope;
}

// A copy of what reads at [from, from+length): zeros past the end and for what does not exist.
State::Root State::source_rope(Id id, std::uint32_t from, std::uint32_t length) {
  const std::uint32_t size = this->size(id);
  const std::uint32_t there = from >= size ? 0 : std::min(length, size - from);
  Root rope = 0;
  if (there > 0) {
    Touched& source = touch(id);
    const auto [left, rest] = pool_.split(source.rope, from);
    const auto [middle, right] = pool_.split(rest, there);
    rope = pool_.clone(middle);
    source.rope = pool_.join(left, pool_.join(middle, right));
  }
  return pool_.join(rope, pool_.leaf(zeros(length - there)));
}

void State::overwrite(Root& rope, std::uint32_t offset, std::uint32_t length, Root fresh) {
  const auto [left, rest] = pool_.split(rope, offset);
  const auto [old, right] = pool_.split(rest, length);
  pool_.release(old);
  rope = pool_.join(left, pool_.join(fresh, right));
}

std::expected<void, Fault> State::splice(const Record& record, std::span<const Extent> extents) {
  const std::uint64_t old_end = std::uint64_t{record.offset} + record.old_length;
  const std::uint64_t grown = std::max<std::uint64_t>(size(record.id), old_end);
  const std::uint64_t new_size = grown - record.old_length + record.length;
  if (new_size > k_max_u32) {
    return std::unexpected(Fault{word::transaction, record.position, Number::decimal(k_max_u32),
                                 Number::decimal(new_size)});
  }
  Touched& touched = touch(record.id);
  grow(touched, old_end);
  overwrite(touched.rope, record.offset, record.old_length, payload_rope(record, extents));
  return {};
}

// After a move: zero what the destination did not just overwrite of the source.
void State::zero_source(const Record& record) {
  const std::uint32_t size = this->size(record.source);
  std::uint64_t from = record.source_offset;
  std::uint64_t to = std::min<std::uint64_t>(from + record.length, size);
  if (record.source == record.id) {
    const std::uint64_t written_from = record.offset;
    const std::uint64_t written_to = written_from + record.length;
    if (written_from <= from) {
      from = std::max(from, written_to);
    } else {
      to = std::min(to, written_from);
    }
  }
  if (from < to) {
    const auto length = static_cast<std::uint32_t>(to - from);
    overwrite(touch(record.source).rope, static_cast<std::uint32_t>(from), length,
              pool_.leaf(zeros(length)));
  }
}

void State::transfer(const Record& record) {
  const Root bytes = source_rope(record.source, record.source_offset, record.length);
  Touched& touched = touch(record.id);
  grow(touched, std::uint64_t{record.offset} + record.length);
  overwrite(touched.rope, record.offset, record.length, bytes);
  if (record.kind == RecordKind::move) {
    zero_source(record);
  }
}

[[gnu::flatten]] void State::note_write(const Record& record, std::span<const Extent> extents) {
  if (record.length == 0) {
    noted_.push_back({record.id, record.offset, 0, RecordKind::write, 0});
  }
  for_payload(record, extents, [&](std::uint32_t position, const Piece& piece) {
    noted_.push_back(
        {record.id, record.offset + position, piece.length, RecordKind::write, piece.at});
  });
}

void State::bring_in(const Change& change) {
  if (change.kind == RecordKind::free) {
    if (exists(change.id)) {
      Touched& touched = touch(change.id);
      pool_.release(touched.rope);
      touched = {false, true, 0};
    }
    return;
  }
  Touched& touched = touch(change.id);
  const std::uint32_t size = pool_.length(touched.rope);
  if (change.kind == RecordKind::resize) {
    grow(touched, change.offset);
    if (size > change.offset) {
      touched.rope = pool_.truncate(touched.rope, change.offset);
    }
    return;
  }
  // What journals hold most: the same range again, or bytes at the end, needs no tree to be cut.
  const Piece piece{PieceKind::literal, 0, change.length, change.at};
  if (change.offset == 0 && change.length >= size) {
    pool_.release(touched.rope);
    touched.rope = pool_.leaf(piece);
  } else if (change.offset >= size) {
    grow(touched, change.offset);
    touched.rope = pool_.join(touched.rope, pool_.leaf(piece));
  } else if (!pool_.replace_piece(touched.rope, change.offset, piece)) {
    grow(touched, std::uint64_t{change.offset} + change.length);
    overwrite(touched.rope, change.offset, change.length, pool_.leaf(piece));
  }
}

// 1. Sort the writes by offset, and find the groups that overlap.
// 2. Where a group writes one range again and again, keep its last write; set other groups aside.
// 3. Merge the kept writes with the rope's pieces into a new rope.
// 4. Apply what was set aside one by one, in the journal's order.
void State::bring_in_writes(std::span<const Change> writes) {
  const std::vector<std::uint32_t> order = order_by(writes, &Change::offset);
  std::vector<Change> kept;
  std::vector<std::uint32_t> aside;
  for (auto first = order.begin(); first != order.end();) {
    const Change& lead = writes[*first];
    std::uint32_t end = lead.offset + lead.length;
    bool alike = lead.length > 0;
    auto last = first + 1;
    for (; last != order.end() && writes[*last].offset < end; ++last) {
      const Change& other = writes[*last];
      alike = alike && other.offset == lead.offset && other.length == lead.length;
      end = std::max(end, other.offset + other.length);
    }
    if (alike) {
      kept.push_back(writes[*(last - 1)]);
    } else {
      aside.insert(aside.end(), first, last);
    }
    first = last;
  }
  Touched& touched = touch(writes.front().id);
  grow(touched, kept.empty() ? 0 : kept.back().offset + kept.back().length);
  std::vector<Piece> pieces;
  pieces.reserve(pool_.nodes() + 2 * kept.size());
  auto next = kept.begin();
  std::uint32_t done = 0;
  pool_.for_range(touched.rope, 0, pool_.length(touched.rope),
                  [&](std::uint32_t at, const Piece& piece) {
                    for (const std::uint32_t end = at + piece.length; done < end;) {
                      if (next != kept.end() && next->offset == done) {
                        pieces.push_back({PieceKind::literal, 0, next->length, next->at});
                        ++next;
                      } else {
                        const auto to = next != kept.end() ? std::min(end, next->offset) : end;
                        pieces.push_back(piece.part(done - at, to - done));
                      }
                      done += pieces.back().length;
                    }
                  });
  pool_.release(touched.rope);
  touched.rope = pool_.build(pieces);
  std::ranges::sort(aside);
  for (const std::uint32_t index : aside) {
    bring_in(writes[index]);
  }
}

std::expected<void, Fault> State::settle(const Merge& merge) {
  std::vector<Change> changes = std::exchange(noted_, {});
  if (changes.size() >= k_worth_sorting) {
    sort_by_id(changes);
  }
  std::expected<void, Fault> done;
  for (std::span<const Change> left = changes; !left.empty() && done; done = check_pieces()) {
    committed_->prefetch(left[std::min(k_prefetch_items, left.size() - 1)].id);
    const Id id = left.front().id;
    const auto end = std::ranges::find_if(left, [id](const Change& change) {
      return change.id != id || change.kind != RecordKind::write;
    });
    // Consecutive writes to one id, or one other change.
    auto run = left.first(std::max<std::size_t>(end - left.begin(), 1));
    left = left.subspan(run.size());
    const Merged merged = merge && run.size() >= k_worth_sorting ? merge(run) : Merged();
    run = merged.pieces.empty() ? run : merged.rest;
    if (run.size() >= k_worth_sorting && run.size() * k_pieces_per_write >= pool_.nodes()) {
      bring_in_writes(run);
    } else {
      std::ranges::for_each(run, [&](const Change& change) { bring_in(change); });
    }
    for (const auto& [offset, piece] : merged.pieces) {
      Touched& touched = touch(id);
      grow(touched, offset + piece.length);
      overwrite(touched.rope, offset, piece.length, pool_.leaf(piece));
    }
  }
  return done;
}

std::expected<void, Fault> State::check_pieces() const {
  if (pool_.nodes() > max_pieces_ || pool_.cloned() / k_copies_a_piece > max_pieces_) {
    return std::unexpected(
        Fault{word::limit, 0, Number::decimal(max_pieces_), Number::decimal(pool_.nodes())});
  }
  return {};
}

std::expected<void, Fault> State::apply(const Record& record, std::span<const Extent> extents) {
  switch (record.kind) {
    case RecordKind::free:
      noted_.push_back({record.id, 0, 0, RecordKind::free, 0});
      break;
    case RecordKind::resize:
      noted_.push_back({record.id, record.length, 0, RecordKind::resize, 0});
      break;
    case RecordKind::write:
      note_write(record, extents);
      break;
    case RecordKind::splice:
      if (auto settled = settle(); !settled) {
        return settled;
      }
      if (auto done = splice(record, extents); !done) {
        return done;
      }
      return check_pieces();
    case RecordKind::copy:
    case RecordKind::move:
      if (auto settled = settle(); !settled) {
        return settled;
      }
      transfer(record);
      return check_pieces();
  }
  return noted_.size() < max_noted_ ? std::expected<void, Fault>() : settle();
}

}  // namespace varve::kladde
