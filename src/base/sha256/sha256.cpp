// SPDX-License-Identifier: MIT OR Apache-2.0
// SHA-256 through libcrypto.
#include <openssl/sha.h>

#include "base/checksum.hpp"

namespace varve::base {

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
