// SPDX-License-Identifier: MIT OR Apache-2.0
// What a scan is asked for and what it answers.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "varve/batch.hpp"
#include "varve/finding.hpp"

namespace varve {

// Internal to the library.
namespace model {
class ResumableSink;
class UnitCache;
}  // namespace model

// The two faces of a store: all records in order, or what they add up to.
enum class Face : std::uint8_t { log, state };

// One condition of a format's own kind, e.g. {"did", "did:plc:..."}; see Format::filters().
// Terms of one name are alternatives; terms of different names must all hold.
struct FilterTerm {
  std::string name;
  std::string value;
};

struct Predicate {
  std::optional<std::uint64_t> seq_first;  // inclusive
  std::optional<std::uint64_t> seq_last;   // inclusive
  std::optional<std::int64_t> since_us;    // inclusive, microseconds since 1970
  std::optional<std::int64_t> until_us;    // exclusive
  std::vector<FilterTerm> terms;

  bool empty() const { return !seq_first && !seq_last && !since_us && !until_us && terms.empty(); }
};

// Works on a batch on the thread that decoded it, before it is delivered in order. Called from
// several threads at once, twice where a limit cuts the batch: it leaves the columns alone. An
// exception from map() ends the scan and is rethrown on the thread that called the scan.
class BatchMapper {
 public:
  virtual ~BatchMapper() = default;
  virtual void map(Batch& batch) const = 0;
};

// Takes batches in log order on the thread that called the scan. Returns false to stop the scan
// (a limit, a closed pipe); that is not an error. An exception from consume() ends the scan and
// reaches its caller, after the scan's threads have ended. The view stays usable.
class BatchSink {
 public:
  virtual ~BatchSink() = default;
  virtual Result<bool> consume(Batch batch) = 0;

  // Internal to the library: what lets a scan leave out work, or nullptr.
  virtual model::ResumableSink* resumable_sink() { return nullptr; }
  virtual model::UnitCache* unit_cache() { return nullptr; }
};

struct ScanRequest {
  Face face = Face::log;
  Predicate predicate;
  std::vector<std::string> columns;  // names to fill; empty means all but computed ones
  std::uint64_t limit = std::numeric_limits<std::uint64_t>::max();  // rows to deliver at most
  bool reverse = false;                                             // the log, newest first
  bool strict = false;                                              // stop at the first fault
  bool partial = false;  // state: fold what can be read although the format refuses the log
  unsigned threads = 0;  // 0: all cores
  std::uint64_t max_memory_bytes = std::uint64_t{1} << 30;  // a larger unit is a finding `limit`
  std::map<std::string, std::string> options;  // the format's own, see Format::options()
  const BatchMapper* mapper = nullptr;         // not owned; may be null
};

struct ScanSummary {
  std::uint64_t rows = 0;            // rows delivered
  Verdict verdict = Verdict::clean;  // of what the scan had to read
};

// How records are written as JSON Lines: CONTRACT sections 1 and 5. `text` is `base64`, except
// that an arena's payload is a string if it is UTF-8. Those of other formats are binary.
enum class PayloadForm : std::uint8_t { json, base64, hex, sha256, none, text };

struct RenderOptions {
  PayloadForm payload = PayloadForm::json;
  bool int64_as_string = false;
  std::string as;  // jss: "", "v1" or "v2"
};

}  // namespace varve
