// SPDX-License-Identifier: MIT OR Apache-2.0
// What each name in a store's directory is. The format has no caches, and the walker reports any
// other name as damage.
#pragma once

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
    {".varve-reserve", model::EntryKind::saved},
    {".varve-socket", model::EntryKind::saved},
    {".varve-errors", model::EntryKind::saved},
    {".varve-errors.tmp", model::EntryKind::temporary},
    {".varve-policies", model::EntryKind::saved},
    {".varve-policies.tmp", model::EntryKind::temporary},
    {".varve-held", model::EntryKind::saved},
    {".varve-held.tmp", model::EntryKind::temporary},
};

}  // namespace varve::tay
