// SPDX-License-Identifier: MIT OR Apache-2.0
// Opens the stream of one server, and adapts to what the server offers: v2 or only v1, its current
// dictionary or none, and the length of request that it accepts.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "remote/record/chunk_decoder.hpp"
#include "remote/record/row_mark.hpp"
#include "remote/record/stream_address.hpp"

namespace varve::serve {

// The reason of the error for a cursor that the server no longer replays.
inline constexpr const char* k_cursor_too_old = "CursorTooOld";

// Whether a failure of the network or the server is likely to end by itself.
bool is_transient(const Error& error);

class Subscriber {
 public:
  // `remote` and `options` outlive the object.
  Subscriber(StreamAddress address, const RemoteOptions& remote, const RecordOptions& options);
  // Loads RecordOptions::dictionary_file, if there is one.
  Result<void> load_dictionary(io::FileSystem& files);

  const StreamAddress& address() const { return address_; }
  // Whether any connection has succeeded.
  bool has_connected() const { return has_connected_; }

  // Without a cursor the stream starts at its live end.
  Result<std::unique_ptr<WebSocketClient>> connect(std::optional<std::uint64_t> cursor);
  // Receives and decodes in parallel. Calls `consume` with each chunk in order, and with an empty
  // one several times per second while nothing arrives, until it returns false or the stream fails.
  Result<void> read(WebSocketClient& socket,
                    const std::function<Result<bool>(StreamChunk&)>& consume) const;
  // The first event that the server replays without filters; nullopt if that is not to be had.
  std::optional<RowMark> oldest_event() const;

 private:
  Result<void> fetch_dictionary();
  // Changes the next request in response to a refusal. False if no change can help.
  bool adapt(const UpgradeFailure& failure, bool dictionary_is_fresh);

  StreamAddress address_;
  const RemoteOptions& remote_;
  const RecordOptions& options_;
  jss::SnapshotRequest filter_;
  std::unique_ptr<const FrameDictionary> dictionary_;
  bool wants_dictionary_;  // from the server, before the next connection
  bool has_connected_ = false;
};

}  // namespace varve::serve
