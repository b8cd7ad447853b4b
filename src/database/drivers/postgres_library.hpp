// SPDX-License-Identifier: MIT OR Apache-2.0
// libpq, loaded at its first use. Its ABI is stable, so the few functions are
// declared here and a build does not need its headers.
#pragma once

#include <dlfcn.h>

namespace varve::database {

struct PostgresLibrary {
  using Handle = void*;  // a PGconn or a PGresult
  using Words = const char* const*;

  static constexpr int k_connected = 0;    // CONNECTION_OK
  static constexpr int k_copy_in = 4;      // PGRES_COPY_IN; higher ones are errors
  static constexpr int k_accepts = 0;      // PQPING_OK
  static constexpr int k_no_response = 2;  // PQPING_NO_RESPONSE
  static constexpr int k_bad_address = 3;  // PQPING_NO_ATTEMPT

  // Thread-safe. Null if the library is not installed.
  static const PostgresLibrary* get() {
    static const PostgresLibrary loaded;
    return loaded.library != nullptr ? &loaded : nullptr;
  }

  // Converts to the function of that name. If that is missing, so is the library.
  struct Symbol {
    void*& library;
    const char* name;

    template <class Function>
    operator Function*() const {  // NOLINT(google-explicit-constructor)
      void* const address = library != nullptr ? ::dlsym(library, name) : nullptr;
      library = address != nullptr ? library : nullptr;
      return reinterpret_cast<Function*>(address);
    }
  };

  void* library = ::dlopen("libpq.so.5", RTLD_NOW | RTLD_LOCAL);
  Handle (*connect)(Words, Words, int) = Symbol{library, "PQconnectdbParams"};
  int (*ping)(Words, Words, int) = Symbol{library, "PQpingParams"};
  void (*finish)(Handle) = Symbol{library, "PQfinish"};
  int (*status)(Handle) = Symbol{library, "PQstatus"};
  int (*version)() = Symbol{library, "PQlibVersion"};
  int (*backend_pid)(Handle) = Symbol{library, "PQbackendPID"};
  int (*socket)(Handle) = Symbol{library, "PQsocket"};
  char* (*error_message)(Handle) = Symbol{library, "PQerrorMessage"};
  int (*send)(Handle, const char*, int, const unsigned*, Words, const int*, const int*,
              int) = Symbol{library, "PQsendQueryParams"};
  int (*consume_input)(Handle) = Symbol{library, "PQconsumeInput"};
  int (*is_busy)(Handle) = Symbol{library, "PQisBusy"};
  Handle (*get_result)(Handle) = Symbol{library, "PQgetResult"};
  int (*put_copy_data)(Handle, const char*, int) = Symbol{library, "PQputCopyData"};
  int (*put_copy_end)(Handle, const char*) = Symbol{library, "PQputCopyEnd"};
  int (*result_status)(Handle) = Symbol{library, "PQresultStatus"};
  char* (*error_field)(Handle, int) = Symbol{library, "PQresultErrorField"};
  int (*row_count)(Handle) = Symbol{library, "PQntuples"};
  int (*column_count)(Handle) = Symbol{library, "PQnfields"};
  char* (*value)(Handle, int, int) = Symbol{library, "PQgetvalue"};
  void (*clear)(Handle) = Symbol{library, "PQclear"};
};

}  // namespace varve::database
