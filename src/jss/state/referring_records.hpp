// SPDX-License-Identifier: MIT OR Apache-2.0
// The next live records of a table that refer to something, such as a post's likes or a thread's
// replies. No block is read twice, so this never costs more than a scan.
//
// 1. The first pass reads the blocks that may have such versions. It keeps them as candidates, and
//    notes the rows of those blocks that end a candidate.
// 2. The second pass reads the other blocks that may end one. It needs no payloads, and finds the
//    blocks by the candidates' paths and accounts, unless the first pass has read most blocks.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "jss/payload/table_rows.hpp"
#include "jss/state/fold_scan.hpp"
#include "jss/state/wanted_records.hpp"

namespace varve::jss {

// For one thread and one use: find(), then check(), then deliver().
class ReferringRecords {
 public:
  // `versions` asks the log of a local archive for the versions to choose from, in either
  // direction. The archive holds a snapshot whose segments do not overlap. All references outlive
  // the object.
  ReferringRecords(StoreView& archive, const TableRowMaker& maker, const WantedRecords& wanted,
                   const ScanRequest& versions)
      : archive_(archive), maker_(maker), wanted_(wanted), versions_(versions) {}

  // Step 1, for at most `max_count` candidates, and fewer if memory is short.
  Result<ScanSummary> find(std::uint64_t max_count, FindingSink& findings);
  // False if the blocks were damaged or out of order, which only a fold can deal with.
  bool is_usable() const { return is_usable_; }
  // Whether no version follows the candidates.
  bool is_complete() const { return is_complete_; }
  // The seq of the last candidate in the request's direction, if the search is not complete.
  std::uint64_t last_seq() const { return last_seq_; }

  // Step 2. It fails like a scan of the state.
  Result<ScanSummary> check(FindingSink& findings);
  // Hands over the live candidates as rows of the table, until `take` returns false.
  Result<void> deliver(const std::function<Result<bool>(Batch)>& take);

 private:
  class FirstPass;
  class SecondPass;

  struct TextHash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  template <class Value>
  using ByText = std::unordered_map<std::string, Value, TextHash, std::equal_to<>>;

  // What is known of an account that has candidates.
  struct Account {
    std::uint64_t last_end_seq = 0;
    // For each candidate's record key, the seq of its newest commit.
    std::map<std::string, std::uint64_t, std::less<>> newest_seqs;
  };
  struct Candidate {
    std::uint64_t seq = 0;
    const ByText<Account>::value_type* account = nullptr;
    const std::uint64_t* newest_seq = nullptr;  // in that account
  };
  // The rows that one block has given.
  struct Found {
    Batch rows;
    std::vector<Candidate> candidates;  // one for each row
  };

  // `matches`: the rows that are wanted versions. False ends the pass.
  bool add_block(const Batch& log, std::vector<std::uint32_t> matches, std::uint64_t max_count);
  void add_candidates(const Batch& log, std::span<const std::uint32_t> rows);
  void note(const FoldFields& row);
  ScanRequest second_request() const;

  StoreView& archive_;
  const TableRowMaker& maker_;
  const WantedRecords& wanted_;
  const ScanRequest& versions_;

  ByText<Account> accounts_;
  std::vector<Found> found_;
  std::uint64_t count_ = 0;
  std::uint64_t memory_bytes_ = 0;
  std::uint64_t lowest_seq_ = UINT64_MAX;
  std::uint64_t last_seq_ = 0;
  // A backward pass meets rows before the candidates that they end, so it keeps the keys of each
  // block until its end, encoded as in fold_row.hpp.
  std::vector<std::string> newer_keys_;
  std::map<std::string, std::set<std::uint32_t>, std::less<>> read_blocks_;  // by segment
  std::uint64_t read_block_count_ = 0;
  std::atomic<std::uint64_t> sealed_block_count_ = 0;  // of the segments that the pass has reached
  bool is_usable_ = true;
  bool is_complete_ = true;
};

}  // namespace varve::jss
