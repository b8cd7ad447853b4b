// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/payload/encryption.hpp"

#include <argon2.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <memory>

#include "arena/codec/layout.hpp"
#include "base/allocated.hpp"

namespace varve::arena {

namespace {

const unsigned char* openssl_bytes(base::ByteSpan span) {
  return reinterpret_cast<const unsigned char*>(span.data());
}

// This thread's context, ready for the text. No key or text can make this fail, so a failure is
// std::bad_alloc, and is never taken for a wrong key or for damage.
EVP_CIPHER_CTX* begin_cipher(const Key& key, base::ByteSpan nonce, base::ByteSpan associated,
                             bool encrypt) {
  thread_local const std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> context(
      base::allocated(EVP_CIPHER_CTX_new()), &EVP_CIPHER_CTX_free);
  int written = 0;
  const bool ready =
      EVP_CipherInit_ex(context.get(), EVP_aes_256_gcm(), nullptr, openssl_bytes(key),
                        openssl_bytes(nonce), encrypt ? 1 : 0) == 1 &&
      (associated.empty() ||
       EVP_CipherUpdate(context.get(), nullptr, &written, openssl_bytes(associated),
                        static_cast<int>(associated.size())) == 1);
  if (!ready) {
    throw std::bad_alloc();
  }
  return context.get();
}

// Runs `text` through the cipher into `out`, which has its size.
bool run_cipher(EVP_CIPHER_CTX* context, base::ByteSpan text, std::byte* out) {
  constexpr std::size_t k_piece_bytes = std::size_t{1} << 30;  // the length is an int
  for (std::size_t at = 0; at < text.size(); at += k_piece_bytes) {
    int written = 0;
    if (EVP_CipherUpdate(context, reinterpret_cast<unsigned char*>(out + at), &written,
                         openssl_bytes(text.subspan(at)),
                         static_cast<int>(std::min(k_piece_bytes, text.size() - at))) != 1) {
      return false;
    }
  }
  return true;
}

bool finish_cipher(EVP_CIPHER_CTX* context) {
  unsigned char unused[EVP_MAX_BLOCK_LENGTH];  // GCM holds nothing back
  int written = 0;
  return EVP_CipherFinal_ex(context, unused, &written) == 1;
}

}  // namespace

Result<Key> derive_key(std::string_view passphrase, base::ByteSpan salt) {
  if (salt.size() != k_salt_bytes) {
    return fail(ErrorCode::damaged, "decrypt-failed", "encryption.salt is not 16 bytes long");
  }
  Key key;
  const int status =
      argon2id_hash_raw(k_argon2_passes, k_argon2_memory_kib, k_argon2_lanes, passphrase.data(),
                        passphrase.size(), salt.data(), salt.size(), key.data(), key.size());
  // A thread fails to start if there is no memory for its stack.
  if (status == ARGON2_MEMORY_ALLOCATION_ERROR || status == ARGON2_THREAD_FAIL) {
    throw std::bad_alloc();
  }
  if (status != ARGON2_OK) {
    return fail(ErrorCode::invalid_argument, "decrypt-failed", argon2_error_message(status));
  }
  return key;
}

bool open_envelope(const Key& key, base::ByteSpan envelope, base::Bytes& out,
                   base::ByteSpan associated) {
  if (envelope.size() < k_nonce_bytes + k_tag_bytes) {
    return false;
  }
  out.resize(envelope.size() - k_nonce_bytes - k_tag_bytes);
  std::array<std::byte, k_tag_bytes> tag;
  std::ranges::copy(envelope.last(k_tag_bytes), tag.begin());
  EVP_CIPHER_CTX* const context =
      begin_cipher(key, envelope.first(k_nonce_bytes), associated, false);
  return run_cipher(context, envelope.subspan(k_nonce_bytes, out.size()), out.data()) &&
         EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, static_cast<int>(k_tag_bytes),
                             tag.data()) == 1 &&
         finish_cipher(context);
}

Result<base::Bytes> seal_envelope(const Key& key, base::ByteSpan plain, base::ByteSpan associated) {
  base::Bytes out(k_nonce_bytes + plain.size() + k_tag_bytes);
  std::byte* const text = out.data() + k_nonce_bytes;
  EVP_CIPHER_CTX* const context =
      RAND_bytes(reinterpret_cast<unsigned char*>(out.data()), static_cast<int>(k_nonce_bytes)) == 1
          ? begin_cipher(key, {out.data(), k_nonce_bytes}, associated, true)
          : nullptr;
  if (context == nullptr || !run_cipher(context, plain, text) || !finish_cipher(context) ||
      EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, static_cast<int>(k_tag_bytes),
                          text + plain.size()) != 1) {
    return fail(ErrorCode::io, "encrypt-failed", "OpenSSL could not encrypt the payload");
  }
  return out;
}

bool opens_key_check(const Key& key, base::ByteSpan key_check) {
  base::Bytes plain;
  return open_envelope(key, key_check, plain, base::as_bytes(k_key_check_name)) &&
         base::as_text(plain) == k_key_check_text;
}

}  // namespace varve::arena
