// SPDX-License-Identifier: MIT OR Apache-2.0
// Replacing the log by its live state (section 13). The steps are those of the section; the order
// of what is made durable when is the point of it.
#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <iterator>
#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/read/later_generations.hpp"
#include "arena/read/log_frames.hpp"
#include "arena/read/position.hpp"
#include "arena/write/earlier_remains.hpp"
#include "arena/write/journal.hpp"
#include "arena/write/superseded.hpp"
#include "base/ensure.hpp"
#include "engine/safe_change.hpp"
#include "io/fallbacks.hpp"
#include "io/hard_link.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"

namespace varve::arena {

namespace {

// So much of the log at most is carried over while appends wait, unless writers stay ahead.
constexpr std::uint64_t k_last_batch_bytes = std::uint64_t{256} << 10;
constexpr int k_max_rounds = 32;

// The state of a log that is only trimmed: none.
class NoState final : public LiveStateSource {
 public:
  Result<void> freeze(const JournalEnd&) override { return {}; }
  Result<void> write(PayloadSink&) override { return {}; }
  Result<std::optional<std::string>> carry(std::span<const std::byte>) override {
    return std::nullopt;
  }
  Result<void> confirm(std::span<const std::byte>) override { return {}; }
  Result<void> confirmed() override { return {}; }
};

class Compactor {
 public:
  Compactor(Journal::Impl& journal, LiveStateSource& source, const std::optional<Trim>& trim)
      : journal_(journal), source_(source), trim_(trim) {}
  ~Compactor() {
    if (!name_.empty() && !published_ && !journal_.writer_guard.inherited()) {
      writer_.reset();
      // Nothing names it: if this fails the next compaction removes it.
      base::best_effort([this] {
        if (pointer_ && !(remove_log_directory(arena(), name_) && arena().sync())) {
          pointer_->keep();
        }
      });
    }
  }
  Compactor(const Compactor&) = delete;
  Compactor& operator=(const Compactor&) = delete;

  Result<CompactionReport> run() {
    std::optional<base::Interruptible> never;
    model::SafeChange change;  // the destructor discards, since a source may throw
    change.check = [this] { return check(); };
    change.build = [this] { return build(); };
    change.verify = [this] { return verify(); };
    change.swap = [&]() -> Result<void> {
      VARVE_TRY(save_remains());
      VARVE_TRY(take_over());
      never.emplace(false);
      return {};
    };
    change.remove = [this](const model::Removal& removal) -> Result<void> {
      remove(removal);  // one entry that cannot be removed must not keep the others
      return {};
    };
    VARVE_ASSIGN(const model::ChangeOutcome outcome, model::apply_change(change, false));
    remove_late_segments(outcome.removed);
    journal_.map.abandoned.clear();
    warn_if_failed(arena().sync());
    return std::move(report_);
  }

 private:
  io::Directory& arena() { return *journal_.map.arena; }
  const Geometry& geometry() const { return journal_.map.geometry; }
  std::uint64_t global(LogPlace place) const {
    return geometry().global_offset(place.segment, place.offset);
  }
  std::string in_store(const std::string& name) const { return journal_.map.arena_prefix + name; }

  Result<std::vector<model::Removal>> check() {
    VARVE_TRY(trim_ ? refuse_hidden_frames(journal_.map, journal_.opening.frames_behind_end, {},
                                           journal_.consent())
                    : look_behind_ends({}, SIZE_MAX));
    VARVE_TRY(freeze());
    VARVE_ASSIGN(Superseded old, superseded(journal_.map, report_.old_generation));
    report_.warning = std::move(old.warning);
    return std::move(old.removable);
  }

  Result<void> build() {
    VARVE_TRY(make_generation());
    if (!trim_) {
      VARVE_TRY(begin_writer(0));
      return write_state();
    }
    const LogPlace to = trim_->to.value_or(carried_);
    carried_ = trim_->from;
    const bool keeps_whole_segment = carried_.segment < to.segment || cuts_between_segments();
    VARVE_ASSIGN(linking_, linking_ && keeps_whole_segment ? can_link() : false);
    if (linking_) {
      return trim_->to ? link_and_copy_tail(to) : copy_head(to);
    }
    VARVE_TRY(look_behind_ends(carried_, SIZE_MAX));
    VARVE_TRY(begin_writer(0));
    VARVE_TRY(carry_to(to));
    return {};
  }

  Result<void> begin_writer(std::uint32_t segment) {
    VARVE_ASSIGN(auto directory, arena().open_directory(name_));
    VARVE_ASSIGN(writer_, LogWriter::begin(std::move(directory), geometry(), segment,
                                           journal_.segment_shape()));
    verified_ = writer_->end();
    return {};
  }

  Result<bool> can_link() {
    const auto linked = io::hard_link(*old_, segment_name(0), *new_, segment_name(0));
    if (!linked && (io::is_unsupported(linked) || linked.error().system_errno == EPERM)) {
      return false;
    }
    VARVE_TRY(linked);
    VARVE_TRY(new_->remove_file(segment_name(0)));
    return true;
  }

  // Gives the old segments [first, end) to the new generation, as its segments from `target` on.
  Result<void> link_segments(std::uint32_t first, std::uint32_t end, std::uint32_t target) {
    for (; first < end; ++first, ++target) {
      VARVE_TRY(io::hard_link(*old_, segment_name(first), *new_, segment_name(target)));
    }
    return {};
  }

  // A truncation copies only the segment with the last record that it keeps.
  Result<void> link_and_copy_tail(LogPlace to) {
    VARVE_ENSURE(carried_ == LogPlace());
    const std::uint32_t cut = to.offset == 0 ? to.segment - 1 : to.segment;
    VARVE_TRY(look_behind_ends({cut, 0}, cut));
    VARVE_TRY(link_segments(0, cut, 0));
    linked_segments_ = cut;
    carried_ = {cut, 0};
    {
      const std::lock_guard guard(journal_.tail_mutex);
      VARVE_ASSIGN(const RecordMark mark,
                   journal_.index.seek({*old_, geometry(), to.segment},
                                       RecordIndex::at_place(carried_), journal_.start));
      index_.adopt(journal_.index, {}, cut, {});
      records_ = mark.ordinal;
    }
    VARVE_TRY(begin_writer(cut));
    VARVE_TRY(carry_to(to));
    if (trim_->first_number + records_ != trim_->end_number) {
      return journal_.uncountable({records_, to});
    }
    return {};
  }

  bool cuts_between_segments() const {
    return trim_ && !trim_->to && trim_->from.segment != 0 && trim_->from.offset == 0;
  }

  // A drop copies only the segment in which it cuts, and links the closed ones while appends
  // continue; link_rest() follows.
  Result<void> copy_head(LogPlace end) {
    if (!cuts_between_segments()) {
      VARVE_TRY(begin_writer(0));
      last_carried_ = carried_;
      VARVE_TRY(carry_to({carried_.segment + 1, 0}));
      const LogPlace head_end = last_carried_;
      while (records_ == 0 && carried_.segment < end.segment) {
        VARVE_TRY(carry_to({carried_.segment + 1, 0}));
      }
      VARVE_TRY(look_behind_ends(head_end, carried_.segment - 1));
      linking_ = records_ != 0;
      if (!linking_) {
        return {};  // only the last segment is left, and is carried over
      }
      VARVE_TRY(writer_->finish_segment());
    }
    linked_segments_ = end.segment - carried_.segment;
    return link_segments(carried_.segment, end.segment, copied_segments());
  }

  std::uint32_t copied_segments() const { return writer_ ? writer_->end().segment + 1 : 0; }
  bool links_rest() const { return linking_ && !trim_->to; }

  // Takes over the remaining segments, and continues in the last. The caller holds tail_mutex.
  Result<void> link_rest() {
    VARVE_TRY(journal_.writer_guard.run([this] { return journal_.writer->sync(); }));
    LogPlace end = journal_.writer->end();
    const std::uint64_t dropped = trim_->first_number - journal_.first_number;
    VARVE_ASSIGN(const RecordMark first,
                 journal_.index.seek({*old_, geometry(), end.segment},
                                     RecordIndex::at_place(carried_), journal_.start));
    if (first.ordinal != dropped + records_) {
      return journal_.uncountable(first);
    }
    const std::uint32_t target = copied_segments();
    VARVE_TRY(link_segments(carried_.segment + linked_segments_, end.segment + 1,
                            target + linked_segments_));
    index_.adopt(journal_.index, first, end.segment + 1, {records_, {target, 0}});
    records_ = *journal_.records - dropped;
    end.segment = end.segment - carried_.segment + target;
    VARVE_ASSIGN(const io::FileIdentity last, new_->identity_of(segment_name(end.segment)));
    VARVE_ASSIGN(auto directory, arena().open_directory(name_));
    VARVE_ASSIGN(writer_,
                 LogWriter::resume(std::move(directory), geometry(),
                                   {end, last.size_bytes, journal_.writer->next_seq()}, 0));
    verified_ = end;
    return writer_->limit_segments(journal_.segment_shape());
  }

  Result<void> verify() {
    if (!writer_) {
      return {};  // nothing was copied
    }
    VARVE_TRY(read_back([&](const StoredFrame& frame) { return source_.confirm(frame.payload); }));
    VARVE_TRY(source_.confirmed());
    return links_rest() ? Result<void>() : catch_up();
  }

  const StoreMap& old_map() const { return remapped_ ? *remapped_ : journal_.map; }

  // The old segments that are copied will be removed, with what stands behind their ends.
  Result<void> look_behind_ends(LogPlace first, std::size_t last) {
    const bool replaced = journal_.generation != journal_.map.live_name;
    if (replaced &&
        journal_.segment_limit() != 0) {  // it may have linked another writer's segments
      const std::lock_guard guard(journal_.tail_mutex);
      VARVE_ASSIGN(remapped_, map_store(journal_.files, journal_.path,
                                        {journal_.generation, journal_.geometry}));
    }
    if (!replaced || remapped_) {
      VARVE_ASSIGN(remains_, find_earlier_remains(old_map(), first.segment, last, first.offset));
    }
    return refuse_hidden_frames(old_map(), journal_.opening.frames_behind_end, remains_,
                                journal_.consent());
  }

  Result<void> save_remains() {
    for (const EarlierRemains& remains : remains_) {
      VARVE_TRY(save_aside(old_map(), remains.position, remains.range, journal_.environment));
      report_.written.actions.push_back(saving(old_map(), remains.position, remains.range));
    }
    return {};
  }

  Result<void> check_old_directory() {
    return refuse_foreign_files(*old_, report_.old_generation != k_arena_directory,
                                journal_.writer->end().segment);
  }

  // The old manifest is copied, since it may have keys that are not known here.
  Result<void> write_manifest() {
    VARVE_ASSIGN(const auto old_text, read_small_file(*old_, k_manifest_name));
    // Version 1 has the geometry of version 2, and no engine accepts it in a manifest.
    const std::string text = old_text.value_or(
        manifest_text({std::max(geometry().version, 2U), geometry().segment_bytes}));
    const std::string sidecar = std::string(k_manifest_name) + std::string(k_sidecar_suffix);
    for (const io::Directory* directory : {old_.get(), &arena()}) {
      VARVE_ASSIGN(const auto old_sidecar, read_small_file(*directory, sidecar));
      if (old_sidecar) {
        // The old checksum still applies, and would expose a manifest that decayed since opening.
        VARVE_TRY(
            publish(*new_, sidecar, directory == old_.get() ? *old_sidecar : sidecar_text(text)));
        break;
      }
    }
    return publish(*new_, k_manifest_name, text);
  }

  // Step 1.
  Result<void> freeze() {
    const std::lock_guard guard(journal_.tail_mutex);
    VARVE_TRY(journal_.write_waiting());
    report_.old_generation = journal_.generation;
    VARVE_ASSIGN(old_, journal_.open_generation());
    if (journal_.count_records()) {  // a log that cannot be counted may still be compacted
      end_number_ = journal_.first_number + *journal_.records;
    }
    carried_ = journal_.writer->end();
    VARVE_TRY(check_old_directory());
    report_.bytes_before = journal_.writer->log_bytes();
    linking_ = trim_ && journal_.writer->ends_segments_early();
    return source_.freeze(journal_.end_locked());
  }

  std::string new_name(std::uint64_t nanos) const {
    const std::uint64_t process = journal_.environment.process_id();
    const std::string& old = report_.old_generation;
    if (trim_) {
      return numbered_generation_name(old, trim_->first_number, trim_->end_number, process, nanos);
    }
    return end_number_ ? compacted_generation_name(old, *end_number_, process, nanos)
                       : renumbered_generation_name(old, process, nanos);
  }

  // Step 2.
  Result<void> make_generation() {
    VARVE_TRY(mark_later_generations(arena(), report_.old_generation));
    // Names ascend even if the clock has gone back: see read/later_generations.hpp.
    auto nanos = std::max(static_cast<std::uint64_t>(journal_.environment.now_ns()),
                          generation_time_ns(report_.old_generation) + 1);
    std::string name;
    do {
      name = new_name(nanos);
      nanos = generation_time_ns(name) + 1;
    } while (arena().identity_of(name) || arena().identity_of(staged_pointer_name(name)));
    VARVE_ASSIGN(auto pointer, stage(arena(), staged_pointer_name(name), name));
    pointer_.emplace(std::move(pointer));
    VARVE_TRY(arena().sync());
    VARVE_TRY(arena().make_directory(name, 0700));
    name_ = std::move(name);
    report_.new_generation = name_;
    VARVE_ASSIGN(new_, arena().open_directory(name_));
    VARVE_TRY(io::take_after(*new_, *old_));
    return write_manifest();
  }

  // Makes a small file beside the new log that those may read who may read the old one.
  Result<io::StagedFile> stage(io::Directory& directory, std::string name, std::string_view text) {
    VARVE_ASSIGN(auto staged, io::StagedFile::create(directory, std::move(name)));
    VARVE_TRY(staged.file().write_at(base::as_bytes(text), 0));
    VARVE_TRY(
        io::take_after(staged.file(), *old_, segment_name(carried_.segment), io::MadeFor::reading));
    return staged;
  }

  Result<void> publish(io::Directory& directory, std::string_view name, std::string_view text) {
    const std::string staging = io::staging_name(journal_.environment, fmt::format(".{}.", name));
    VARVE_ASSIGN(auto staged, stage(directory, staging, text));
    return staged.publish(name, io::Replace::yes);
  }

  Result<void> add_frame(base::ByteSpan frame) {
    VARVE_ASSIGN(const LogPlace place, writer_->add(frame));
    index_.note_frame({records_++, place}, decode_header(frame.data()).crc32,
                      writer_->next_seq() - 1);
    return {};
  }

  // How far to carry over; the caller holds tail_mutex.
  LogPlace end_to_carry() const { return trim_ && trim_->to ? *trim_->to : journal_.writer->end(); }

  // Steps 2 and 3.
  Result<void> write_state() {
    class Sink final : public PayloadSink {
     public:
      explicit Sink(Compactor& compactor) : compactor_(compactor) {}
      Result<void> add(std::span<const std::byte> payload) override {
        if (payload.empty() || payload.size() > k_max_payload_bytes) {
          return fail(ErrorCode::limit, "payload-size", "a payload must have 1 to 52428800 bytes");
        }
        frame_.clear();
        append_frame(payload, 0, frame_);
        VARVE_TRY(compactor_.add_frame(frame_));
        ++compactor_.report_.frames_of_state;
        return {};
      }

     private:
      Compactor& compactor_;
      base::Bytes frame_;
    };
    Sink sink(*this);
    return source_.write(sink);
  }

  // Step 4: frames of the live log up to `to`, under new seqs unless they adjoin linked segments.
  Result<std::uint64_t> carry_to(LogPlace to) {
    std::uint64_t frames = 0;
    base::Bytes bytes;
    const auto carry = [&](const StoredFrame& frame) -> Result<void> {
      VARVE_ASSIGN(const auto changed, source_.carry(frame.payload));
      bytes.clear();
      if (changed) {
        append_frame(base::as_bytes(*changed), 0, bytes);
      } else {
        append_stored_frame(frame.header, frame.data, bytes);
      }
      if (linking_) {
        writer_->set_next_seq(frame.header.seq);
      }
      VARVE_TRY(add_frame(bytes));
      last_carried_ = frame.place;
      ++frames;
      return {};
    };
    VARVE_TRY(each_frame(*old_, geometry(), carried_, to, carry));
    carried_ = to;
    report_.frames_carried += frames;
    return frames;
  }

  // Step 5 for what was written since.
  Result<void> read_back(const std::function<Result<void>(const StoredFrame&)>& confirm) {
    VARVE_TRY(writer_->sync());
    VARVE_TRY(each_frame(*new_, geometry(), verified_, writer_->end(), confirm));
    verified_ = writer_->end();
    return {};
  }
  Result<void> verify_new() {
    return read_back([](const StoredFrame&) { return Result<void>(); });
  }

  // Carries over in rounds while appends go on, until little is left.
  Result<void> catch_up() {
    for (int round = 0; round < k_max_rounds; ++round) {
      LogPlace to;
      {
        const std::lock_guard guard(journal_.tail_mutex);
        VARVE_TRY(journal_.write_waiting());
        to = end_to_carry();
      }
      if (global(to) - global(carried_) <= k_last_batch_bytes) {
        break;
      }
      VARVE_TRY(carry_to(to));
      VARVE_TRY(verify_new());
    }
    return {};
  }

  // Steps 4 to 7 for the last batch, with appends waiting.
  Result<void> take_over() {
    const std::lock_guard guard(journal_.tail_mutex);
    VARVE_TRY(journal_.write_waiting());
    if (links_rest()) {
      VARVE_TRY(link_rest());
    } else {
      VARVE_ASSIGN(report_.frames_held_back, carry_to(end_to_carry()));
      VARVE_TRY(verify_new());
    }
    if (journal_.options.keep_valid_prefix || (trim_ && journal_.map.has_committed_end)) {
      VARVE_TRY(writer_->create_committed_end());
    }
    VARVE_TRY(check_old_directory());
    VARVE_TRY(carry_start());
    VARVE_TRY(new_->sync());
    VARVE_TRY(arena().sync());
    journal_.save_counts(index_, generation_id(name_));
    return journal_.writer_guard.run([this] { return switch_generation(); });
  }

  // Keeps the records that were dropped lazily out of sight in the new generation too.
  Result<void> carry_start() {
    if (!trim_ || trim_->start.place <= trim_->from) {
      return {};
    }
    RecordMark mark{journal_.first_number + trim_->start.ordinal - trim_->first_number,
                    {trim_->start.place.segment - trim_->from.segment, trim_->start.place.offset}};
    if (!links_rest() && mark.place.segment >= linked_segments_) {  // a copy may have moved it
      VARVE_ASSIGN(mark, index_.seek({*new_, geometry(), writer_->end().segment},
                                     RecordIndex::at_ordinal(mark.ordinal)));
    }
    VARVE_ENSURE(mark.ordinal <= records_ && mark.place <= writer_->end());
    VARVE_ASSIGN(start_, journal_.note_start(name_, mark));
    return {};
  }

  Result<void> switch_generation() {
    VARVE_ENSURE(name_ != journal_.generation && global(verified_) == global(writer_->end()));
    VARVE_TRY(journal_.invalidate_caches());
    std::ranges::move(std::exchange(journal_.removed_caches, {}),
                      std::back_inserter(report_.written.actions));
    published_ = true;  // until the pointer is known not to name the new generation
    const auto published = pointer_->publish(k_pointer_name, io::Replace::yes);
    if (!published) {
      // If the rename happened it may or may not last: nobody can say which generation is live.
      const auto pointer = read_small_file(arena(), k_pointer_name);
      published_ = !pointer || (*pointer && **pointer == name_);
      journal_.dead = published_;
      return published;
    }
    report_.bytes_after = writer_->log_bytes();
    writer_->set_zero_ahead(journal_.zero_ahead_bytes());
    old_last_segment_ = journal_.writer->end().segment;
    journal_.writer = std::move(writer_);
    journal_.set_generation(name_);
    journal_.records = records_;
    journal_.start = start_;
    journal_.index = std::move(index_);
    journal_.space_bytes = 0;
    report_.written.actions.push_back(
        {in_store(name_), "write generation", 0, report_.bytes_after});
    report_.written.actions.push_back(
        {in_store(std::string(k_pointer_name)), "replace", 0, name_.size()});
    return {};
  }

  void warn_if_failed(const Result<void>& outcome) {
    if (!outcome && report_.warning.empty()) {
      report_.warning = outcome.error().text();
    }
  }

  // Step 8, and leftovers of interrupted runs. A failure is a warning.
  void remove(const model::Removal& removal) {
    const Result<void> outcome = remove_superseded(journal_.map, removal);
    if (outcome) {
      report_.written.actions.push_back({removal.file, "remove", 0, removal.bytes});
    }
    warn_if_failed(outcome);
  }

  // A log without a directory of its own may have gained segments since the list was made.
  void remove_late_segments(const std::vector<model::Removal>& listed) {
    if (report_.old_generation != k_arena_directory) {
      return;
    }
    for (std::uint32_t number = 0; number <= old_last_segment_; ++number) {
      const std::string name = segment_name(number);
      if (std::ranges::count(listed, in_store(name), &model::Removal::file) == 0) {
        remove({in_store(name), arena().identity_of(name).value_or(io::FileIdentity()).size_bytes});
      }
    }
  }

  Journal::Impl& journal_;
  LiveStateSource& source_;
  std::optional<Trim> trim_;
  std::optional<std::uint64_t> end_number_;  // of the old log when it was frozen
  CompactionReport report_;
  std::optional<StoreMap> remapped_;
  std::vector<EarlierRemains> remains_;
  std::uint32_t old_last_segment_ = 0;
  std::unique_ptr<io::Directory> old_;
  std::unique_ptr<io::Directory> new_;
  std::string name_;
  std::optional<io::StagedFile> pointer_;  // the new CURRENT; marks `name_` as unpublished
  std::unique_ptr<LogWriter> writer_;
  RecordIndex index_;  // of the new log, as is the count
  std::uint64_t records_ = 0;
  LogPlace carried_;                   // of the old log: all before it is in the new one
  LogPlace last_carried_;              // the last frame of those
  std::uint32_t linked_segments_ = 0;  // before appends had to wait
  FirstRecord start_;                  // of the new log
  LogPlace verified_;                  // of the new log
  bool linking_ = false;               // whole segments are taken over by hard links
  bool published_ = false;
};

}  // namespace

Result<std::unique_lock<std::mutex>> Journal::Impl::begin_compaction() {
  VARVE_TRY(writer_guard.check());
  std::unique_lock one_at_a_time(compaction_mutex, std::try_to_lock);
  if (!one_at_a_time.owns_lock()) {
    return fail(ErrorCode::locked, "locked", "another compaction is already running", path);
  }
  return one_at_a_time;
}

Result<CompactionReport> Journal::Impl::compact(LiveStateSource& source) {
  VARVE_ASSIGN(const auto one_at_a_time, begin_compaction());
  return Compactor(*this, source, std::nullopt).run();
}

Result<void> Journal::Impl::copy_records(const Trim& trim) {
  NoState source;
  VARVE_TRY(Compactor(*this, source, trim).run());
  return {};
}

Result<CompactionReport> Journal::compact(LiveStateSource& source) {
  return impl_->compact(source);
}

}  // namespace varve::arena
