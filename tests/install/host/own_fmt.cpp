// SPDX-License-Identifier: MIT OR Apache-2.0
// The compiled part of the project's own fmt, as far as outbox.cpp needs it.
#include <fmt/format-inl.h>

// clang-tidy reads this file with the system's older fmt, which lacks these names.
#if FMT_VERSION >= 110000
template auto fmt::detail::thousands_sep_impl<char>(fmt::locale_ref)
    -> fmt::detail::thousands_sep_result<char>;
template auto fmt::detail::decimal_point_impl<char>(fmt::locale_ref) -> char;
#endif
