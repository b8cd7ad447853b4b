// SPDX-License-Identifier: MIT OR Apache-2.0
// What a flush must state (section 6.5): the fold of the journal against the committed state, and
// what the dropped table pages still decide.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <vector>

#include "kladde/state/state.hpp"
#include "kladde/write/ledger.hpp"

namespace varve::kladde {

// A stretch of bytes in the file.
struct ByteSource {
  std::uint64_t address = 0;
  std::uint32_t size = 0;
  std::uint32_t next = 0;  // the source that continues its statement, in FlushPlan::sources
};

// One content statement to be.
struct PlannedContent {
  enum class Kind : std::uint8_t {
    bytes,  // a chain of sources: inline, or written to data pages
    ref,    // stands at `address` already
    zero,
  };
  std::uint32_t start = 0;
  std::uint32_t size = 0;
  Kind kind = Kind::zero;
  bool aged = false;  // bytes: from the committed state, brought together for less waste
  std::uint32_t first_source = 0;
  std::uint32_t last_source = 0;
  std::uint64_t address = 0;
  std::uint64_t end() const { return std::uint64_t{start} + size; }
};

struct ByteRange {
  std::uint32_t from = 0;
  std::uint32_t to = 0;
};

// Everything that a flush states about one id.
struct PlannedId {
  enum class Size : std::uint8_t { nothing, shrink, grow, size, star };
  Id id = 0;
  bool touched = false;
  bool exists = false;
  std::uint32_t size = 0;
  std::uint32_t contents = 0;    // how many of FlushPlan::content are its own
  std::uint32_t clearings = 0;   // the same for FlushPlan::cleared
  std::uint32_t statements = 0;  // that the flush made of it
  bool tombstone = false;
  Size size_statement = Size::nothing;  // star: the last content statement states the size too
  std::uint32_t present_kept = 0;       // statements of the id in pages that stay
  std::uint32_t older_kept = 0;         // of those, the ones older than the committed anchor
  // The statement that the size rests on stays where it is.
  bool witness_kept = false;
};

// The plans of all ids in flat arrays, each in the order of the ids.
struct FlushPlan {
  std::vector<PlannedId> ids;
  std::vector<PlannedContent> content;  // ascending and disjoint for each id
  std::vector<ByteSource> sources;
  std::vector<ByteRange> cleared;  // committed bytes that read as zero now without a statement
};

// A statement in a table page that the flush drops.
struct DroppedStatement {
  Id id = 0;
  std::uint32_t from = 0;
  std::uint32_t to = 0;  // anchors: the highest offset
  PageNumber table = 0;
};

// Committed bytes to be written anew where they are, from the start of a fragment to the end of
// one.
struct Rewrite {
  Id id = 0;
  std::uint32_t from = 0;
  std::uint32_t to = 0;
};

struct PlanRequest {
  Dialect dialect = Dialect::a;
  std::uint32_t inline_bytes = 0;
  const State& state;
  const Ledger& ledger;
  std::span<const DroppedStatement> dropped;  // every statement of the pages that go, by id
  const PageMap<bool>& dropped_pages;
  std::span<const Rewrite> rewrites;  // by id; ascending and disjoint for each
};

class FlushPlanner {
 public:
  // Nothing that the request names is owned.
  explicit FlushPlanner(const PlanRequest& request);

  // The plan for every id that the journal touched, a dropped page names or a rewrite is wanted of,
  // ascending.
  FlushPlan run();

 private:
  struct Context;
  void find_movable();
  void plan(Context& context);
  void add_bytes(Context& context, std::uint32_t start, ByteSource source, bool aged);
  void add_ref(Context& context, std::uint32_t start, const Fragment& fragment);
  PlannedContent& add_content(Context& context, std::uint32_t start, std::uint32_t size);
  void clear(Context& context, std::uint32_t from, std::uint32_t to);
  void plan_missing(Context& context);
  void plan_bytes(Context& context);
  void find_orphans(const Context& context);
  void keep(Context& context, std::uint32_t from, std::uint32_t to);
  void rewrite(Context& context, std::uint32_t from, std::uint32_t to);
  void restate(Context& context, const Fragment& fragment);
  void bring(Context& context, std::uint32_t at, const Piece& piece);
  void zero(Context& context, std::uint32_t from, std::uint32_t to);
  void plan_size_a(Context& context);
  void plan_size_b(Context& context);
  void tidy(PlannedId& plan);
  bool is_dropped(PageNumber table) const { return dropped_pages_.at(table); }

  Dialect dialect_;
  const State& state_;
  const Ledger& ledger_;
  std::span<const DroppedStatement> dropped_;
  const PageMap<bool>& dropped_pages_;
  std::span<const Rewrite> rewrites_;
  std::uint32_t inline_bytes_;
  // Stored pieces whose bytes nothing else uses: their Refs may be handed over (section 14).
  std::set<std::pair<Id, std::uint64_t>> movable_;
  std::vector<Fragment> orphans_;  // of the id at hand; see find_orphans()
  FlushPlan out_;
};

}  // namespace varve::kladde
