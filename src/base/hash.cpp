// SPDX-License-Identifier: MIT OR Apache-2.0
// XXH3 through libxxhash, SHA-256 through libcrypto.
#include <openssl/sha.h>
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

// These functions allocate nothing and cannot fail. Their successors (EVP) load a provider at the
// first call; if memory runs out there, they fail for the rest of the process without saying why.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

struct Sha256Stream::Impl {
  SHA256_CTX context;
};

Sha256Stream::Sha256Stream() : impl_(std::make_unique<Impl>()) { SHA256_Init(&impl_->context); }
Sha256Stream::~Sha256Stream() = default;
void Sha256Stream::update(ByteSpan bytes) {
  SHA256_Update(&impl_->context, bytes.data(), bytes.size());
}
Sha256 Sha256Stream::digest() {
  Sha256 out{};
  SHA256_Final(reinterpret_cast<unsigned char*>(out.data()), &impl_->context);
  return out;
}

Sha256 sha256(ByteSpan bytes) {
  SHA256_CTX context;
  SHA256_Init(&context);
  SHA256_Update(&context, bytes.data(), bytes.size());
  Sha256 out{};
  SHA256_Final(reinterpret_cast<unsigned char*>(out.data()), &context);
  return out;
}

#pragma GCC diagnostic pop

}  // namespace varve::base
