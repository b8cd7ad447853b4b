// SPDX-License-Identifier: MIT OR Apache-2.0
// The values of Error::reason on which Varve itself branches. Users branch on them too, so their
// spelling never changes.
#pragma once

namespace varve::reasons {

inline constexpr const char* k_certificate = "certificate";
inline constexpr const char* k_changed = "changed";
inline constexpr const char* k_changed_while_reading = "changed-while-reading";
inline constexpr const char* k_changing = "changing";
inline constexpr const char* k_duckdb = "duckdb";
inline constexpr const char* k_duckdb_missing = "duckdb_missing";
inline constexpr const char* k_file_type = "file_type";
inline constexpr const char* k_http_400 = "http-400";
inline constexpr const char* k_http_401 = "http-401";
inline constexpr const char* k_http_404 = "http-404";
inline constexpr const char* k_http_405 = "http-405";
inline constexpr const char* k_http_408 = "http-408";
inline constexpr const char* k_http_429 = "http-429";
inline constexpr const char* k_http_501 = "http-501";
inline constexpr const char* k_interrupted = "interrupted";
inline constexpr const char* k_invalid_request = "InvalidRequest";
inline constexpr const char* k_key_missing = "key-missing";
inline constexpr const char* k_line_length = "line_length";
inline constexpr const char* k_newer_data = "newer-data";
inline constexpr const char* k_no_listener = "no_listener";
inline constexpr const char* k_not_found = "not_found";
inline constexpr const char* k_not_offered = "not_offered";
inline constexpr const char* k_number_ahead = "number-ahead";
inline constexpr const char* k_remote_answer = "remote-answer";
inline constexpr const char* k_segment_not_found = "SegmentNotFound";
inline constexpr const char* k_segment_overlap = "segment-overlap";
inline constexpr const char* k_stale_position = "stale-position";
inline constexpr const char* k_store_busy = "store_busy";
inline constexpr const char* k_unknown_job = "unknown_job";
inline constexpr const char* k_unknown_outcome = "unknown_outcome";
inline constexpr const char* k_unknown_schedule = "unknown_schedule";
inline constexpr const char* k_unknown_type = "unknown_type";
inline constexpr const char* k_unsupported_format = "unsupported-format";

}  // namespace varve::reasons
