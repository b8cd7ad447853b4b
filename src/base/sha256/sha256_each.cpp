// SPDX-License-Identifier: MIT OR Apache-2.0
// Each round of SHA-256 needs the previous one, so a single message leaves most of the processor
// idle. Several messages are hashed in step instead, one per lane:
//
// 1. Every idle lane takes the next message.
// 2. A kernel hashes one block in all lanes: two with the SHA instructions, and otherwise as many
//    as a vector has words.
// 3. A lane whose message has ended stores its digest and becomes idle.
#include "base/sha256/sha256_each.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/endian.hpp"

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>
#endif

namespace varve::base {

namespace {

std::vector<Sha256> hash_singly(std::span<const ByteSpan> messages) {
  std::vector<Sha256> digests(messages.size());
  for (std::size_t i = 0; i < messages.size(); ++i) {
    digests[i] = messages[i].empty() ? Sha256() : sha256(messages[i]);
  }
  return digests;
}

#if defined(__x86_64__)

constexpr std::size_t k_sha_block_bytes = 64;
constexpr std::size_t k_sha_block_words = 16;
// The constants of FIPS 180-4.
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
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
};

bool has_sha_instructions() {
  unsigned a = 0;
  unsigned b = 0;
  unsigned c = 0;
  unsigned d = 0;
  return __get_cpuid_count(7, 0, &a, &b, &c, &d) != 0 && (b & bit_SHA) != 0;
}

__m128i load_words(const void* from) { return _mm_loadu_si128(static_cast<const __m128i*>(from)); }
void store_words(void* to, __m128i words) { _mm_storeu_si128(static_cast<__m128i*>(to), words); }

// A kernel holds the state of its lanes. word() is one of A to H, and hash() takes a block for each
// lane. With fewer than k_min_busy_lanes messages, OpenSSL is faster.
class ShaPairKernel {
 public:
  static constexpr std::size_t k_lanes = 2;
  static constexpr std::size_t k_min_busy_lanes = 1;

  std::uint32_t& word(std::size_t lane, std::size_t index) {
    // The instructions keep the state as F E B A and H G D C.
    constexpr std::array<std::size_t, 8> k_places = {3, 2, 7, 6, 1, 0, 5, 4};
    return states_[lane][k_places[index]];
  }

  [[gnu::target("sha,sse4.1")]] void hash(const std::byte* const* blocks) {
    const __m128i swap_bytes = _mm_set_epi64x(0x0c0d0e0f08090a0b, 0x0405060700010203);
    __m128i abef[2] = {load_words(states_[0].data()), load_words(states_[1].data())};
    __m128i cdgh[2] = {load_words(&states_[0][4]), load_words(&states_[1][4])};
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
      std::uint32_t* const state = states_[lane].data();
      store_words(state, _mm_add_epi32(abef[lane], load_words(state)));
      store_words(state + 4, _mm_add_epi32(cdgh[lane], load_words(state + 4)));
    }
  }

 private:
  std::array<std::array<std::uint32_t, 8>, k_lanes> states_{};
};

// The rounds of FIPS 180-4 on vectors with one word per lane. All of it is inlined into a caller
// that names the instruction set. No function passes a vector by value, because the calling
// convention for that depends on the instruction set; so rotations are written out.
template <class Words>
class ShaVectorKernel {
 public:
  static constexpr std::size_t k_lanes = sizeof(Words) / sizeof(std::uint32_t);
  static constexpr std::size_t k_min_busy_lanes = 3;

  std::uint32_t& word(std::size_t lane, std::size_t index) { return state_[index][lane]; }

 protected:
  [[gnu::always_inline]] void hash_vectors(const std::byte* const* blocks) {
    Words schedule[k_sha_block_words];
    load(blocks, schedule);
    Words before[8];
    std::memcpy(before, state_.data(), sizeof before);
    auto [a, b, c, d, e, f, g, h] = before;
#pragma GCC unroll 64
    for (std::size_t round = 0; round < k_sha_rounds.size(); ++round) {
      Words& w = schedule[round % k_sha_block_words];
      if (round >= k_sha_block_words) {
        const Words x = schedule[(round - 15) % k_sha_block_words];
        const Words y = schedule[(round - 2) % k_sha_block_words];
        const Words sigma0 = (x >> 7 | x << 25) ^ (x >> 18 | x << 14) ^ (x >> 3);
        const Words sigma1 = (y >> 17 | y << 15) ^ (y >> 19 | y << 13) ^ (y >> 10);
        w += sigma0 + schedule[(round - 7) % k_sha_block_words] + sigma1;
      }
      const Words sum0 = (a >> 2 | a << 30) ^ (a >> 13 | a << 19) ^ (a >> 22 | a << 10);
      const Words sum1 = (e >> 6 | e << 26) ^ (e >> 11 | e << 21) ^ (e >> 25 | e << 7);
      const Words choice = g ^ (e & (f ^ g));
      const Words majority = (a & b) | (c & (a | b));
      const Words t1 = h + k_sha_rounds[round] + w + choice + sum1;
      h = g;
      g = f;
      f = e;
      e = d + t1;
      d = c;
      c = b;
      b = a;
      a = t1 + sum0 + majority;
    }
    const Words after[8] = {before[0] + a, before[1] + b, before[2] + c, before[3] + d,
                            before[4] + e, before[5] + f, before[6] + g, before[7] + h};
#pragma GCC unroll 8
    for (std::size_t i = 0; i < state_.size(); ++i) {
      std::memcpy(state_[i].data(), &after[i], sizeof(Words));
    }
  }

 private:
  // Sets out[i] to the big-endian word i of every block.
  [[gnu::always_inline]] static void load(const std::byte* const* blocks, Words* out) {
#pragma GCC unroll 2
    for (std::size_t first = 0; first < k_sha_block_words; first += k_lanes) {
#pragma GCC unroll 16
      for (std::size_t lane = 0; lane < k_lanes; ++lane) {
        Words x;
        std::memcpy(&x, blocks[lane] + first * sizeof(std::uint32_t), sizeof x);
        out[first + lane] = ((x >> 8 | x << 24) & 0xFF00FF00U) | ((x << 8 | x >> 24) & 0x00FF00FFU);
      }
      transpose(out + first, std::make_index_sequence<k_lanes>());
    }
  }

  // Interleaving the upper and the lower rows of a square log2(k_lanes) times transposes it.
  template <std::size_t... Lane>
  [[gnu::always_inline]] static void transpose(Words* rows, std::index_sequence<Lane...>) {
    constexpr std::size_t k_half = k_lanes / 2;
#pragma GCC unroll 4
    for (std::size_t width = 1; width < k_lanes; width *= 2) {
      const Words old[k_lanes] = {rows[Lane]...};
#pragma GCC unroll 8
      for (std::size_t i = 0; i < k_half; ++i) {
        rows[2 * i] =
            __builtin_shufflevector(old[i], old[k_half + i], (Lane % 2 * k_lanes + Lane / 2)...);
        rows[2 * i + 1] = __builtin_shufflevector(old[i], old[k_half + i],
                                                  (Lane % 2 * k_lanes + Lane / 2 + k_half)...);
      }
    }
  }

  alignas(sizeof(Words)) std::array<std::array<std::uint32_t, k_lanes>, 8> state_{};
};

using EightWords [[gnu::vector_size(32)]] = std::uint32_t;
using SixteenWords [[gnu::vector_size(64)]] = std::uint32_t;

struct ShaAvx2Kernel : ShaVectorKernel<EightWords> {
  [[gnu::target("avx2")]] void hash(const std::byte* const* blocks) { hash_vectors(blocks); }
};

struct ShaAvx512Kernel : ShaVectorKernel<SixteenWords> {
  [[gnu::target("avx512f")]] void hash(const std::byte* const* blocks) { hash_vectors(blocks); }
};

// The blocks of one message with its padding.
class ShaBlocks {
 public:
  void start(ByteSpan message) {
    const std::size_t rest = message.size() % k_sha_block_bytes;
    const std::uint64_t bits = std::uint64_t{message.size()} * 8;
    const std::size_t tail_bytes =
        ((rest + sizeof bits) / k_sha_block_bytes + 1) * k_sha_block_bytes;
    data_ = message.data();
    tail_offset_ = message.size() - rest;
    end_ = tail_offset_ + tail_bytes;
    offset_ = 0;
    // g++ would clear both blocks at once with a string instruction, which is slow to start.
    std::memset(tail_.data(), 0, k_sha_block_bytes);
    std::memset(tail_.data() + tail_bytes - k_sha_block_bytes, 0, k_sha_block_bytes);
    copy_bytes(tail_.data(), data_ + tail_offset_, rest);
    tail_[rest] = std::byte{0x80};
    store_be(tail_.data() + tail_bytes - sizeof bits, bits);
  }
  // The next block. Past the end, it is some readable block.
  const std::byte* take() {
    const std::size_t at = std::exchange(offset_, offset_ + k_sha_block_bytes);
    // A table instead of a branch, which would be mispredicted once per message.
    const std::array<const std::byte*, 2> places = {
        data_ + std::min(at, tail_offset_), tail_.data() + (at - tail_offset_) % tail_.size()};
    return places[static_cast<std::size_t>(at >= tail_offset_)];
  }
  bool took_last() const { return offset_ == end_; }

 private:
  std::array<std::byte, 2 * k_sha_block_bytes> tail_{};  // the last bytes with their padding
  const std::byte* data_ = nullptr;
  std::size_t tail_offset_ = 0;
  std::size_t end_ = 0;
  std::size_t offset_ = 0;
};

template <class Kernel>
class ShaLanes {
 public:
  // `digest` is set by a later add() or by finish(). Both arguments must live until then.
  void add(ByteSpan message, Sha256& digest) {
    while (idle_ == 0) {
      step();
    }
    const auto lane = static_cast<std::size_t>(std::countr_zero(idle_));
    idle_ &= idle_ - 1;
    messages_[lane].start(message);
    digests_[lane] = &digest;
    for (std::size_t i = 0; i < k_sha_start.size(); ++i) {
      kernel_.word(lane, i) = k_sha_start[i];
    }
  }
  void finish() {
    while (idle_ != k_all_lanes) {
      step();
    }
  }

 private:
  static constexpr unsigned k_all_lanes = (1U << Kernel::k_lanes) - 1;

  void step() {
    std::array<const std::byte*, Kernel::k_lanes> blocks;
    unsigned ended = 0;
    for (std::size_t lane = 0; lane < blocks.size(); ++lane) {
      blocks[lane] = messages_[lane].take();
      ended |= static_cast<unsigned>(messages_[lane].took_last()) << lane;
    }
    kernel_.hash(blocks.data());
    idle_ |= ended;
    for (; ended != 0; ended &= ended - 1) {
      const auto lane = static_cast<std::size_t>(std::countr_zero(ended));
      std::byte* const digest = digests_[lane]->data();
      for (std::size_t i = 0; i < k_sha_start.size(); ++i) {
        store_be(digest + i * sizeof(std::uint32_t), kernel_.word(lane, i));
      }
    }
  }

  Kernel kernel_;
  std::array<ShaBlocks, Kernel::k_lanes> messages_;
  std::array<Sha256*, Kernel::k_lanes> digests_{};
  unsigned idle_ = k_all_lanes;  // a bit for each lane
};

template <class Kernel>
std::vector<Sha256> hash_in_lanes(std::span<const ByteSpan> messages) {
  std::size_t total_bytes = 0;
  for (const ByteSpan message : messages) {
    total_bytes += message.size();
  }
  std::vector<Sha256> digests(messages.size());
  ShaLanes<Kernel> lanes;
  for (std::size_t i = 0; i < messages.size(); ++i) {
    if (messages[i].size() > total_bytes / Kernel::k_min_busy_lanes) {
      digests[i] = sha256(messages[i]);  // the others cannot keep enough lanes busy for so long
    } else if (!messages[i].empty()) {
      lanes.add(messages[i], digests[i]);
    }
  }
  lanes.finish();
  return digests;
}

#endif

}  // namespace

std::vector<Sha256Path> sha256_paths() {
  std::vector<Sha256Path> paths;
#if defined(__x86_64__)
  if (has_sha_instructions()) {
    paths.push_back({"sha", hash_in_lanes<ShaPairKernel>});
  }
  if (__builtin_cpu_supports("avx512f") != 0) {
    paths.push_back({"avx512", hash_in_lanes<ShaAvx512Kernel>});
  }
  if (__builtin_cpu_supports("avx2") != 0) {
    paths.push_back({"avx2", hash_in_lanes<ShaAvx2Kernel>});
  }
#endif
  paths.push_back({"openssl", hash_singly});
  return paths;
}

Sha256Path choose_sha256_path() {
  const std::vector<Sha256Path> paths = sha256_paths();
  const char* const setting = std::getenv("VARVE_SHA256");
  const std::string_view name = setting != nullptr ? setting : "";
  const auto named = std::ranges::find(paths, name, &Sha256Path::name);
  return named != paths.end() ? *named : paths.front();
}

std::vector<Sha256> sha256_each(std::span<const ByteSpan> messages) {
  static const Sha256Path path = choose_sha256_path();
  return path.hash(messages);
}

}  // namespace varve::base
