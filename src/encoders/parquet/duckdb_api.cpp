// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/parquet/duckdb_api.hpp"

#include <dlfcn.h>
#include <sys/mman.h>

#include <cerrno>

#include "base/reasons.hpp"

namespace varve::output {

namespace {

// The library, the stacks of its first threads, and a heap for each.
constexpr std::size_t k_duckdb_start_bytes = std::size_t{256} << 20;

std::unexpected<Error> missing(const std::string& why) {
  return fail(
      ErrorCode::unsupported, reasons::k_duckdb_missing,
      "Parquet output and `sql --engine duckdb` need DuckDB's library, which was not found (" +
          why +
          "); set VARVE_DUCKDB to the path of libduckdb.so 1.5 or later, or install npm and "
          "rebuild "
          "Varve or run scripts/with-duckdb");
}

// False if the library lacks the function.
template <class Function>
bool find(void* library, const char* name, Function& out) {
  out = reinterpret_cast<Function>(dlsym(library, name));
  return out != nullptr;
}

DuckdbApi& instance() {
  static DuckdbApi api;
  return api;
}

}  // namespace

const DuckdbApi& duckdb() { return instance(); }

void set_duckdb(const DuckdbApi& api) { instance() = api; }

Result<void> check_duckdb_address_space() {
  void* const probe =
      ::mmap(nullptr, k_duckdb_start_bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (probe == MAP_FAILED) {
    auto refused = fail_errno(ENOMEM, "duckdb", "");
    refused.error().message =
        "out of memory: DuckDB needs 256 MiB of free address space to start; raise `ulimit -v`";
    return refused;
  }
  ::munmap(probe, k_duckdb_start_bytes);
  return {};
}

Result<void> load_duckdb(const std::vector<std::string>& candidates) {
  if (duckdb().pending_prepared_streaming != nullptr) {
    return {};
  }
  VARVE_TRY(check_duckdb_address_space());
  void* library = nullptr;
  std::string why = "no library named";
  for (const std::string& path : candidates) {
    // Binding all of its functions at once would take 50 ms.
    library = dlopen(path.c_str(), RTLD_LAZY | RTLD_LOCAL);
    if (library != nullptr) {
      break;
    }
    const char* said = dlerror();
    why = said != nullptr ? said : path;
  }
  if (library == nullptr) {
    return missing(why);
  }
  DuckdbApi api;
#define VARVE_DUCKDB_FIND(place, result, name, ...)                   \
  if (!find(library, "duckdb_" #name, api.name)) {                    \
    return missing("its library is too old and lacks duckdb_" #name); \
  }
  VARVE_DUCKDB_FUNCTIONS(VARVE_DUCKDB_FIND)
  VARVE_DUCKDB_FIND(0, , pending_prepared_streaming, )
  VARVE_DUCKDB_FIND(0, , pending_execute_task, )
  VARVE_DUCKDB_FIND(0, , pending_error, )
  VARVE_DUCKDB_FIND(0, , execute_pending, )
  VARVE_DUCKDB_FIND(0, , destroy_pending, )
  VARVE_DUCKDB_FIND(0, , interrupt, )
#undef VARVE_DUCKDB_FIND
  find(library, "duckdb_unsafe_vector_assign_string_element_len",
       api.unsafe_vector_assign_string_element_len);
  set_duckdb(api);
  return {};
}

}  // namespace varve::output
