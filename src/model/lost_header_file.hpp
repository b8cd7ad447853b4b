// SPDX-License-Identifier: MIT OR Apache-2.0
// The file next to a document in which its writer saves the state of a lost header.
#pragma once

namespace varve::model {

// Its name is that of the document, this text and a hash.
inline constexpr const char* k_lost_header_infix = ".lost-header-";

}  // namespace varve::model
