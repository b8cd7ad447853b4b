// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include "engine/catalogue_check.hpp"
#include "varve/store.hpp"

namespace varve::store {

// How the format distinguishes writes to a backup from damage; null for an unregistered format.
model::ExplainDifferences backup_rule(const Format& format);

}  // namespace varve::store
