// SPDX-License-Identifier: MIT OR Apache-2.0
// A recording through outages, damage, repairs, backups and retention, with a database, `follow`
// and a dataset as readers.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "jss/write/record_note.hpp"
#include "tests/life/archive/index.hpp"
#include "tests/life/archive/readers.hpp"
#include "tests/life/life_backups.hpp"
#include "tests/life/life_plan.hpp"

namespace varve::test {

class ArchiveLife final : public ProductLife {
 public:
  ArchiveLife(std::uint64_t seed, const std::string& url, bool has_readers = true)
      : ProductLife(seed),
        database_(now_, url),
        index_(now_, has_readers && seed % 2 == 1),
        has_readers_(has_readers),
        has_dataset_(url.empty() && seed % 8 == 0 && has_duckdb()) {
    if (one_in(3)) {
      keep_.age = std::chrono::hours(4 + below(12));
    }
    must(disk.add_directory("/data"));
    change(3);
    record({});
  }

  std::vector<Step> steps() override;
  std::vector<Step> steps_of_readers();

  void check() override;

  // The manual's recovery.
  void finish() override;

  std::string state() override;

 private:
  static constexpr const char* k_gap_list = "varve-gaps.jsonl";

  struct LostRow {
    ArchiveRow row;
    bool has_lost_gap = false;      // damage has hit the list that named it
    bool is_accounted_for = false;  // by an earlier repair
    // It was lost with the end, and a new row has taken its seq. A compaction may drop that one.
    bool has_successor = false;

    bool may_lack_gap() const { return has_lost_gap || is_accounted_for; }
    // A gap of the recorder has the server's seqs, so only its times can name a row.
    bool is_within(const model::Gap& gap) const {
      return !gap.source.empty() && gap.since_us && gap.since_us <= row.time_us &&
             row.time_us <= gap.until_us.value_or(INT64_MAX);
    }
  };

  static std::string path_of(const std::string& name) {
    return std::string(k_life_archive) + '/' + name;
  }
  void change(std::uint64_t count);
  // Returns the rows that have gone.
  ArchiveRows reread();
  TableValues live_records() const;

  Result<void> run_recorder(const std::string& refetch, bool switches = false);
  jss::RecordNote record_note();
  void record(const std::string& refetch);
  void outage();
  void crash_recorder();
  void maintain(const char* verb);
  void get();

  // Damage and backups, in life_damage.cpp.

  // The rows of the blocks that the damage touched. A block is its length and a zstd frame.
  std::set<std::uint64_t> rows_under(const Damage& done, const std::string& bytes,
                                     const Printed& log);

  void harm();

  void after_damage_to_gaps();
  void note_unlisted_events();
  // `verify` warns of the open gaps only, and without any of those the records must be right.
  void check_refetched_gaps();
  // The newest backup has the list as it was, and the archive has none.
  bool must_regain_gaps();

  // Empty if the list cannot be read.
  std::vector<model::Gap> gaps_listed_in(const std::string& archive);
  std::vector<model::Gap> listed_gaps() { return gaps_listed_in(k_life_archive); }
  // The ids of the gaps that a backup lists, and whose events the archive has now.
  std::set<std::string> outdated_gaps();
  // After a restore, a fill can take a segment that was compacted later than the archive's own.
  void excuse_rows_compacted_in(const std::string& copy);

  std::vector<std::string> backups() const { return nightly_.all(); }
  // The rows that damage has destroyed, and that only backups still have. A row is mapped to true
  // if it looks like one that a compaction has dropped.
  std::map<std::string, bool> last_copies();
  void back_up();

  // Restores and repairs, in life_repairs.cpp.

  void end_damage();
  void restore();
  void after_restore();

  void repair();
  bool has_segment();
  void start_anew();

  void run_the_command();

  void salvage();
  // Whether the row is missing between two others, and no earlier repair has accounted for it.
  bool needs_gap(std::uint64_t seq, const LostRow& lost) const;
  // For a destroyed row that no gap lists: whether it needs none, or an exception covers it.
  bool may_be_unlisted(std::uint64_t seq, const LostRow& lost);
  void check_salvaged(bool must_fill, const Printed& done);
  // Whether the newest backup lists a gap that damage has taken off the archive's list.
  bool has_lost_gap_of_backup();
  bool has_segment_before(const std::string& path);
  // Whether one segment is damaged, and the newest backup has it unchanged.
  bool has_whole_copy();
  // Whether the notes allow for a compaction since that backup, and a gap may hide the deletions
  // that it applied. The copy is then not proven. One that --reuse-compacted has linked is older
  // than its backup's note, and nothing shows that a restore had made the lost segment as old.
  bool could_revive();
  // Whether the archive has no row of that backup from the damaged segment on, or cannot show
  // that it shares the events which the backup's compaction applied.
  bool lacks_witness();
  // A compaction also reaches the rows that damage hides from readers.
  void forget_superseded_stranded_rows();
  // A compaction applies only sealed segments. If the active one ends before its watermark, those
  // events were lost, and no row can prove the history that far.
  bool has_lost_compacted_end(const std::string& archive);

  ArchiveNow now_{*this};
  LifeNetwork network_{*this, now_.truth};
  LifeBackups nightly_{*this, "jss", k_life_archive, 2};
  LifeDatabase database_;
  LifeIndex index_;
  LifeFollower follower_{now_};
  LifeDataset dataset_{now_};
  bool has_readers_;
  bool has_dataset_;  // it takes ten times as long as the other readers
  serve::Retention keep_;
  std::map<std::string, std::string> damaged_;  // what each file was, until the repair
  std::map<std::uint64_t, LostRow> destroyed_;
  std::map<std::uint64_t, LostRow> stranded_;  // intact, but readers cannot get them
  std::set<std::string> reused_copies_;        // the bytes of those segments
  bool is_loss_visible_ = false;
  std::string salvaged_after_;  // the newest backup when a salvage last lost rows
  // The time of the last event when the archive last lost its first rows.
  std::optional<std::int64_t> lost_start_us_;
  bool may_miss_start_ = false;  // damage has taken a whole segment, or hit the note of retention
  bool has_lost_note_ = false;
  bool needs_key_ = false;
  unsigned backups_made_ = 0;
};

}  // namespace varve::test
