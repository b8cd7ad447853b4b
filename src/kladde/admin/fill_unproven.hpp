// SPDX-License-Identifier: MIT OR Apache-2.0
// The pages of a copy that may be a document's damaged ones, although nothing proves it (fill.cpp).
// They are offered all together or not at all, and only if nothing shows that the document has
// reused one of them since the copy was made:
//
//   1. The document continues the copy's count of records, and no newer copy has that page intact.
//   2. The page is in use in the copy, and the damaged one does not show a later epoch.
//   3. With the copy's pages in place, every page verifies, and the value reads without a fault.
//   4. A data page has the bytes of the same allocations as in the copy, at nearly the same
//      offsets, or shifted as far as those on a page that both files have.
//   5. A table page still decides something. A flush restates all that when it drops the page.
//
// What remains is a page that was dropped and then written again for the same parts of the value.
// The copy's page then gives those parts their older values, so the operator has to consent.
#pragma once

#include "engine/fill/fill_rules.hpp"
#include "kladde/read/reader.hpp"

namespace varve::kladde {

// Adds the offers to `work`, with Proof::page_may_be_reused. `damaged` has the pages that are
// intact only in the copy, including any that the document does not use.
Result<void> offer_unproven_pages(model::FillWork& work, const LoadRequest& load,
                                  std::span<const PageNumber> damaged);

}  // namespace varve::kladde
