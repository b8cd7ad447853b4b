// SPDX-License-Identifier: MIT OR Apache-2.0
#include <openssl/crypto.h>
#include <xxhash.h>
#include <zstd.h>

#include "base/format.hpp"
#include "base/library_versions.hpp"
#include "varve/store.hpp"

namespace varve {

std::string version_details() {
#if defined(__x86_64__)
  const char* path = __builtin_cpu_supports("avx512f")  ? "x86-64, AVX-512"
                     : __builtin_cpu_supports("avx2")   ? "x86-64, AVX2"
                     : __builtin_cpu_supports("sse4.2") ? "x86-64, SSE4.2"
                                                        : "x86-64";
#else
  const char* path = "generic";
#endif
  const auto line = [](std::string_view name, std::string_view version) {
    return version.empty() ? std::string() : base::format("{} {}\n", name, version);
  };
  return base::format("zstd {}\n{}xxhash {}.{}.{}\n{}{}\ncpu path: {}\n", ZSTD_versionString(),
                      line("lz4", base::lz4_version()), XXH_versionNumber() / 10000,
                      XXH_versionNumber() / 100 % 100, XXH_versionNumber() % 100,
                      line("sqlite", base::sqlite_version()), OpenSSL_version(OPENSSL_VERSION),
                      path);
}

}  // namespace varve
