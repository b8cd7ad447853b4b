// SPDX-License-Identifier: MIT OR Apache-2.0
// libpq, loaded at its first use, so that only those who use PostgreSQL need it.
#pragma once

#include <dlfcn.h>
#include <libpq-fe.h>

namespace varve::database {

struct PostgresLibrary {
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
  decltype(&PQconnectdbParams) connect = Symbol{library, "PQconnectdbParams"};
  decltype(&PQpingParams) ping = Symbol{library, "PQpingParams"};
  decltype(&PQfinish) finish = Symbol{library, "PQfinish"};
  decltype(&PQstatus) status = Symbol{library, "PQstatus"};
  decltype(&PQlibVersion) version = Symbol{library, "PQlibVersion"};
  decltype(&PQbackendPID) backend_pid = Symbol{library, "PQbackendPID"};
  decltype(&PQsocket) socket = Symbol{library, "PQsocket"};
  decltype(&PQerrorMessage) error_message = Symbol{library, "PQerrorMessage"};
  decltype(&PQsendQueryParams) send = Symbol{library, "PQsendQueryParams"};
  decltype(&PQconsumeInput) consume_input = Symbol{library, "PQconsumeInput"};
  decltype(&PQisBusy) is_busy = Symbol{library, "PQisBusy"};
  decltype(&PQgetResult) get_result = Symbol{library, "PQgetResult"};
  decltype(&PQputCopyData) put_copy_data = Symbol{library, "PQputCopyData"};
  decltype(&PQputCopyEnd) put_copy_end = Symbol{library, "PQputCopyEnd"};
  decltype(&PQresultStatus) result_status = Symbol{library, "PQresultStatus"};
  decltype(&PQresultErrorField) error_field = Symbol{library, "PQresultErrorField"};
  decltype(&PQntuples) row_count = Symbol{library, "PQntuples"};
  decltype(&PQnfields) column_count = Symbol{library, "PQnfields"};
  decltype(&PQgetvalue) value = Symbol{library, "PQgetvalue"};
  decltype(&PQclear) clear = Symbol{library, "PQclear"};
};

}  // namespace varve::database
