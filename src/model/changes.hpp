// SPDX-License-Identifier: MIT OR Apache-2.0
// What the rows of a log do to typed tables. A format decodes them; store/change_feed.hpp is the
// interface for consumers.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/batch.hpp"

namespace varve::io {
class FileSystem;
}

namespace varve::model {

// The views point into the batch of the log.
struct Change {
  enum class Kind : std::uint8_t {
    create,
    update,
    restate,  // a record that is sent again after a reset, or as history
    remove,
    end,    // the account was deleted with all its records; it also states a status
    reset,  // the account's records end here, except those that are restated
    status,
    identity,  // it may state a handle
  };
  Kind kind = Kind::create;
  std::uint32_t log_row = 0;
  std::uint64_t seq = 0;
  std::int64_t witnessed_at = 0;
  std::int64_t indexed_at = 0;  // the event's first time, if it was appended later; otherwise 0
  std::string_view did = {};
  std::string_view collection = {};
  std::string_view rkey = {};
  std::string_view revision = {};
  std::size_t payload_bytes = 0;
  std::optional<bool> active = {};  // absent: `status` and `hidden` say nothing
  std::string_view status = {};
  bool hidden = false;  // the account's records must not be shown
  std::string_view handle = {};

  bool is_put() const { return kind <= Kind::restate; }
  bool is_of_record() const { return kind <= Kind::remove; }
};

// How a table's records are checked against their definition.
struct Validation {
  std::string column = {};  // on request: why a record is invalid, or null. Empty if there is none
  std::string digest = {};  // differs whenever the rules do
  bool hides = false;       // the table always has the column, and such rows are not for the public
  // Unlike `digest`, it ignores whatever affects no row, such as a description.
  std::string effects = {};
};

// What a copy of a table stores, so that it can continue after the table's definition has changed.
struct TableDefinition {
  struct FieldOrigin {
    std::string path;           // one word, which differs if the values come from another place
    bool is_reference = false;  // to a record or an account
  };
  std::string text = {};                 // self-contained; see k_retired_types_option
  bool is_retired = false;               // only such a text defines the table
  std::vector<FieldOrigin> fields = {};  // as in the schema
};

// The decoder of one table. Thread-safe, and independent of the view that it came from. Its batches
// are those of the store's own log, with the default columns.
class ChangeDecoder {
 public:
  virtual ~ChangeDecoder() = default;
  virtual const std::string& collection() const = 0;
  // Of the live table. It starts with uri, did, seq and witnessed_at.
  virtual const Schema& schema() const = 0;
  virtual const std::string& cid_column() const = 0;
  virtual Validation validation() const = 0;
  virtual TableDefinition definition() const = 0;
  // The option that the store's recorder needs in order to keep this table's records, such as
  // "--collection NSID". Empty if it keeps them, or if the store does not say.
  virtual std::string missing_filter(io::FileSystem& files, const std::string& path) const = 0;
  // One change for each row, of whatever collection, by ascending seq.
  virtual std::vector<Change> changes(const Batch& log) const = 0;
  virtual Batch rows(const Batch& log, std::span<const std::uint32_t> log_rows,
                     const std::vector<std::string>& columns) const = 0;
};

// A second base of the views that show a table of records.
class ChangingTable {
 public:
  virtual ~ChangingTable() = default;
  virtual std::unique_ptr<const ChangeDecoder> change_decoder() const = 0;
};

}  // namespace varve::model
