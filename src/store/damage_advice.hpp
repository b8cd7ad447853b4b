// SPDX-License-Identifier: MIT OR Apache-2.0
// The one thing to do about a damaged store, in the same words for every command and binding.
//
//   the store is       the advice
//   remote             repair its source
//   in a backup        take a new backup
//   a feed's archive   start or restart the feed
//   anything else      varve repair (model/repair_advice.hpp)
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "varve/store.hpp"

namespace varve::store {

enum class StoreUse : std::uint8_t { ordinary, remote, backup, feed_archive };

StoreUse use_of_store(io::FileSystem& files, const std::string& store);

// A clause that can follow a semicolon. `options` is empty, or begins with a space.
std::string damage_advice(io::FileSystem& files, const std::string& store,
                          std::string_view options = {});

// A format's message may not know the store in which it has found a fault. Returns `text` with the
// path of `store` in each bare `varve repair`. For a backup, that is the path of its original.
std::string with_repair_path(std::string text, io::FileSystem& files, const std::string& store);

// Error::text(), followed by that advice if the error is about damage to a store among the system's
// files. For a caller that has only the error, whose path may be that of a file in the store.
std::string text_with_advice(const Error& error);

}  // namespace varve::store
