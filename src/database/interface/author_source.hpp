// SPDX-License-Identifier: MIT OR Apache-2.0
// Who finds the handles and profiles for an exporter's table `authors` (author_table.hpp).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace varve::database {

// One finding about an account. An empty text means that there is no such thing.
struct AuthorAnswer {
  enum class Kind : std::uint8_t {
    document,  // `pds`, and the `handle` that it merely claims
    handle,    // the verified `handle`
    profile,
    complete,  // no part of the lookup has failed
  };
  Kind kind = Kind::complete;
  std::string did;
  std::int64_t asked_us = 0;  // as in the last ask()
  std::string handle = {};
  std::string pds = {};
  std::string display_name = {};
  std::string description = {};
  std::string avatar_cid = {};
};

// The exporter calls it on its own thread. No call may wait.
class AuthorSource {
 public:
  virtual ~AuthorSource() = default;

  virtual std::int64_t now_us() = 0;
  // How many more accounts it would begin soon. The others wait in the database, in their order.
  virtual std::size_t capacity() = 0;
  // Begins a lookup. One that is running continues instead, unless it `is_outdated`.
  virtual void ask(const std::string& did, std::int64_t asked_us, bool is_outdated) = 0;
  // The oldest answers. They stay until acknowledge(), so that a failed transaction loses none.
  virtual std::vector<AuthorAnswer> answers(std::size_t limit) = 0;
  virtual void acknowledge(std::size_t count) = 0;
  // Whether a lookup is running, or an answer is waiting.
  virtual bool is_busy() = 0;
};

}  // namespace varve::database
