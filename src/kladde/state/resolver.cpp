// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/state/resolver.hpp"

#include <algorithm>
#include <queue>

#include "base/assert.hpp"
#include "kladde/state/id_order.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_unbounded = UINT64_MAX;

bool is_anchor(const Statement& statement) {
  return statement.kind == StatementKind::shrink || statement.kind == StatementKind::tombstone;
}

// A stretch of bytes that a statement matches.
struct Interval {
  std::uint64_t start;
  std::uint64_t end;
  std::uint64_t epoch;
  const Statement* statement;
};

// Newest first; of one epoch the later statement, so that the outcome does not depend on the order
// of the heap.
struct Weaker {
  bool operator()(const Interval& a, const Interval& b) const {
    if (a.epoch != b.epoch) {
      return a.epoch < b.epoch;
    }
    return a.statement < b.statement;
  }
};

Fragment fragment_of(const Interval& winner, std::uint64_t from, std::uint64_t to,
                     std::span<const TablePage> pages) {
  const Statement& statement = *winner.statement;
  Fragment out;
  out.start = static_cast<std::uint32_t>(from);
  out.size = static_cast<std::uint32_t>(to - from);
  out.table = pages[statement.table].page;
  switch (statement.kind) {
    case StatementKind::ref:
      out.kind = FragmentKind::ref;
      break;
    case StatementKind::in_line:
      out.kind = FragmentKind::in_line;
      break;
    case StatementKind::zero:
      out.kind = FragmentKind::zero;
      break;
    default:
      out.kind = FragmentKind::denied;
      break;
  }
  if (out.has_bytes()) {
    out.address = statement.address + (from - winner.start);
  }
  return out;
}

// Sweeps the intervals (sorted by start) up to `size`: the winner changes only where an interval
// starts or ends.
std::vector<Fragment> sweep(std::span<const Interval> intervals, std::uint64_t size,
                            std::span<const TablePage> pages) {
  std::vector<Fragment> out;
  std::priority_queue<Interval, std::vector<Interval>, Weaker> open;
  std::size_t next = 0;
  std::uint64_t at = 0;
  const Statement* last = nullptr;  // the winner of the stretch before, if it touches
  while (at < size) {
    for (; next < intervals.size() && intervals[next].start <= at; ++next) {
      open.push(intervals[next]);
    }
    while (!open.empty() && open.top().end <= at) {
      open.pop();
    }
    std::uint64_t until = next < intervals.size() ? intervals[next].start : k_unbounded;
    if (open.empty()) {
      at = std::min(until, size);
      last = nullptr;
      continue;
    }
    const Interval& winner = open.top();
    until = std::min({until, winner.end, size});
    if (winner.statement == last) {
      out.back().size += static_cast<std::uint32_t>(until - at);
    } else {
      out.push_back(fragment_of(winner, at, until, pages));
      last = winner.statement;
    }
    at = until;
  }
  return out;
}

class OneId {
 public:
  OneId(std::span<const Statement> statements, std::span<const TablePage> pages, Dialect dialect)
      : statements_(statements), pages_(pages), dialect_(dialect) {}

  Resolution run() {
    Resolution out;
    Allocation& allocation = out.allocation;
    allocation.present = static_cast<std::uint32_t>(statements_.size());
    find_existence(allocation);
    if (dialect_ == Dialect::a) {
      find_size_a(allocation);
    } else {
      out.fault = find_size_b(allocation);
    }
    if (allocation.exists && allocation.size > 0) {
      fill(allocation, out.fault);
    }
    if (dialect_ == Dialect::a) {
      find_witness(allocation);
    }
    return out;
  }

 private:
  std::uint64_t epoch(const Statement& statement) const { return pages_[statement.table].epoch; }
  PageNumber page(const Statement& statement) const { return pages_[statement.table].page; }

  void find_existence(Allocation& out) {
    std::uint64_t newest = 0;
    for (const Statement& statement : statements_) {
      newest = std::max(newest, epoch(statement));
    }
    out.exists = std::none_of(statements_.begin(), statements_.end(), [&](const Statement& s) {
      return s.kind == StatementKind::tombstone && epoch(s) == newest;
    });
  }

  void find_size_a(Allocation& out) {
    for (const Statement& statement : statements_) {
      if (is_anchor(statement) && (anchor_ == nullptr || epoch(statement) >= epoch(*anchor_))) {
        anchor_ = &statement;
      }
    }
    for (const Statement& statement : statements_) {
      if (anchor_ != nullptr && epoch(statement) < epoch(*anchor_)) {
        ++out.older;
      }
    }
    if (anchor_ != nullptr && out.older > 0) {
      out.anchor_table = page(*anchor_);
    }
    if (!out.exists) {
      return;
    }
    std::uint64_t size = anchor_ != nullptr ? anchor_->offset : 0;
    for (const Statement& statement : statements_) {
      if (!is_anchor(statement) && counts(statement)) {
        size = std::max(size, statement.end());
      }
    }
    out.size = static_cast<std::uint32_t>(size);
  }

  // Whether a statement is new enough to speak about the size.
  bool counts(const Statement& statement) const {
    return anchor_ == nullptr || epoch(statement) > epoch(*anchor_);
  }

  std::optional<Fault> find_size_b(Allocation& out) {
    const Statement* newest = nullptr;
    std::optional<Fault> fault;
    for (const Statement& statement : statements_) {
      const bool states = statement.sizing || statement.kind == StatementKind::size ||
                          statement.kind == StatementKind::tombstone;
      if (!states) {
        continue;
      }
      if (newest == nullptr || epoch(statement) > epoch(*newest)) {
        newest = &statement;
        fault.reset();
      } else if (epoch(statement) == epoch(*newest)) {
        fault = Fault{word::two_sizes, statement.position, {}, {}};
      }
    }
    if (newest != nullptr && newest->kind == StatementKind::tombstone) {
      if (!out.exists) {
        out.anchor_table = page(*newest);
        out.older = out.present - 1;
      }
      return fault;
    }
    if (newest != nullptr && out.exists) {
      out.size = static_cast<std::uint32_t>(newest->end());
      out.witness_table = page(*newest);
    }
    return fault;
  }

  void fill(Allocation& out, std::optional<Fault>& fault) {
    std::vector<Interval> intervals;
    intervals.reserve(statements_.size());
    for (const Statement& statement : statements_) {
      const std::uint64_t from = statement.offset;
      if (statement.is_content() && statement.size > 0) {
        intervals.push_back({from, statement.end(), epoch(statement), &statement});
      } else if (dialect_ == Dialect::a && is_anchor(statement)) {
        intervals.push_back({from, k_unbounded, epoch(statement), &statement});
      }
    }
    std::sort(intervals.begin(), intervals.end(),
              [](const Interval& a, const Interval& b) { return a.start < b.start; });
    std::vector<Fragment> fragments = sweep(intervals, out.size, pages_);
    if (dialect_ == Dialect::a && anchor_ != nullptr && out.older == 0) {
      // An anchor over nothing older denies nothing: its bytes are zero anyway.
      std::erase_if(fragments, [&](const Fragment& fragment) {
        return fragment.kind == FragmentKind::denied && fragment.table == page(*anchor_);
      });
    }
    out.fragments.assign(fragments);
    if (dialect_ == Dialect::b && !fault && out.fragments.covered() != out.size) {
      std::uint64_t covered_to = 0;
      for (const Fragment& fragment : fragments) {
        if (fragment.start != covered_to) {
          break;
        }
        covered_to = fragment.end();
      }
      fault = Fault{word::uncovered, covered_to, Number::decimal(out.size),
                    Number::decimal(covered_to)};
    }
  }

  // The statement that the size rests on, where no content fragment ends at it.
  void find_witness(Allocation& out) {
    if (!out.exists) {
      return;
    }
    if (out.size > 0) {
      const Fragment* last = out.fragments.at(out.size - 1);
      if (last != nullptr && last->kind != FragmentKind::denied) {
        return;
      }
    }
    if (anchor_ != nullptr && anchor_->kind == StatementKind::shrink &&
        anchor_->offset == out.size) {
      if (out.anchor_table == k_no_table) {
        out.witness_table = page(*anchor_);
      }
      return;
    }
    for (const Statement& statement : statements_) {
      if (!is_anchor(statement) && counts(statement) && statement.end() == out.size) {
        out.witness_table = page(statement);
      }
    }
  }

  std::span<const Statement> statements_;
  std::span<const TablePage> pages_;
  Dialect dialect_;
  const Statement* anchor_ = nullptr;
};

// The commonest case, without a sweep: the newest content statement has all the bytes. Returns
// false for any other.
bool resolve_whole(std::span<const Statement> statements, std::span<const TablePage> pages,
                   Dialect dialect, Allocation& out) {
  const auto epoch = [&](const Statement& statement) { return pages[statement.table].epoch; };
  const Statement* newest = nullptr;
  const Statement* anchor = nullptr;
  for (const Statement& statement : statements) {
    const Statement*& best = is_anchor(statement) ? anchor : newest;
    best = best == nullptr || epoch(statement) >= epoch(*best) ? &statement : best;
  }
  if (newest == nullptr || newest->offset != 0 || newest->size == 0 ||
      (dialect == Dialect::b && (statements.size() > 1 || !newest->sizing))) {
    return false;
  }
  if (anchor != nullptr && epoch(*anchor) >= epoch(*newest) && anchor->offset != newest->size) {
    return false;
  }
  out.older = 0;
  for (const Statement& statement : statements) {
    if (anchor != nullptr && epoch(statement) < epoch(*anchor)) {
      ++out.older;
      if (is_anchor(statement) && epoch(statement) >= epoch(*newest) &&
          statement.offset < newest->size) {
        return false;
      }
    } else if (statement.end() > newest->size || (is_anchor(statement) && &statement != anchor)) {
      return false;
    }
  }
  out.size = newest->size;
  out.exists = true;
  out.present = static_cast<std::uint32_t>(statements.size());
  out.anchor_table = out.older > 0 ? pages[anchor->table].page : k_no_table;
  out.witness_table = dialect == Dialect::b ? pages[newest->table].page : k_no_table;
  out.fragments = FragmentList(fragment_of({0, out.size, 0, newest}, 0, out.size, pages));
  return true;
}

// As order_by(). The table of one large save is a few ascending runs, which are cheaper to merge.
std::vector<std::uint32_t> order_by_id(std::span<const Statement> statements) {
  constexpr std::size_t k_max_merged_runs = 8;
  struct Run {
    std::uint32_t next;
    std::uint32_t end;
  };
  std::vector<Run> runs;
  for (auto first = statements.begin(); first != statements.end();) {
    if (runs.size() == k_max_merged_runs) {
      return order_by(statements, &Statement::id);
    }
    const auto end = std::ranges::is_sorted_until(first, statements.end(), {}, &Statement::id);
    runs.push_back({static_cast<std::uint32_t>(first - statements.begin()),
                    static_cast<std::uint32_t>(end - statements.begin())});
    first = end;
  }
  const auto rank_of = [&](const Run& run) { return std::pair(statements[run.next].id, run.next); };
  std::vector<std::uint32_t> order(statements.size());
  for (auto out = order.begin(); !runs.empty();) {
    std::ranges::sort(runs, {}, rank_of);
    Run& run = runs.front();
    do {
      *out++ = run.next++;
    } while (run.next != run.end && (runs.size() == 1 || rank_of(run) < rank_of(runs[1])));
    if (run.next == run.end) {
      runs.erase(runs.begin());
    }
  }
  return order;
}

}  // namespace

Resolution resolve(std::span<const Statement> statements, std::span<const TablePage> pages,
                   Dialect dialect) {
  VARVE_ASSERT(!statements.empty());
  Resolution out;
  if (!resolve_whole(statements, pages, dialect, out.allocation)) {
    out = OneId(statements, pages, dialect).run();
  }
  return out;
}

Result<void> resolve_all(const TableTree& tree, Dialect dialect, Allocations& simple,
                         const TakeResolution& take) {
  const std::vector<std::uint32_t> order = order_by_id(tree.statements);
  std::vector<Statement> group;
  for (std::size_t i = 0; i < order.size();) {
    const Statement& first = tree.statements[order[i]];
    const Id id = first.id;
    if (first.kind == StatementKind::in_line && first.offset == 0 && first.size > 0 &&
        (dialect == Dialect::a || first.sizing) &&
        (i + 1 == order.size() || tree.statements[order[i + 1]].id != id)) {
      __builtin_prefetch(
          &tree.statements[order[std::min(i + 2 * k_prefetch_items, order.size() - 1)]]);
      simple.add_inline(id, first.address, first.size, dialect == Dialect::b);
      ++i;
      continue;
    }
    group.clear();
    for (; i < order.size() && tree.statements[order[i]].id == id; ++i) {
      __builtin_prefetch(
          &tree.statements[order[std::min(i + 2 * k_prefetch_items, order.size() - 1)]]);
      group.push_back(tree.statements[order[i]]);
    }
    VARVE_TRY(take(id, resolve(group, tree.pages, dialect)));
  }
  return {};
}

}  // namespace varve::kladde
