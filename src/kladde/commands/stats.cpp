// SPDX-License-Identifier: MIT OR Apache-2.0
// `stats`: sizes of allocations and records, coverage of pages, what the pages are used for.
#include <algorithm>
#include <map>
#include <unordered_map>

#include "engine/tally.hpp"
#include "engine/verdict_sink.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/read/owners.hpp"

namespace varve::kladde {

namespace {

// Which statements decide bytes. Each fragment looks for its statement: the other way round, old
// statements over long ranges would each look at every fragment there.
std::vector<bool> deciding_statements(const World& world) {
  std::vector<bool> out(world.tree.statements.size());
  std::unordered_map<PageNumber, const TablePage*> tables;
  for (const TablePage& table : world.tree.pages) {
    tables.emplace(table.page, &table);
  }
  for (const auto& [id, allocation] : world.allocations) {
    allocation.fragments.for_each([&](const Fragment& fragment) {
      const TablePage& table = *tables.at(fragment.table);
      // A page has its statements by id and offset, and those of one id do not overlap.
      const auto first = world.tree.statements.begin() + table.first_statement;
      const auto behind =
          std::upper_bound(first, first + table.statement_count, std::pair(id, fragment.start),
                           [](const auto& place, const Statement& statement) {
                             return place < std::pair(statement.id, statement.offset);
                           });
      if (behind != first) {
        out[static_cast<std::size_t>(behind - world.tree.statements.begin()) - 1] = true;
      }
    });
  }
  return out;
}

// Bytes of table pages that the current state still uses: framing of the statements that decide
// something, and their payload (section 14).
std::map<PageNumber, std::uint64_t> live_table_bytes(const World& world) {
  std::map<PageNumber, std::uint64_t> out;
  const std::vector<bool> decides = deciding_statements(world);
  for (std::size_t i = 0; i < world.tree.statements.size(); ++i) {
    const Statement& statement = world.tree.statements[i];
    const PageNumber page = world.tree.pages[statement.table].page;
    const Allocation& allocation = world.allocations.at(statement.id);
    const bool live =
        decides[i] || allocation.anchor_table == page || allocation.witness_table == page;
    out[page] += live ? statement.length : 0;
  }
  return out;
}

// Bytes of a data page that allocations use, each counted once: foreign writers may leave several
// references to the same ones.
std::uint64_t live_data_bytes(const std::vector<DataOwner>& owners) {
  std::uint64_t live = 0;
  std::uint64_t done = 0;
  for (const DataOwner& owner : owners) {
    const std::uint64_t end = std::uint64_t{owner.offset} + owner.size;
    live += end - std::clamp<std::uint64_t>(done, owner.offset, end);
    done = std::max(done, end);
  }
  return live;
}

}  // namespace

Result<StatsReport> View::stats_once(FindingSink& sink) {
  model::VerdictSink findings(&sink);
  const Policy policy = Policy::report(findings);
  const LoadRequest request = load_request(false);
  VARVE_ASSIGN(const auto world, load(request, policy));
  StatsReport out;
  if (!world) {
    return out;
  }
  model::Tally sizes;
  model::Tally fragments;
  model::Tally statements_an_id;
  for (const auto& [id, allocation] : world->allocations) {
    if (allocation.exists) {
      sizes.add(allocation.size);
      fragments.add(allocation.fragments.count());
    }
    statements_an_id.add(allocation.present);
  }
  model::CategoryTally kinds;
  for (const Statement& statement : world->tree.statements) {
    kinds.add(to_text(statement.kind, statement.sizing), 1, statement.length);
  }
  model::CategoryTally records;
  model::Tally transactions;
  VARVE_ASSIGN(const Journal journal,
               read_journal(*file_, *world, request, policy,
                            [&](const JournalTransaction& transaction,
                                std::span<const Record> list) -> Result<bool> {
                              transactions.add(list.size());
                              for (std::size_t i = 0; i < list.size(); ++i) {
                                const std::uint64_t end = i + 1 < list.size()
                                                              ? list[i + 1].position
                                                              : transaction.records.size();
                                records.add(to_text(list[i].kind), 1, end - list[i].position);
                              }
                              return true;
                            }));
  VARVE_TRY(note_hidden_state(*file_, *world, journal, findings));
  const PageOwners owners(*world, journal);
  model::CategoryTally uses;
  model::Tally data_coverage;
  for (std::uint64_t page = 0, alike = 0; page < world->page_count; page += alike) {
    alike = std::clamp(owners.next_used(page), page + 1, world->page_count) - page;
    uses.add(to_text(owners.use(page)), alike, alike * k_page_bytes);
    if (owners.use(page) == PageRole::data) {
      const std::uint64_t live = live_data_bytes(owners.data(static_cast<PageNumber>(page)));
      data_coverage.add(live * 100 / k_max_page_content);
    }
  }
  model::Tally table_coverage;
  for (const auto& [page, live] : live_table_bytes(*world)) {
    table_coverage.add(live * 100 /
                       (page < k_slot_count ? k_max_header_content : k_max_page_content));
  }
  out.distributions.push_back(sizes.finish("allocation size", "bytes"));
  out.distributions.push_back(fragments.finish("fragments an allocation", "fragments"));
  out.distributions.push_back(statements_an_id.finish("statements an id", "statements"));
  out.distributions.push_back(kinds.finish("statement kind", "statements"));
  out.distributions.push_back(uses.finish("page use", "pages"));
  out.distributions.push_back(data_coverage.finish("data page coverage", "percent"));
  out.distributions.push_back(table_coverage.finish("table page coverage", "percent"));
  out.distributions.push_back(transactions.finish("records a transaction", "records"));
  out.distributions.push_back(records.finish("record kind", "records"));
  out.verdict = worse(journal.went_on ? Verdict::torn : Verdict::clean, findings.verdict());
  return out;
}

}  // namespace varve::kladde
