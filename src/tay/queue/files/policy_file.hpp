// SPDX-License-Identifier: MIT OR Apache-2.0
// The policies of a store's queues, as JSON and on disk. The format has no place for them, so they
// are in a file in the store's root, which the original engine ignores. It is one record whose
// payload is the text {"policies": [...]}, and is replaced atomically.
//
// A store without that file has no policies, so its loss would end them without a trace. It
// therefore has a second copy, which is read if the first is missing. So have the holds.
#pragma once

#include <memory>
#include <string_view>

#include "tay/payload/map_fields.hpp"
#include "varve/file_system.hpp"
#include "varve/json.hpp"
#include "varve/tay_policy.hpp"

namespace varve::tay {

// ErrorCode::invalid_argument, reason `invalid_policy`.
Result<void> check_policy(std::string_view queue, const QueuePolicy& policy);
// `policy` with the members of the map `changes`, which have the names of its fields. Errors as
// above.
Result<QueuePolicy> changed_policy(QueuePolicy policy, ByteSpan changes);
Json policy_json(const QueuePolicy& policy);
// Each element of `policies` has the members `queue` and `policy`.
Json policies_json(const QueuePolicies& policies);

inline constexpr std::string_view k_copy_suffix = ".copy";

// Empty without the file. ErrorCode::damaged, reason `damaged_policies`, unless it is intact.
Result<QueuePolicies> read_policies(const io::Directory& root);
// Durable when it returns. The caller holds the store's lock.
Result<void> write_policies(io::Directory& root, const QueuePolicies& policies);
// The same for any small file in the root, which is written as `stage_name` first.
Result<void> replace_side_file(io::Directory& root, std::string_view name,
                               std::string_view stage_name, ByteSpan bytes);
// The same for a file with a second copy. A failure to write that copy is ignored.
Result<void> replace_copied_file(io::Directory& root, std::string_view name,
                                 std::string_view stage_name, ByteSpan bytes);
// Makes the file and its second copy equal again, if there is either; a restore brings only the
// file. The caller has found the one that counts intact, and holds the store's lock.
Result<void> renew_copied_file(io::Directory& root, std::string_view name,
                               std::string_view stage_name);
// Opens the file, or else its second copy. Null if there is neither.
Result<std::unique_ptr<io::File>> open_copied_file(const io::Directory& root,
                                                   std::string_view name);

}  // namespace varve::tay
