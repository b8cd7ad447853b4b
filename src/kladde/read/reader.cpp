// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/reader.hpp"

#include <algorithm>

#include "kladde/read/data_pages.hpp"
#include "kladde/read/span_revision.hpp"
#include "kladde/state/id_order.hpp"
#include "kladde/state/resolver.hpp"

namespace varve::kladde {

namespace {

std::string id_text(Id id) { return "allocation " + std::to_string(id); }

// For trial loads: passes on the errors that say nothing about the file's content.
Result<bool> is_damage(const Error& error) {
  if (error.code == ErrorCode::io || error.code == ErrorCode::locked) {
    return std::unexpected(error);
  }
  return error.code == ErrorCode::damaged;
}

// A quick test that spares nearly all stores of dialect A a second load. Refs and Tombstones are
// encoded alike in both dialects and state no size in B, so only a page with other statements can
// make the file a store of B, and all such pages must decode.
Result<bool> may_be_dialect_b(const io::File& file, const World& world) {
  PageReader pages(file, world.page_count);
  const auto differs = [](const Statement& statement) {
    return statement.kind != StatementKind::ref && statement.kind != StatementKind::tombstone;
  };
  bool any = false;
  for (const TablePage& table : world.tree.pages) {
    const auto statements = std::span(world.tree.statements);
    if (std::ranges::none_of(statements.subspan(table.first_statement, table.statement_count),
                             differs)) {
      continue;
    }
    any = true;
    VARVE_ASSIGN(const base::ByteSpan page, pages.page(table.page));
    TableDecoder decoder(
        page.subspan(content_address(table.page) % k_page_bytes, table.content_bytes), Dialect::b);
    auto child = decoder.next_child();
    while (child && *child) {
      child = decoder.next_child();
    }
    auto statement = decoder.next_statement();
    while (statement && *statement) {
      statement = decoder.next_statement();
    }
    if (!child || !statement) {
      return false;
    }
  }
  return any;
}

// Where the bytes of every allocation are stored; equal for worlds that read alike.
std::vector<std::array<std::uint64_t, 4>> stored_ranges(const World& world) {
  std::vector<std::array<std::uint64_t, 4>> ranges;
  for (const auto& [id, allocation] : world.allocations) {
    if (allocation.exists) {
      ranges.push_back({id, allocation.size, 0, 0});
      for_fragment_runs(&allocation.fragments, 0, allocation.size,
                        [&, owner = id](const ByteRun& run) {
                          if (!run.zero) {
                            ranges.push_back({owner, run.start, run.size, run.address});
                          }
                        });
    }
  }
  return ranges;
}

class WorldLoad {
 public:
  WorldLoad(const io::File& file, const LoadRequest& request, const Policy& policy)
      : file_(file), request_(request), policy_(policy) {}

  // The first step: reads the header slots.
  Result<void> begin() {
    VARVE_ASSIGN(const io::FileIdentity identity, file_.identity());
    world_.file_bytes = identity.size_bytes;
    world_.page_count = std::min(identity.size_bytes / k_page_bytes, k_max_pages);
    VARVE_ASSIGN(world_.slots, read_slots_for(file_, request_));
    return {};
  }

  // Complains and returns true if the file is of the span revision.
  Result<bool> reject_span_revision() const {
    PageReader pages(file_, world_.page_count);
    VARVE_ASSIGN(const SpanEvidence evidence,
                 find_span_evidence(pages, world_.slots, request_.max_memory_bytes));
    VARVE_ASSIGN(const bool is_confirmed, confirms(evidence));
    if (!is_confirmed) {
      return false;
    }
    Finding finding;
    finding.code = word::revision;
    finding.verdict = Verdict::unknown;
    finding.offset = world_.slots.governing.value_or(0) * k_page_bytes;
    finding.length = k_page_bytes;
    finding.unit = "header";
    finding.message =
        evidence != SpanEvidence::parses
            ? "the file uses the span revision of kladde, for which this build "
              "supports only info, verify, cat, get --root, explain, backup and repair"
            : k_no_known_span_schema;
    VARVE_TRY(policy_.complain(std::move(finding)));
    return true;
  }

  Result<std::optional<World>> run() {
    VARVE_ASSIGN(const auto slot,
                 choose_slot(world_.slots, world_.file_bytes, request_.generation, policy_));
    if (!slot) {
      return std::nullopt;
    }
    world_.slot = *slot;
    world_.header = world_.slots.slot[*slot].header;
    PageReader pages(file_, world_.page_count);
    VARVE_ASSIGN(auto tree, walk_tables(pages, world_.slots, *slot,
                                        {request_.dialect, request_.max_memory_bytes}, policy_));
    if (!tree) {
      return std::nullopt;
    }
    world_.tree = *std::move(tree);
    world_.bytes_checked = world_.tree.pages.size() * k_page_bytes;
    VARVE_TRY(
        resolve_all(world_.tree, request_.dialect, world_.allocations,
                    [&](Id id, const Resolution& resolution) { return take(id, resolution); }));
    collect_data_uses();
    if (request_.check_data) {
      VARVE_TRY(check_data_pages(file_, request_, policy_, world_));
    }
    return std::move(world_);
  }

  // Whether the evidence shows a file of the span revision, given how it reads as allocations.
  Result<bool> confirms(SpanEvidence evidence) const {
    switch (evidence) {
      case SpanEvidence::none:
        return false;
      case SpanEvidence::proven:
        return true;
      case SpanEvidence::parses_in_part:
        return is_malformed_in_both_dialects();
      case SpanEvidence::parses:
      case SpanEvidence::parses_without_schema:
        break;
    }
    return breaks_dialect();
  }

 private:
  // A lost table page breaks every reading, so only the intact ones can tell the revisions apart.
  Result<bool> is_malformed_in_both_dialects() const {
    Slots slots = world_.slots;
    mend_slots(slots);
    for (const Dialect dialect : {Dialect::a, Dialect::b}) {
      PageReader pages(file_, world_.page_count);
      FindingList findings;
      VARVE_TRY(walk_tables(pages, slots, slots.governing.value_or(0),
                            {dialect, request_.max_memory_bytes}, Policy::report(findings)));
      if (std::ranges::count(findings.findings(), word::table_page, &Finding::code) == 0) {
        return false;
      }
    }
    return true;
  }

  // Whether the newest table or journal is invalid in the dialect that was asked for.
  Result<bool> breaks_dialect() const {
    LoadRequest request;
    request.dialect = request_.dialect;
    request.check_data = false;
    request.mend_slots = true;
    request.max_memory_bytes = request_.max_memory_bytes;
    const Policy strict = Policy::strict(file_.path());
    WorldLoad load(file_, request, strict);
    VARVE_TRY(load.begin());
    const auto world = load.run();
    if (!world) {
      return is_damage(world.error());
    }
    const auto journal = read_journal(file_, **world, request, strict, {});
    if (!journal) {
      VARVE_TRY(is_damage(journal.error()));
      return journal.error().reason == word::transaction;
    }
    return find_unsized(**world, request.dialect).has_value();
  }

  Result<void> take(Id id, const Resolution& resolution) {
    if (resolution.fault && world_.tree.complete) {
      Finding finding;
      finding.code = resolution.fault->word;
      finding.offset = std::uint64_t{world_.slot} * k_page_bytes;
      finding.unit = "allocation";
      finding.index = id;
      finding.expected = resolution.fault->expected;
      finding.actual = resolution.fault->actual;
      finding.message = finding.code == word::uncovered
                            ? id_text(id) + ": byte " + std::to_string(resolution.fault->offset) +
                                  " is covered by no statement"
                            : id_text(id) + ": two statements of one epoch state its size";
      VARVE_TRY(policy_.complain(std::move(finding)));
    }
    std::vector<Fragment> outside;
    resolution.allocation.fragments.for_each([&](const Fragment& fragment) {
      if (fragment.kind != FragmentKind::ref) {
        return;
      }
      const std::uint64_t page = fragment.address / k_page_bytes;
      if (page < k_first_free_page || page >= world_.page_count) {
        outside.push_back(fragment);
        return;
      }
      const auto first = static_cast<std::uint16_t>(fragment.address % k_page_bytes);
      add_use({static_cast<PageNumber>(page), first,
               static_cast<std::uint16_t>(first + fragment.size)});
    });
    for (const Fragment& fragment : outside) {
      VARVE_TRY(complain_outside(id, fragment));
    }
    world_.allocations.put(id, resolution.allocation);
    return {};
  }

  Result<void> complain_outside(Id id, const Fragment& fragment) {
    const std::uint64_t page = fragment.address / k_page_bytes;
    return policy_.complain(page_finding(
        fragment.table, "table page",
        {word::reference, 0, Number::decimal(world_.page_count), Number::decimal(page)},
        id_text(id) + ": bytes " + std::to_string(fragment.start) + " to " +
            std::to_string(fragment.end()) + " refer to page " + std::to_string(page) +
            ", which is not in the file"));
  }

  // Neighbours in id order are mostly neighbours in a page.
  void add_use(const DataUse& use) {
    auto& uses = world_.data_uses;
    if (!uses.empty() && uses.back().page == use.page) {
      uses.back().first = std::min(uses.back().first, use.first);
      uses.back().end = std::max(uses.back().end, use.end);
    } else {
      uses.push_back(use);
    }
  }

  void collect_data_uses() {
    const std::vector<DataUse> found = std::move(world_.data_uses);
    auto& uses = world_.data_uses = {};
    uses.reserve(found.size());
    for (const std::uint32_t index : order_by(std::span(found), &DataUse::page)) {
      add_use(found[index]);
    }
    for (const DataUse& use : uses) {
      world_.data_pages.insert(use.page);
    }
  }

  const io::File& file_;
  const LoadRequest& request_;
  const Policy& policy_;
  World world_;
};

}  // namespace

Result<std::optional<World>> load_world(const io::File& file, const LoadRequest& request,
                                        const Policy& policy) {
  WorldLoad load(file, request, policy);
  VARVE_TRY(load.begin());
  VARVE_ASSIGN(const bool rejected, load.reject_span_revision());
  if (rejected) {
    return std::nullopt;
  }
  return load.run();
}

Result<bool> is_typed_span_file(const io::File& file, std::uint64_t max_memory_bytes) {
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  VARVE_ASSIGN(const Slots slots, read_slots(file));
  PageReader pages(file, std::min(identity.size_bytes / k_page_bytes, k_max_pages));
  VARVE_ASSIGN(const SpanEvidence evidence, find_span_evidence(pages, slots, max_memory_bytes));
  if (evidence == SpanEvidence::none || evidence == SpanEvidence::parses) {
    return false;
  }
  LoadRequest request;
  request.max_memory_bytes = max_memory_bytes;
  const Policy strict = Policy::strict(file.path());
  WorldLoad load(file, request, strict);
  VARVE_TRY(load.begin());
  return load.confirms(evidence);
}

Result<void> refuse_span_revision(const io::File& file, Dialect dialect) {
  LoadRequest request;
  VARVE_ASSIGN(const bool readable, is_typed_span_file(file, request.max_memory_bytes));
  if (readable) {
    return {};
  }
  request.dialect = dialect;
  const Policy strict = Policy::strict(file.path());
  WorldLoad load(file, request, strict);
  VARVE_TRY(load.begin());
  VARVE_TRY(load.reject_span_revision());
  return {};
}

Result<bool> is_ambiguous(const io::File& file, const World& world, const LoadRequest& request) {
  VARVE_ASSIGN(const bool possible, may_be_dialect_b(file, world));
  if (!possible) {
    return false;
  }
  LoadRequest as_b = request;
  as_b.dialect = Dialect::b;
  as_b.check_data = false;
  const auto other = load_world(file, as_b, Policy::strict(file.path()));
  if (!other) {
    VARVE_TRY(is_damage(other.error()));
    return false;
  }
  return !find_unsized(**other, Dialect::b) && stored_ranges(**other) != stored_ranges(world);
}

std::optional<Id> find_unsized(const World& world, Dialect dialect) {
  if (dialect == Dialect::a || !world.tree.complete) {
    return std::nullopt;
  }
  const auto unsized = std::ranges::find_if(world.allocations, [](const auto& entry) {
    return entry.second.exists && entry.second.witness_table == k_no_table;
  });
  return unsized == world.allocations.end() ? std::nullopt : std::optional(unsized->first);
}

Result<void> check_writable(const World& world, Dialect dialect, const std::string& path) {
  const auto id = find_unsized(world, dialect);
  if (!id) {
    return {};
  }
  Error error;
  error.code = ErrorCode::unsupported;
  error.path = path;
  error.reason = word::no_size;
  error.message = id_text(*id) +
                  " has content and nothing states its size, which no writer of dialect b "
                  "produces; writing is refused (the store may use dialect a)";
  return std::unexpected(std::move(error));
}

Result<std::optional<std::uint64_t>> governing_epoch(const io::File& file) {
  VARVE_ASSIGN(const Slots slots, read_slots(file));
  if (!slots.governing) {
    return std::nullopt;
  }
  return slots.slot[*slots.governing].header.epoch;
}

Result<Slots> read_slots_for(const io::File& file, const LoadRequest& request) {
  VARVE_ASSIGN(Slots slots, read_slots(file));
  if (request.mend_slots) {
    mend_slots(slots);
  }
  if (request.ignores_reader_version) {
    for (Slot& slot : slots.slot) {
      Header& header = slot.header;
      header.format_version = std::max(header.format_version, header.min_reader_version);
      header.min_reader_version = k_reader_version;
    }
  }
  return slots;
}

std::array<std::optional<SlotMend>, 2> mend_slots(Slots& slots) {
  std::array<std::optional<SlotMend>, 2> out;
  for (unsigned slot = 0; slot < k_slot_count; ++slot) {
    if (auto mended = mend_slot(slot, slots.bytes[slot])) {
      out[slot] = mended->mend;
      slots.bytes[slot] = std::move(mended->page);
      slots.slot[slot] = mended->slot;
    }
  }
  slots.governing = governing_slot(slots.slot[0], slots.slot[1]);
  return out;
}

}  // namespace varve::kladde
