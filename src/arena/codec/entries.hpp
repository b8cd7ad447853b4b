// SPDX-License-Identifier: MIT OR Apache-2.0
// What each name in a store, or in a server's data directory, is.
#pragma once

#include "model/common_entries.hpp"
#include "model/entries.hpp"

namespace varve::arena {

// The engine's image of the documents, which it keeps next to the segments (section 12.2).
inline constexpr model::EntryRule k_image_entry = {"seg_documents.*.bin", model::EntryKind::cache,
                                                   model::EntryRule::unchecked};

inline bool is_image_name(const std::string& name) {
  return model::rule_for({&k_image_entry, 1}, name) != nullptr;
}

inline constexpr model::EntryRule k_entries[] = {
    {"vectors_data.bin", model::EntryKind::log, model::EntryRule::store},
    {"gen-*", model::EntryKind::log, model::EntryRule::store},
    k_image_entry,
    {"seg_*.bin", model::EntryKind::log},
    {"documents.ckpt", model::EntryKind::log},
    {"CURRENT", model::EntryKind::metadata},
    model::side_file("committed_end", model::SideRole::disposable, model::SideLifetime::removable,
                     model::EntryKind::metadata),
    model::side_file("first_record", model::SideRole::evidence, model::SideLifetime::removable,
                     model::EntryKind::metadata),
    model::side_file("varve-standalone", model::SideRole::intent, model::SideLifetime::permanent,
                     model::EntryKind::metadata),
    {"format.json", model::EntryKind::metadata},
    {"format.json.crc32", model::EntryKind::metadata},
    {"store.json", model::EntryKind::metadata},
    {"store.json.crc32", model::EntryKind::metadata},
    {"encryption.salt", model::EntryKind::metadata},
    {"master.key", model::EntryKind::metadata},
    {"key.check", model::EntryKind::metadata},
    {".hms.lock", model::EntryKind::lock},
    {".CURRENT.*.tmp", model::EntryKind::saved},  // shows that a generation was never published
    {".*.????????????????.tmp", model::EntryKind::temporary},  // of io::publish_bytes()
    {"KEEP", model::EntryKind::saved},
    {".compact-*", model::EntryKind::temporary},
    {".varve-stale-*", model::EntryKind::temporary},
    model::k_reserve_entry,
    model::k_events_entry,
    model::k_history_entry,
    model::side_file(".varve-counts", model::SideRole::disposable),
    model::side_file(".varve-truncations", model::SideRole::disposable),
    model::side_file("consumers/*.place", model::SideRole::progress,
                     model::SideLifetime::removable),
    model::side_file("consumers/*.registered", model::SideRole::intent,
                     model::SideLifetime::removable),
    {"consumers", model::EntryKind::saved},  // too common a name to identify a store
    {"lost+found", model::EntryKind::saved},
    {"*.before-*", model::EntryKind::saved, model::EntryRule::unchecked},

    // The engine rebuilds these from the log.
    {"vindex", model::EntryKind::cache, model::EntryRule::unchecked},
    {"indices.json", model::EntryKind::cache},
    {"indices.json.crc32", model::EntryKind::cache, model::EntryRule::unchecked},
    {"documents.text", model::EntryKind::cache, model::EntryRule::unchecked},
    {"documents.text.canonical", model::EntryKind::cache, model::EntryRule::unchecked},
    {"nsg_index.bin", model::EntryKind::cache, model::EntryRule::unchecked},
    {"nsg_index_[0-9]*.bin", model::EntryKind::cache, model::EntryRule::unchecked},
    {"ivf_index.bin", model::EntryKind::cache, model::EntryRule::unchecked},
    {"ivf_index_[0-9]*.bin", model::EntryKind::cache, model::EntryRule::unchecked},

    // The engine's own data, of which the log has no copy.
    {"shard_meta.json", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"audit.bin", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"audit.effects.bin", model::EntryKind::metadata},
    {"sparse-docs.wsp", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"connection_graph.log", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"hms_*.key", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"provenance_log.*", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"kel.json", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"dense-vectors", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"dense-ids.log", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"purge.pending", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"experience.wex[pj]", model::EntryKind::metadata, model::EntryRule::unchecked},

    // A server's data directory.
    {"tenants", model::EntryKind::log, model::EntryRule::folder},
    {"tenants/*.*", model::EntryKind::saved, model::EntryRule::unchecked},
    {"tenants/*", model::EntryKind::log, model::EntryRule::store},
    {"tenant-locks", model::EntryKind::lock},
    {"http-retries", model::EntryKind::metadata, model::EntryRule::unchecked},
    {"snapshots", model::EntryKind::metadata, model::EntryRule::unchecked},
};

}  // namespace varve::arena
