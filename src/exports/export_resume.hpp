// SPDX-License-Identifier: MIT OR Apache-2.0
// Exports that go on where an earlier run was interrupted (`export --resume`).
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/checksum.hpp"
#include "exports/export.hpp"
#include "exports/export_mark.hpp"
#include "varve/scan.hpp"

namespace varve::exports {

// The reason of the error that the store's rows are no longer those that an earlier run has
// written.
inline constexpr std::string_view k_changed = "store_changed";

// What makes two exports write the same rows in the same form, as one line of text.
std::string export_identity(std::string_view to, const ScanRequest& request,
                            const std::vector<std::string>& form);

// Whether the export has the option `lexicon`, or reads a table of the archive's stored lexicons.
bool is_lexicons_table(const Schema& schema, const ScanRequest& request);

// Adds the columns and their types to the `form` of an export that has a lexicon, since that file
// may be edited between two runs.
void add_lexicon_form(const Schema& schema, const ScanRequest& request,
                      std::vector<std::string>& form);

// Of all values of all rows so far: what tells that the rows which an earlier run has written are
// still the store's. How the rows are spread over batches does not matter.
class RowsDigest {
 public:
  // The rows [0, rows) of the batch.
  void add(const Batch& batch, std::size_t rows);
  std::uint64_t value() const;
  std::string text() const;
  // Whether `stored` begins with text(). Absent columns count too, so that of an earlier release
  // may lack the last ones.
  bool matches(std::string_view stored) const;

 private:
  struct OfColumn {
    base::Xxh3Stream values;
    base::Xxh3Stream lengths;
  };
  void add(OfColumn& hash, const Column& column, std::size_t width, std::size_t rows);

  std::uint64_t value_of_first(std::size_t columns) const;

  std::deque<OfColumn> columns_;
  std::size_t filled_end_ = 0;  // the columns from here on are absent
  // Reused.
  std::string values_;
  std::vector<std::uint32_t> lengths_;
};

// Whether the mark is of the request's first rows as release 0.3 read them, without the images of
// galleries. It reads them again, so ask only after their digest has differed.
bool lacks_only_galleries(StoreView& view, ScanRequest request, const ExportMark& mark);

// Stands before an exporter's sink: passes over the rows that an earlier run has written, keeps a
// mark now and then and when the observer wants to stop, and tells the progress.
class ResumingSink final : public BatchSink {
 public:
  struct Plan {
    std::optional<ExportMark> from;  // nullopt: the export is not resumable, nothing is kept
    // Makes what was written durable together with the mark, and gives the rows that are kept.
    std::function<Result<std::uint64_t>(const ExportMark&)> keep;
    // Told before a batch goes on: where the export stands behind it.
    std::function<void(const ExportMark&)> coming = {};
    ExportObserver* observer = nullptr;
    // Follows the digest in each mark, after a space.
    std::function<std::string()> place = {};
    // The scan starts after the rows of `from`, so the marks have no digest.
    bool skipped = false;
    bool recognised = false;  // the caller has already compared the rows of `from`
  };
  // Takes the request's mapper behind itself: rows that are passed over are not rendered.
  ResumingSink(BatchSink& next, ScanRequest& request, Plan plan);

  Result<bool> consume(Batch batch) override;
  // Called behind the last row. Errors: invalid_argument if there were fewer rows than the earlier
  // run has written.
  Result<void> end() const;
  // Keeps a mark after the rows so far.
  Result<void> keep();
  bool interrupted() const { return interrupted_; }
  // Whether the digest of the earlier rows was the reason for an error.
  bool differed() const { return differed_; }
  std::uint64_t rows() const { return rows_; }
  // Of the rows so far.
  const RowsDigest& digest() const { return digest_; }
  // The rows that another run need not write.
  std::uint64_t kept_rows() const { return kept_rows_; }

 private:
  class Gate final : public BatchMapper {
   public:
    void map(Batch& batch) const override {
      if (open && behind != nullptr) {
        behind->map(batch);
      }
    }
    const BatchMapper* behind = nullptr;
    std::atomic<bool> open{true};
  };
  using Clock = std::chrono::steady_clock;

  Result<void> pass_over(Batch& batch);

  BatchSink& next_;
  Plan plan_;
  Gate gate_;
  RowsDigest digest_;
  std::uint64_t rows_ = 0;
  std::uint64_t kept_rows_ = 0;
  Clock::time_point kept_ = Clock::now();
  ExportMark reached_;  // after the last batch that was written
  bool interrupted_ = false;
  bool differed_ = false;
};

}  // namespace varve::exports
