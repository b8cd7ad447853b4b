// SPDX-License-Identifier: MIT OR Apache-2.0
// What a header names.
#pragma once

#include "kladde/codec/codec.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde {

inline Roots roots_of(const Header& header) {
  return {header.root_allocation, header.schema_table, header.consolidator_state,
          header.root_fingerprint};
}

}  // namespace varve::kladde
