// SPDX-License-Identifier: MIT OR Apache-2.0
// How the processes that want a store's lock know of each other: by signals on the store's
// directory (io::RangeLocks). Other releases and varve.tasks use the same numbers.
#pragma once

#include <cstdint>
#include <expected>
#include <string>

#include "tay/write/ownership.hpp"

namespace varve::tay {

inline constexpr std::uint64_t k_serving_signal = 16;   // a server runs, and so will listen
inline constexpr std::uint64_t k_draining_signal = 18;  // it is about to exit, or would at once
// The ranks of servers, from the lowest. Each makes way for the higher ones.
inline constexpr std::uint64_t k_producer_server_signal = 20;
inline constexpr std::uint64_t k_worker_server_signal = 22;
inline constexpr std::uint64_t k_permanent_server_signal = 24;
// A stand-in is below all of those, and also makes way for whoever wants the store.
inline constexpr std::uint64_t k_stand_in_signal = 26;
inline constexpr std::uint64_t k_store_wanted_signal = 28;

// As Ownership::take(), but a stand-in that has the store is ended first. The wait for it has
// interruption points.
std::expected<Ownership, Refusal> take_from_stand_in(io::FileSystem& files,
                                                     const std::string& path);

}  // namespace varve::tay
