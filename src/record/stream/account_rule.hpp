// SPDX-License-Identifier: MIT OR Apache-2.0
// The one rule by which a rewind stores or drops an event.
//
// Servers differ in their seqs, their times and even their events, because each resyncs accounts on
// its own. They agree on a repository's revisions, which only rise. The rule keeps, for each
// record, the statement with the highest revision; a sync states that no older record exists. So
// it never loses a record that is live on both servers, and never revives a recorded deletion.
//
// It needs no row that a compaction removes, since the row that caused the removal stays and
// decides in its place.
//
// Without revisions, an old event cannot be distinguished from a new one with the same content, and
// only the stream orders an account's events. Each one is then stored unless it changes nothing, so
// the archive follows the replay, and ends in the stream's state.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "jss/state/max_table.hpp"
#include "varve/jss_event.hpp"

namespace varve::serve {

// Ordered like the text, shorter ones first. A TID has 13 characters, and 15 count.
using Revision = jss::MaxTable::Value;
Revision revision_of(std::string_view text);
std::string revision_text(Revision rev);
// Whether this is a commit or a sync whose revision gives no order: neither a TID nor a number.
bool lacks_revision(const jss::Event& event);

// What the archive says about an event and its account. A seq is the archive's; 0 means none.
struct AccountFacts {
  std::uint8_t kind = 0;  // of the event
  Revision rev = {};
  std::uint64_t copy_seq = 0;  // the last row with the event's content
  std::int64_t copy_us = 0;

  Revision record_rev = {};        // the highest of its record
  std::uint64_t replaced_seq = 0;  // the last update or delete of its record
  std::int64_t replaced_us = 0;

  std::uint64_t sync_seq = 0;  // the account's last sync
  Revision sync_rev = {};
  bool sync_was_cut = false;
  std::uint64_t deletion_seq = 0;  // the account's last deletion
  std::int64_t deletion_us = 0;
  bool has_returned = false;     // since then
  std::uint64_t active_seq = 0;  // the account's last status, unless that hides it
  std::int64_t active_us = 0;

  bool is_unordered = false;        // the event, or a streamed row of its account, lacks a revision
  std::uint64_t unordered_seq = 0;  // the last row of its record that lacks one

  // Where revisions give no order, the place in the replay does.
  bool precedes_deletion = false;
  bool precedes_replacement = false;
  bool was_undone = false;  // this status follows one that has a later row than its copy
  // It also decides for a faulty repository whose revisions fall.
  bool follows_sync = false;
  bool follows_all_rows = false;
};

enum class Ruling : std::uint8_t { store, repeat, superseded };

Ruling apply_account_rule(const AccountFacts& facts);

}  // namespace varve::serve
