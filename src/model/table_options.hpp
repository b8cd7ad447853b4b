// SPDX-License-Identifier: MIT OR Apache-2.0
// Options that the query layer and a format with typed tables both know.
#pragma once

namespace varve::model {

// Of a scan of a log: leaves out the records of accounts that must not be shown.
inline constexpr const char* k_active_only_option = "active-only";
// Of a scan of live records, which leaves those out by default: it has them too.
inline constexpr const char* k_include_hidden_option = "include-hidden";

// Of store::scan_completely(): it passes open gaps.
inline constexpr const char* k_allow_gap_option = "allow-gap";

// Of a scan: the caller will probably stop after this many rows. It never changes the rows.
inline constexpr const char* k_expected_rows_option = "expected-rows";

// Of a scan of a typed table: `images` and `image_alts` have the values of release 0.3, which knew
// no galleries. It serves only to recognise what that release has exported.
inline constexpr const char* k_without_galleries_option = "without-galleries";

// Of a typed table's view: it has only those on-request columns whose names occur in this text.
// Without the option it has all of them.
inline constexpr const char* k_extra_columns_option = "extra-columns";

// Separates the values of an option that may be repeated, whose value name ends in "...".
inline constexpr char k_value_separator = '\0';

}  // namespace varve::model
