// SPDX-License-Identifier: MIT OR Apache-2.0
// The rules that Warm applies to every record when it opens a store, beyond those of the decoders.
// One record that breaks them locks the engine out of the whole store. Varve reads such a record
// like any other; `append` refuses it and `verify` reports it.
#pragma once

#include <span>
#include <string_view>

#include "arena/payload/transaction.hpp"

namespace varve::arena {

inline constexpr const char* k_engine_refuses = "engine-refuses";

// The first rule that the decoded mutations of a transaction break, as a string literal, or null.
const char* engine_fault(std::span<const Mutation> mutations, TransactionForm form,
                         const PayloadRules& rules);

}  // namespace varve::arena
