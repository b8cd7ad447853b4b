// SPDX-License-Identifier: MIT OR Apache-2.0
// The identifiers that filters take (section 18). Rows need not hold valid ones.
#pragma once

#include <string>
#include <string_view>

namespace varve::jss {

// "app.bsky.feed.post"
bool is_nsid(std::string_view text);
// "app.bsky.feed.*": valid if the head with any last label is an NSID.
bool is_collection_wildcard(std::string_view text);
// "did:plc:..."
bool is_did(std::string_view text);
// For text that looks like a handle, the end of a message that says how to find its DID; else "".
std::string handle_advice(std::string_view text);

// Replaces the content of `out` by the URI of a record, and returns it.
inline const std::string& record_uri(std::string_view did, std::string_view collection,
                                     std::string_view rkey, std::string& out) {
  out.reserve(did.size() + collection.size() + rkey.size() + sizeof "at:////");
  return out.assign("at://").append(did).append("/").append(collection).append("/").append(rkey);
}

}  // namespace varve::jss
