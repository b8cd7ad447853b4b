// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds an account's DID document, or that it has none.
//
// A wrong or broken directory also answers that it does not know a DID. That answer therefore
// counts only if the directory then supplies the document of another account.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "base/mutex.hpp"
#include "record/accounts/host_queue.hpp"

namespace varve::serve {

// The last accounts whose documents the directory has supplied. Thread-safe.
class ResolvedDids {
 public:
  // It ignores a DID that no directory has.
  void add(std::string_view did);
  void remove(std::string_view did);
  // Empty if there is none.
  std::string other_than(std::string_view did);

 private:
  base::Mutex mutex_;
  std::array<std::string, 2> dids_ VARVE_GUARDED_BY(mutex_);  // the latest first
};

// A part of an Inquiry. After a result, it can be used again.
class DidResolution {
 public:
  enum class Outcome : std::uint8_t {
    asks_again,
    found,   // the answer is the account's document
    absent,  // the DID has ended, or has never existed
  };

  // The references outlive the object.
  DidResolution(const AccountOptions& options, ResolvedDids& resolved, const std::string& did)
      : options_(options), resolved_(resolved), did_(did) {}

  Result<Inquiry::Question> question() const;
  Result<Outcome> take(const RemoteAnswer& answer);
  bool uses_directory() const { return !did_.starts_with("did:web:"); }

 private:
  const AccountOptions& options_;
  ResolvedDids& resolved_;
  const std::string& did_;
  std::string other_did_;  // set while the directory is being checked
};

}  // namespace varve::serve
