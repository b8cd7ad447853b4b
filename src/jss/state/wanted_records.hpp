// SPDX-License-Identifier: MIT OR Apache-2.0
// The hints of model/uri_option.hpp and model/index_hints.hpp as a condition on the versions of a
// typed table.
#pragma once

#include <set>
#include <string>

#include "jss/index/references.hpp"
#include "jss/payload/cbor_item.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/state/fold_row.hpp"
#include "model/uri_option.hpp"

namespace varve::jss {

// The URI of a commit. Replaces the content of `out`, and returns it.
inline const std::string& record_uri(const Batch& log, std::size_t row, std::string& out) {
  const std::vector<Column>& c = log.columns;
  return record_uri(c[k_log_did].bytes(row), c[k_log_collection].bytes(row),
                    c[k_log_rkey].bytes(row), out);
}

// Of a scan: no index lists its references, so they are only a condition on the rows.
inline constexpr const char* k_unindexed_references_option = "unindexed-references";

// Thread-safe.
class WantedRecords {
 public:
  explicit WantedRecords(const ScanRequest& request)
      : uris_(model::wanted_uris(request)),
        threads_(model::wanted_uris(request, model::k_threads_option)),
        references_(request),
        finds_references_(!references_.empty() &&
                          !request.options.contains(k_unindexed_references_option)) {}

  bool takes_all() const { return uris_.empty() && threads_.empty() && references_.empty(); }
  // Whether the records are to be found only by what they refer to, as the replies of a thread are.
  bool only_threads() const { return uris_.empty() && (!threads_.empty() || finds_references_); }
  // Adds the columns of the log that contains() reads.
  void add_columns(std::vector<std::string>& columns) const {
    if (!takes_all()) {
      columns.insert(columns.end(), {"did", "rkey", "payload"});
    }
  }

  bool contains(const Batch& log, std::size_t row) const {
    if (takes_all()) {
      return true;
    }
    if (!references_.contains(log.columns[k_log_payload].bytes(row))) {
      return false;
    }
    std::string uri;
    record_uri(log, row, uri);
    if (!uris_.empty() && !uris_.contains(uri)) {
      return false;
    }
    if (threads_.empty() || threads_.contains(uri)) {
      return true;
    }
    const CborItem record(base::as_bytes(log.columns[k_log_payload].bytes(row)));
    const auto root = record.member("reply").member("root").member("uri").text();
    return root && threads_.contains(std::string(*root));
  }

 private:
  std::set<std::string> uris_;
  std::set<std::string> threads_;
  WantedReferences references_;
  bool finds_references_;
};

// The records that a scan asks for by URI, if it does. Takes rows from the newest on.
class SoughtRecords {
 public:
  explicit SoughtRecords(const ScanRequest& request)
      : undecided_(model::wanted_uris(request)), all_(undecided_.empty()) {}

  // False if the row cannot matter.
  bool add(const Batch& log, std::size_t row, FoldRole role) {
    return all_ || role == FoldRole::account_end ||
           undecided_.erase(record_uri(log, row, uri_)) != 0;
  }
  bool are_decided() const { return !all_ && undecided_.empty(); }

 private:
  std::set<std::string> undecided_;
  bool all_;
  std::string uri_;
};

}  // namespace varve::jss
