// SPDX-License-Identifier: MIT OR Apache-2.0
// The live state of a journal of transactions, folded from its own log: the source of the
// built-in compaction.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "arena/payload/payload.hpp"
#include "arena/read/store_map.hpp"
#include "arena/state/state.hpp"
#include "varve/arena.hpp"

namespace varve::arena {

// Why the built-in compaction refuses a store whatever its log contains: no schema, or encryption
// without a master key.
std::optional<Error> refusal_to_compact(const StoreMap& map);

class StateSource final : public LiveStateSource {
 public:
  StateSource(io::FileSystem& files, std::string path, const std::optional<Geometry>& geometry,
              const PayloadContext& payloads, ChunkText chunk_text, unsigned threads,
              std::string key_file = {});

  Result<void> freeze(const JournalEnd& end) override;
  Result<void> write(PayloadSink& sink) override;
  Result<std::optional<std::string>> carry(std::span<const std::byte> payload) override;
  Result<void> confirm(std::span<const std::byte> payload) override;
  Result<void> confirmed() override;

 private:
  Result<void> fold(LiveState& state) const;
  LiveState empty_state() const;
  // The payload that the store gets for a transaction: sealed if the store is encrypted.
  Result<std::string> stored_form(std::string transaction) const;

  io::FileSystem& files_;
  std::string path_;
  std::optional<Geometry> geometry_;
  PayloadContext payloads_;
  ChunkText chunk_text_;
  unsigned threads_;
  std::string key_file_;
  JournalEnd end_;
  PayloadScratch scratch_;
  base::Hash128 digest_;                // of the frozen state, with every chunk's text
  std::optional<LiveState> read_back_;  // what the new generation adds up to
};

}  // namespace varve::arena
