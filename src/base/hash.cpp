// SPDX-License-Identifier: MIT OR Apache-2.0
// XXH3 through libxxhash.
#include <xxhash.h>

#include "base/allocated.hpp"
#include "base/checksum.hpp"

// These choose the instruction set at run time. Only some builds of libxxhash have them (Debian's
// shared library does, conda-forge's does not); in the others their addresses are null.
extern "C" {
[[gnu::weak]] decltype(XXH3_64bits) XXH3_64bits_dispatch;
[[gnu::weak]] decltype(XXH3_128bits) XXH3_128bits_dispatch;
[[gnu::weak]] decltype(XXH3_64bits_update) XXH3_64bits_update_dispatch;
}

namespace varve::base {

std::uint64_t xxh3_64(ByteSpan bytes) {
  const auto function = &XXH3_64bits_dispatch != nullptr ? XXH3_64bits_dispatch : XXH3_64bits;
  return function(bytes.data(), bytes.size());
}

Hash128 xxh3_128(ByteSpan bytes) {
  const auto function = &XXH3_128bits_dispatch != nullptr ? XXH3_128bits_dispatch : XXH3_128bits;
  const XXH128_hash_t hash = function(bytes.data(), bytes.size());
  return {hash.high64, hash.low64};
}

struct Xxh3Stream::Impl {
  XXH3_state_t* state = allocated(XXH3_createState());
  ~Impl() { XXH3_freeState(state); }
};

Xxh3Stream::Xxh3Stream() : impl_(std::make_unique<Impl>()) { XXH3_64bits_reset(impl_->state); }
Xxh3Stream::~Xxh3Stream() = default;
void Xxh3Stream::update(ByteSpan bytes) {
  if (!bytes.empty()) {
    const auto function =
        &XXH3_64bits_update_dispatch != nullptr ? XXH3_64bits_update_dispatch : XXH3_64bits_update;
    function(impl_->state, bytes.data(), bytes.size());
  }
}
std::uint64_t Xxh3Stream::digest() const { return XXH3_64bits_digest(impl_->state); }

}  // namespace varve::base
