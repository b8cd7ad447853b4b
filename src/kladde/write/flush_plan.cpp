// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/flush_plan.hpp"

#include <algorithm>
#include <iterator>

#include "kladde/state/id_order.hpp"

namespace varve::kladde {

namespace {
// Removes the leading items that are about `id`, and returns them.
template <class Item>
std::span<const Item> take_items(std::span<const Item>& items, Id id) {
  std::size_t count = 0;
  while (count < items.size() && items[count].id == id) {
    ++count;
  }
  return std::exchange(items, items.subspan(count)).first(count);
}

// Whether the bytes of a fragment are written anew.
bool is_rewritten(std::span<const Rewrite> ranges, const Fragment& fragment) {
  if (!fragment.has_bytes()) {
    return false;
  }
  const auto after = std::ranges::upper_bound(ranges, fragment.start, {}, &Rewrite::from);
  return after != ranges.begin() && fragment.start < std::prev(after)->to;
}

}  // namespace

// What is known of the id at hand while it is planned.
struct FlushPlanner::Context {
  PlannedId& plan;
  const Allocation old;
  std::span<const DroppedStatement> dropped;
  std::span<const Rewrite> rewrites;
  RopePool::Root rope = 0;       // if the journal touched it
  bool anchor_restated = false;  // dialect A: the anchor goes, and something older stays
  std::size_t next_orphan = 0;   // kept ranges come in ascending order
};

FlushPlanner::FlushPlanner(const PlanRequest& request)
    : dialect_(request.dialect),
      state_(request.state),
      ledger_(request.ledger),
      dropped_(request.dropped),
      dropped_pages_(request.dropped_pages),
      rewrites_(request.rewrites),
      inline_bytes_(request.inline_bytes) {}

// Finds the stored pieces that are the only ones to use their bytes and have left their place.
void FlushPlanner::find_movable() {
  struct Use {
    Id source;
    std::uint64_t at;
    std::uint64_t end;
    bool in_place;
  };
  std::vector<Use> uses;
  bool any_moved = false;
  for (const auto& [id, touched] : state_.touched()) {
    state_.pool().for_range(touched.rope, 0, state_.pool().length(touched.rope),
                            [&, owner = id](std::uint32_t position, const Piece& piece) {
                              any_moved |= piece.kind == PieceKind::stored &&
                                           (piece.source != owner || piece.at != position);
                            });
  }
  if (!any_moved) {
    return;
  }
  for (const auto& [id, touched] : state_.touched()) {
    state_.pool().for_range(touched.rope, 0, state_.pool().length(touched.rope),
                            [&, owner = id](std::uint32_t position, const Piece& piece) {
                              if (piece.kind == PieceKind::stored) {
                                uses.push_back({piece.source, piece.at, piece.at + piece.length,
                                                piece.source == owner && piece.at == position});
                              }
                            });
  }
  std::ranges::sort(uses, [](const Use& a, const Use& b) {
    return a.source != b.source ? a.source < b.source : a.at < b.at;
  });
  std::uint64_t reached = 0;
  for (std::size_t i = 0; i < uses.size(); ++i) {
    const Use& use = uses[i];
    const bool first = i == 0 || uses[i - 1].source != use.source;
    const bool last = i + 1 == uses.size() || uses[i + 1].source != use.source;
    const bool alone = (first || reached <= use.at) && (last || uses[i + 1].at >= use.end);
    reached = first ? use.end : std::max(reached, use.end);
    // An untouched source still uses all its bytes.
    if (alone && !use.in_place && state_.touched().contains(use.source)) {
      movable_.emplace(use.source, use.at);
    }
  }
}

FlushPlan FlushPlanner::run() {
  find_movable();
  const IdMap<State::Touched>& all_touched = state_.touched();
  out_.ids.reserve(all_touched.size() + dropped_.size() + rewrites_.size());
  out_.content.reserve(out_.ids.capacity());
  out_.sources.reserve(out_.ids.capacity() + 2 * state_.pool().nodes());
  auto touched = all_touched.begin();
  auto ahead = std::ranges::next(touched, k_prefetch_items, all_touched.end());
  auto dropped = dropped_;
  auto rewrites = rewrites_;
  const auto next_id = [&](const auto& items) {
    if (items.size() > k_prefetch_items) {
      state_.committed().prefetch(items[k_prefetch_items].id);
    }
    return items.empty() ? UINT32_MAX : items.front().id;
  };
  while (touched != all_touched.end() || !dropped.empty() || !rewrites.empty()) {
    PlannedId& planned = out_.ids.emplace_back();
    const Id other = std::min(next_id(dropped), next_id(rewrites));
    planned.touched = touched != all_touched.end() && touched->first <= other;
    const Id id = planned.id = planned.touched ? touched->first : other;
    Context context{planned, state_.committed().at(id), take_items(dropped, id),
                    take_items(rewrites, id)};
    planned.exists = context.old.exists;
    if (planned.touched) {
      context.rope = touched->second.rope;
      planned.exists = touched->second.exists;
      ++touched;
      if (ahead != all_touched.end()) {
        state_.committed().prefetch((ahead++)->first);
      }
    }
    plan(context);
  }
  return std::move(out_);
}

// A Zero, unless the caller makes something else of it.
PlannedContent& FlushPlanner::add_content(Context& context, std::uint32_t start,
                                          std::uint32_t size) {
  PlannedContent& content = out_.content.emplace_back();
  ++context.plan.contents;
  content.start = start;
  content.size = size;
  return content;
}

// Plans a copy of the source at `start`.
void FlushPlanner::add_bytes(Context& context, std::uint32_t start, ByteSource source, bool aged) {
  const auto index = static_cast<std::uint32_t>(out_.sources.size());
  source.next = index + 1;
  out_.sources.push_back(source);
  if (context.plan.contents == 0 || out_.content.back().kind != PlannedContent::Kind::bytes ||
      out_.content.back().end() != start) {
    PlannedContent& fresh = add_content(context, start, 0);
    fresh.kind = PlannedContent::Kind::bytes;
    fresh.aged = true;
    fresh.first_source = index;
  }
  PlannedContent& content = out_.content.back();
  content.size += source.size;
  content.aged = content.aged && aged;
  content.last_source = index;
}

void FlushPlanner::add_ref(Context& context, std::uint32_t start, const Fragment& fragment) {
  PlannedContent& content = add_content(context, start, fragment.size);
  content.kind = PlannedContent::Kind::ref;
  content.address = fragment.address;
}

void FlushPlanner::clear(Context& context, std::uint32_t from, std::uint32_t to) {
  out_.cleared.push_back({from, to});
  ++context.plan.clearings;
}

void FlushPlanner::plan(Context& context) {
  const Allocation& old = context.old;
  PlannedId& plan = context.plan;
  plan.size = plan.touched ? state_.pool().length(context.rope) : old.size;
  plan.present_kept = old.present - static_cast<std::uint32_t>(context.dropped.size());
  plan.older_kept = old.older;
  if (old.anchor_table != k_no_table && !context.dropped.empty()) {
    const std::uint64_t anchor_epoch = ledger_.epoch_of(old.anchor_table);
    for (const DroppedStatement& statement : context.dropped) {
      // Dialect B's anchor is the Tombstone; everything else of the id counts as older.
      const bool older = dialect_ == Dialect::a ? ledger_.epoch_of(statement.table) < anchor_epoch
                                                : statement.table != old.anchor_table;
      plan.older_kept -= older ? 1 : 0;
    }
    context.anchor_restated = is_dropped(old.anchor_table) && plan.older_kept > 0;
  }
  if (!plan.exists) {
    return plan_missing(context);
  }
  plan_bytes(context);
  tidy(plan);
  if (dialect_ == Dialect::a) {
    plan_size_a(context);
  } else {
    plan_size_b(context);
  }
}

void FlushPlanner::plan_missing(Context& context) {
  PlannedId& plan = context.plan;
  plan.tombstone = context.old.exists ? plan.present_kept > 0 : context.anchor_restated;
  if (context.old.size > 0) {
    clear(context, 0, context.old.size);
  }
}

void FlushPlanner::plan_bytes(Context& context) {
  const PlannedId& plan = context.plan;
  if (const Fragment* whole = context.old.whole(); whole != nullptr && !plan.touched) {
    if (!context.rewrites.empty()) {
      add_bytes(context, 0, {whole->address, whole->size}, true);
    } else if (is_dropped(whole->table)) {
      restate(context, *whole);
    }
    return;
  }
  if (const Piece* only = state_.pool().only(context.rope);
      only != nullptr && only->kind == PieceKind::literal) {
    return bring(context, 0, *only);
  }
  find_orphans(context);
  if (!plan.touched) {
    return keep(context, 0, plan.size);
  }
  state_.pool().for_range(context.rope, 0, plan.size, [&](std::uint32_t at, const Piece& piece) {
    if (piece.kind == PieceKind::zero) {
      zero(context, at, at + piece.length);
    } else if (piece.kind == PieceKind::stored && piece.source == plan.id && piece.at == at) {
      keep(context, at, at + piece.length);
    } else {
      bring(context, at, piece);
    }
  });
}

// Finds the committed fragments whose statements are dropped and whose bytes are not rewritten, in
// order. Visits each fragment once, however the statements overlap.
void FlushPlanner::find_orphans(const Context& context) {
  orphans_.clear();
  std::vector<DroppedStatement> dropped;
  std::ranges::copy_if(
      context.dropped, std::back_inserter(dropped), [&](const DroppedStatement& one) {
        return ledger_.table(one.table).live > 0;  // otherwise no fragment rests on it
      });
  std::ranges::sort(dropped, {}, &DroppedStatement::from);
  std::uint64_t done = 0;
  for (const DroppedStatement& statement : dropped) {
    context.old.fragments.for_range(
        std::max<std::uint64_t>(done, statement.from), statement.to, [&](const Fragment& fragment) {
          if (is_dropped(fragment.table) && !is_rewritten(context.rewrites, fragment)) {
            orphans_.push_back(fragment);
          }
          done = fragment.end();
        });
  }
}

// Bytes that stay where they are: what dropped pages decide of them is stated again, and what is to
// be rewritten is.
void FlushPlanner::keep(Context& context, std::uint32_t from, std::uint32_t to) {
  for (std::size_t& next = context.next_orphan; next < orphans_.size() && orphans_[next].start < to;
       ++next) {
    const Fragment& orphan = orphans_[next];
    if (orphan.end() > from) {
      restate(context, orphan.clipped(from, to));
    }
    if (orphan.end() > to) {
      break;  // the next kept range may have more of it
    }
  }
  rewrite(context, from, to);
}

void FlushPlanner::rewrite(Context& context, std::uint32_t from, std::uint32_t to) {
  auto range = std::ranges::upper_bound(context.rewrites, from, {}, &Rewrite::to);
  for (; range != context.rewrites.end() && range->from < to; ++range) {
    const std::uint32_t first = std::max(from, range->from);
    const std::uint32_t end = std::min(to, range->to);
    context.old.fragments.for_range(first, end, [&](const Fragment& whole) {
      if (!whole.has_bytes()) {
        return;
      }
      const Fragment fragment = whole.clipped(first, end);
      add_bytes(context, fragment.start, {fragment.address, fragment.size}, true);
    });
  }
}

void FlushPlanner::restate(Context& context, const Fragment& fragment) {
  switch (fragment.kind) {
    case FragmentKind::ref:
      return add_ref(context, fragment.start, fragment);
    case FragmentKind::in_line:
      return add_bytes(context, fragment.start, {fragment.address, fragment.size}, true);
    case FragmentKind::zero:
    case FragmentKind::denied:
      return zero(context, fragment.start, static_cast<std::uint32_t>(fragment.end()));
  }
}

// Bytes that come from elsewhere: the journal, or another place of the committed state.
void FlushPlanner::bring(Context& context, std::uint32_t at, const Piece& piece) {
  if (piece.kind == PieceKind::merged) {
    return add_bytes(context, at, {k_merged_address + piece.at, piece.length}, false);
  }
  if (piece.kind == PieceKind::literal) {
    for_stream_parts(piece.at, piece.length,
                     [&](std::uint32_t skip, std::uint32_t size, std::uint64_t address) {
                       add_bytes(context, at + skip, {address, size}, false);
                     });
    return;
  }
  const bool movable = movable_.contains({piece.source, piece.at});
  const auto source = state_.committed().find(piece.source);
  const std::span<const Rewrite> rewrites =
      std::ranges::equal_range(rewrites_, piece.source, {}, &Rewrite::id);
  const std::uint64_t begin = piece.at;
  const std::uint64_t end = piece.at + piece.length;
  std::uint64_t done = begin;
  const auto here = [&](std::uint64_t position) {
    return at + static_cast<std::uint32_t>(position - begin);
  };
  if (source != state_.committed().end()) {
    source->second.fragments.for_range(begin, end, [&](const Fragment& whole) {
      const Fragment fragment = whole.clipped(begin, end);
      if (!fragment.has_bytes()) {
        return;
      }
      if (fragment.start > done) {
        zero(context, here(done), here(fragment.start));
      }
      if (movable && fragment.kind == FragmentKind::ref && fragment.size > inline_bytes_ &&
          !is_rewritten(rewrites, whole)) {
        add_ref(context, here(fragment.start), fragment);
      } else {
        add_bytes(context, here(fragment.start), {fragment.address, fragment.size}, false);
      }
      done = fragment.end();
    });
  }
  if (done < end) {
    zero(context, here(done), here(end));
  }
}

// Bytes that read as zero now: stated only where something else would decide them otherwise, or
// where dialect B wants every byte covered.
void FlushPlanner::zero(Context& context, std::uint32_t from, std::uint32_t to) {
  const bool always = dialect_ == Dialect::b;
  const std::uint32_t old_end = std::clamp(context.old.size, from, to);
  context.old.fragments.for_range(from, old_end, [&](const Fragment& whole) {
    const Fragment fragment = whole.clipped(from, old_end);
    const bool goes = is_dropped(fragment.table);
    if (!goes && !fragment.has_bytes()) {
      return;  // zero already, and stays stated so
    }
    const auto end = static_cast<std::uint32_t>(fragment.end());
    if (always || context.plan.present_kept > 0) {
      add_content(context, fragment.start, end - fragment.start);
    } else {
      clear(context, fragment.start, end);
    }
  });
  if (old_end < to && (always || context.anchor_restated)) {
    add_content(context, old_end, to - old_end);
  }
}

// Sorts the content and joins what follows each other.
void FlushPlanner::tidy(PlannedId& plan) {
  if (plan.contents <= 1) {
    return;
  }
  const std::span contents = std::span(out_.content).last(plan.contents);
  if (!std::ranges::is_sorted(contents, {}, &PlannedContent::start)) {
    std::ranges::sort(contents, {}, &PlannedContent::start);
  }
  plan.contents = 1;
  for (const PlannedContent& content : contents.subspan(1)) {
    PlannedContent& last = contents[plan.contents - 1];
    if (content.start < last.end()) {
      continue;  // statements of a foreign page that claim a byte twice
    }
    if (last.end() != content.start || last.kind != content.kind ||
        content.kind == PlannedContent::Kind::ref) {
      contents[plan.contents++] = content;
      continue;
    }
    last.size += content.size;
    last.aged = last.aged && content.aged;
    if (content.kind == PlannedContent::Kind::bytes) {
      out_.sources[std::exchange(last.last_source, content.last_source)].next =
          content.first_source;
    }
  }
  out_.content.resize(out_.content.size() - contents.size() + plan.contents);
}

void FlushPlanner::plan_size_a(Context& context) {
  PlannedId& plan = context.plan;
  const Allocation& old = context.old;
  const bool lowered = old.exists && plan.size < old.size;
  if (lowered) {
    clear(context, plan.size, old.size);
  }
  if ((lowered && plan.present_kept > 0) || context.anchor_restated) {
    plan.size_statement = PlannedId::Size::shrink;
    return;
  }
  const Fragment* last = plan.size > 0 && old.exists ? old.fragments.at(plan.size - 1) : nullptr;
  const bool last_was_content = last != nullptr && last->kind != FragmentKind::denied;
  if (plan.size > 0 && plan.contents > 0 && out_.content.back().end() == plan.size) {
    return;
  }
  if (last_was_content && !is_dropped(last->table)) {
    return;
  }
  // Without a witness of its own the size rests on content, or on the anchor.
  const bool anchor_says = old.witness_table == k_no_table && !last_was_content &&
                           old.anchor_table != k_no_table && !is_dropped(old.anchor_table);
  const bool witness_stays = old.witness_table != k_no_table && !is_dropped(old.witness_table);
  if (old.exists && plan.size == old.size && (anchor_says || witness_stays)) {
    plan.witness_kept = true;
    return;
  }
  plan.size_statement = PlannedId::Size::grow;
}

void FlushPlanner::plan_size_b(Context& context) {
  PlannedId& plan = context.plan;
  const Allocation& old = context.old;
  if (old.exists && plan.size < old.size) {
    clear(context, plan.size, old.size);
  }
  if (plan.contents > 0 && out_.content.back().end() == plan.size) {
    // Costs nothing, also where it was stated before: that statement's page may go then.
    plan.size_statement = PlannedId::Size::star;
    return;
  }
  const bool stays = old.exists && plan.size == old.size && old.witness_table != k_no_table &&
                     !is_dropped(old.witness_table);
  if (stays) {
    plan.witness_kept = true;
    return;
  }
  plan.size_statement = PlannedId::Size::size;
}

}  // namespace varve::kladde
