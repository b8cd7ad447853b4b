// SPDX-License-Identifier: MIT OR Apache-2.0
// What each name in a store's directory is. The format has no caches, and the walker reports any
// other name as damage.
#pragma once

#include "model/common_entries.hpp"
#include "model/entries.hpp"

namespace varve::tay {

inline constexpr model::EntryRule k_entries[] = {
    // The engine refuses a foreign directory anywhere else.
    {"epochs/varve.before-*", model::EntryKind::saved, model::EntryRule::unchecked},
    {"segments", model::EntryKind::log},
    {"epochs", model::EntryKind::log},
    {"STORE", model::EntryKind::metadata},
    {"STORE-V2", model::EntryKind::metadata},
    {"CURRENT", model::EntryKind::metadata},
    {"ADOPTION", model::EntryKind::metadata},
    {"RECOVERY", model::EntryKind::metadata},
    {".tay-owner.lock", model::EntryKind::lock},
    {".tay-*", model::EntryKind::temporary},
    {"lost+found", model::EntryKind::saved},
    model::k_reserve_entry,
    model::k_socket_entry,
    model::k_server_entry,
    model::k_events_entry,
    model::k_history_entry,
    model::side_file(".varve-end", model::SideRole::disposable),
    model::side_file(".varve-errors", model::SideRole::disposable),
    model::side_file(".varve-errors.tmp", model::SideRole::disposable,
                     model::SideLifetime::removable, model::EntryKind::temporary),
    model::side_file(".varve-leases.lock", model::SideRole::disposable,
                     model::SideLifetime::removable),
    model::side_file(".varve-policies", model::SideRole::intent),
    model::side_file(".varve-policies.copy", model::SideRole::disposable),
    model::side_file(".varve-policies.tmp", model::SideRole::disposable,
                     model::SideLifetime::removable, model::EntryKind::temporary),
    model::side_file(".varve-held", model::SideRole::intent, model::SideLifetime::removable),
    model::side_file(".varve-held.copy", model::SideRole::disposable,
                     model::SideLifetime::removable),
    model::side_file(".varve-held.tmp", model::SideRole::disposable, model::SideLifetime::removable,
                     model::EntryKind::temporary),
    model::side_file(".varve-terms", model::SideRole::intent, model::SideLifetime::removable),
    model::side_file(".varve-terms.copy", model::SideRole::disposable,
                     model::SideLifetime::removable),
    model::side_file(".varve-terms.tmp", model::SideRole::disposable,
                     model::SideLifetime::removable, model::EntryKind::temporary),
};

}  // namespace varve::tay
