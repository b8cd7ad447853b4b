// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/account_rule.hpp"

#include <algorithm>
#include <array>

#include "jss/codec/layout.hpp"
#include "record/decisions.hpp"
#include "record/stream/row_mark.hpp"

namespace varve::serve {

namespace {

// The last row that has ended all records of the account.
std::uint64_t account_end(const AccountFacts& f) { return std::max(f.sync_seq, f.deletion_seq); }
bool has_revision(const AccountFacts& f) { return jss::is_commit(f.kind) || is_sync(f.kind); }
// Whether the event says which records exist.
bool states_records(const AccountFacts& f) {
  return jss::is_materialization(f.kind) || is_sync(f.kind);
}

// Whether the recorded copy of a commit is known to be the last statement about its record.
bool is_current(const AccountFacts& f) {
  return f.copy_seq == f.unordered_seq && f.record_rev == Revision() && f.copy_seq > account_end(f);
}

// The first case that applies decides. Any other event is stored.
constexpr std::array k_account_cases = std::to_array<DecisionCase<AccountFacts, Ruling>>({
    // The event may be new. If it is old, the replay stores the later ones again too.
    {[](const AccountFacts& f) { return f.is_unordered && has_revision(f) && !is_current(f); },
     Ruling::store},
    {[](const AccountFacts& f) { return f.is_unordered && has_revision(f); }, Ruling::repeat},
    // The account was deleted later. A delete revives nothing, so it may still be stored.
    {[](const AccountFacts& f) { return states_records(f) && f.precedes_deletion; },
     Ruling::superseded},
    // A complete resync includes every older change. An older sync is thus left together with the
    // rows that restate it, which have its revision.
    {[](const AccountFacts& f) {
       return has_revision(f) && f.rev < f.sync_rev && !f.sync_was_cut && !f.follows_sync;
     },
     Ruling::superseded},
    // The first change of a record cannot be older than the commit that created it.
    {[](const AccountFacts& f) {
       return is_replacement(f.kind) && f.follows_all_rows && f.replaced_seq == 0 &&
              f.record_rev != f.sync_rev;
     },
     Ruling::store},
    // The record has changed since.
    {[](const AccountFacts& f) { return f.rev < f.record_rev; }, Ruling::superseded},
    // Likewise, within one revision.
    {[](const AccountFacts& f) {
       return jss::is_materialization(f.kind) && f.rev == f.record_rev && f.copy_seq == 0 &&
              f.replaced_seq > account_end(f) && f.precedes_replacement;
     },
     Ruling::superseded},
    // Any resync is better than one that was cut off.
    {[](const AccountFacts& f) { return is_sync(f.kind) && f.sync_was_cut; }, Ruling::store},
    // A sync has ended the recorded copy, although the event is not older. A sync is thus taken
    // together with the rows that restate it.
    {[](const AccountFacts& f) { return states_records(f) && f.copy_seq < account_end(f); },
     Ruling::store},
    // Readers take the last status for the current one.
    {[](const AccountFacts& f) { return f.was_undone; }, Ruling::store},
    {[](const AccountFacts& f) { return f.copy_seq != 0; }, Ruling::repeat},
});

}  // namespace

Revision revision_of(std::string_view text) {
  Revision rev{std::min<std::uint64_t>(text.size(), UINT8_MAX), 0};
  for (std::size_t at = 0; at + 1 < sizeof(Revision); ++at) {
    std::uint64_t& word = at + 1 < sizeof(rev.high) ? rev.high : rev.low;
    word = (word << 8) | static_cast<std::uint8_t>(at < text.size() ? text[at] : '\0');
  }
  return rev;
}

std::string revision_text(Revision rev) {
  std::string bytes;
  for (const std::uint64_t word : {rev.high, rev.low}) {
    for (int shift = 56; shift >= 0; shift -= 8) {
      bytes += static_cast<char>(word >> shift);
    }
  }
  return bytes.substr(1, static_cast<std::uint8_t>(bytes[0]));
}

bool lacks_revision(const jss::Event& event) {
  if (!jss::is_commit(event.kind) && !is_sync(event.kind)) {
    return false;
  }
  const auto is_digit = [](char one) { return one >= '0' && one <= '9'; };
  const bool is_number = !event.rev.empty() && std::ranges::all_of(event.rev, is_digit);
  return !is_number && jss::tid_time_us(event.rev) == 0;
}

Ruling apply_account_rule(const AccountFacts& facts) {
  return decide(k_account_cases, facts, Ruling::store);
}

}  // namespace varve::serve
