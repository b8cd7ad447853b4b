// SPDX-License-Identifier: MIT OR Apache-2.0
// The SHA instructions have a latency of several cycles and each round needs the previous one, so a
// single message leaves them idle half of the time. Two messages are hashed in step instead.
#include "base/sha256_each.hpp"

#include <algorithm>

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>
#endif

namespace varve::base {

#if defined(__x86_64__)
namespace {

constexpr std::size_t k_sha_block_bytes = 64;
// The constants of FIPS 180-4. The instructions keep the state as F E B A and H G D C.
constexpr std::array<std::uint32_t, 64> k_sha_rounds = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};
constexpr std::array<std::uint32_t, 8> k_sha_start = {
    0x9b05688c, 0x510e527f, 0xbb67ae85, 0x6a09e667, 0x5be0cd19, 0x1f83d9ab, 0xa54ff53a, 0x3c6ef372,
};

bool has_sha_instructions() {
  unsigned a = 0;
  unsigned b = 0;
  unsigned c = 0;
  unsigned d = 0;
  return __get_cpuid_count(7, 0, &a, &b, &c, &d) != 0 && (b & bit_SHA) != 0;
}

// One message while it is hashed.
struct ShaLane {
  void start(ByteSpan message, Sha256* digest) {
    state = k_sha_start;
    to = digest;
    data = message.data();
    whole_blocks = message.size() / k_sha_block_bytes;
    const std::size_t rest = message.size() % k_sha_block_bytes;
    blocks = whole_blocks + (rest + 9 > k_sha_block_bytes ? 2 : 1);
    done = 0;
    tail = {};
    copy_bytes(tail.data(), message.last(rest).data(), rest);
    tail[rest] = std::byte{0x80};
    store_be(tail.data() + (blocks - whole_blocks) * k_sha_block_bytes - 8,
             std::uint64_t{message.size()} * 8);
  }
  const std::byte* block() const {
    return done < whole_blocks ? data + done * k_sha_block_bytes
                               : tail.data() + (done - whole_blocks) * k_sha_block_bytes;
  }
  void finish() const {
    std::byte* next = to->data();
    for (const std::size_t word : {3U, 2U, 7U, 6U, 1U, 0U, 5U, 4U}) {
      store_be(next, state[word]);
      next += 4;
    }
  }

  std::array<std::uint32_t, 8> state{};
  std::array<std::byte, 2 * k_sha_block_bytes> tail{};  // the last bytes with their padding
  const std::byte* data = nullptr;
  std::size_t whole_blocks = 0;
  std::size_t blocks = 0;
  std::size_t done = 0;
  Sha256* to = nullptr;  // null while the lane is idle
};

__m128i load_words(const void* from) { return _mm_loadu_si128(static_cast<const __m128i*>(from)); }
void store_words(void* to, __m128i words) { _mm_storeu_si128(static_cast<__m128i*>(to), words); }

// Hashes the next block of both lanes.
__attribute__((target("sha,sse4.1"))) void hash_blocks(std::array<ShaLane, 2>& lanes) {
  const __m128i swap_bytes = _mm_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203);
  const std::byte* const blocks[2] = {lanes[0].block(), lanes[1].block()};
  __m128i abef[2] = {load_words(lanes[0].state.data()), load_words(lanes[1].state.data())};
  __m128i cdgh[2] = {load_words(&lanes[0].state[4]), load_words(&lanes[1].state[4])};
  __m128i schedule[2][4] = {};
#pragma GCC unroll 16
  for (std::size_t i = 0; i < 16; ++i) {
#pragma GCC unroll 2
    for (std::size_t lane = 0; lane < 2; ++lane) {
      __m128i* const w = schedule[lane];
      if (i < 4) {
        w[i] = _mm_shuffle_epi8(load_words(blocks[lane] + 16 * i), swap_bytes);
      } else {
        const __m128i partial = _mm_add_epi32(_mm_sha256msg1_epu32(w[i % 4], w[(i + 1) % 4]),
                                              _mm_alignr_epi8(w[(i + 3) % 4], w[(i + 2) % 4], 4));
        w[i % 4] = _mm_sha256msg2_epu32(partial, w[(i + 3) % 4]);
      }
      const __m128i sums = _mm_add_epi32(w[i % 4], load_words(&k_sha_rounds[4 * i]));
      cdgh[lane] = _mm_sha256rnds2_epu32(cdgh[lane], abef[lane], sums);
      abef[lane] = _mm_sha256rnds2_epu32(abef[lane], cdgh[lane], _mm_shuffle_epi32(sums, 0x0E));
    }
  }
  for (std::size_t lane = 0; lane < 2; ++lane) {
    std::uint32_t* const state = lanes[lane].state.data();
    store_words(state, _mm_add_epi32(abef[lane], load_words(state)));
    store_words(state + 4, _mm_add_epi32(cdgh[lane], load_words(state + 4)));
  }
}

void hash_in_pairs(std::span<const ByteSpan> messages, std::vector<Sha256>& digests) {
  std::array<ShaLane, 2> lanes;
  std::size_t next = 0;
  const auto refill = [&](ShaLane& lane) {
    while (next < messages.size() && messages[next].empty()) {
      ++next;
    }
    if (next == messages.size()) {
      lane = {};
      return;
    }
    lane.start(messages[next], &digests[next]);
    ++next;
  };
  std::ranges::for_each(lanes, refill);
  while (lanes[0].to != nullptr || lanes[1].to != nullptr) {
    hash_blocks(lanes);
    for (ShaLane& lane : lanes) {
      if (lane.to != nullptr && ++lane.done == lane.blocks) {
        lane.finish();
        refill(lane);
      }
    }
  }
}

}  // namespace
#endif

std::vector<Sha256> sha256_each(std::span<const ByteSpan> messages) {
  std::vector<Sha256> digests(messages.size());
#if defined(__x86_64__)
  static const bool in_pairs = has_sha_instructions();
  if (in_pairs) {
    hash_in_pairs(messages, digests);
    return digests;
  }
#endif
  for (std::size_t i = 0; i < messages.size(); ++i) {
    digests[i] = messages[i].empty() ? Sha256() : sha256(messages[i]);
  }
  return digests;
}

}  // namespace varve::base
