// SPDX-License-Identifier: MIT OR Apache-2.0
#include "varve/result.hpp"

#include <cerrno>
#include <cstring>
#include <system_error>

#include "base/format.hpp"
#include "base/reasons.hpp"

namespace varve {

std::string to_text(Number number) {
  switch (number.style) {
    case NumberStyle::none:
      return {};
    case NumberStyle::decimal:
      return base::format("{}", number.value);
    case NumberStyle::hex8:
      return base::format("0x{:02X}", number.value);
    case NumberStyle::hex32:
      return base::format("0x{:08X}", number.value);
    case NumberStyle::hex64:
      return base::format("0x{:016X}", number.value);
  }
  return {};
}

std::string Error::text() const {
  std::string out;
  if (!path.empty()) {
    out = path;
    if (offset != 0 || length != 0) {
      out += base::format(" at byte {}", offset);
    }
    out += ": ";
  }
  out += message.empty() ? reason : message;
  if (expected.present() && actual.present()) {
    out += base::format(" (expected {}, found {})", to_text(expected), to_text(actual));
  }
  return out;
}

std::unexpected<Error> fail(ErrorCode code, std::string reason, std::string message,
                            std::string path) {
  Error error;
  error.code = code;
  error.reason = std::move(reason);
  error.message = std::move(message);
  error.path = std::move(path);
  return std::unexpected(std::move(error));
}

std::unexpected<Error> fail_errno(int system_errno, std::string call, std::string path) {
  Error error;
  error.code = ErrorCode::io;
  error.system_errno = system_errno;
  error.message = base::format("{}: {}", call, std::generic_category().message(system_errno));
  error.reason = std::move(call);
  error.path = std::move(path);
  return std::unexpected(std::move(error));
}

std::string_view to_text(ErrorCode code) {
  switch (code) {
    case ErrorCode::io:
      return "io";
    case ErrorCode::not_a_store:
      return "not_a_store";
    case ErrorCode::unsupported:
      return "unsupported";
    case ErrorCode::damaged:
      return "damaged";
    case ErrorCode::torn:
      return "torn";
    case ErrorCode::locked:
      return "locked";
    case ErrorCode::limit:
      return "limit";
    case ErrorCode::invalid_argument:
      return "invalid_argument";
    case ErrorCode::poisoned:
      return "poisoned";
  }
  return "io";
}

namespace {

// Most refusals mean that nobody can tell what the store says; these two are about the question.
int exit_code_of_refusal(std::string_view reason) {
  if (reason == reasons::k_not_offered) {
    return 64;
  }
  return reason == reasons::k_duckdb_missing ? 73 : 3;
}

int exit_code_of_errno(int system_errno) {
  switch (system_errno) {
    case ENOENT:
    case ENOTDIR:
      return 66;
    case EACCES:
    case EPERM:
    case EROFS:
      return 77;
    case EEXIST:
      return 73;
    default:
      return 74;
  }
}

}  // namespace

int exit_code(const Error& error) {
  switch (error.code) {
    case ErrorCode::io:
      return exit_code_of_errno(error.system_errno);
    case ErrorCode::not_a_store:
      return 66;
    case ErrorCode::unsupported:
      return exit_code_of_refusal(error.reason);
    case ErrorCode::limit:
      return 3;
    case ErrorCode::damaged:
      return 2;
    case ErrorCode::torn:
      return 1;
    case ErrorCode::locked:
      return 75;
    case ErrorCode::invalid_argument:
      return 64;
    case ErrorCode::poisoned:
      return 74;
  }
  return 70;
}

}  // namespace varve
