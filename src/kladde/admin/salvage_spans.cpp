// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/salvage_spans.hpp"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "base/assert.hpp"
#include "engine/salvage_context.hpp"
#include "engine/tree_copy.hpp"
#include "kladde/admin/corrected_file.hpp"
#include "kladde/admin/salvage_pages.hpp"
#include "kladde/read/newer.hpp"
#include "kladde/state/span_world.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::kladde {

namespace {

struct CorrectedWorld : SpanWorld {
  bool is_readable = false;
  std::string flushed;  // the value before the journal, if that was asked for
};

// Whether the older world's journals have every transaction that the newer world has.
bool reaches_newest_state(const SpanWorld& older, const SpanWorld& newer) {
  const bool was_cut =
      !newer.bad_pages.empty() && newer.bad_pages.runs().rbegin()->second > newer.page_count;
  return older.is_sealed() && !older.torn_at &&
         older.header().root_fingerprint == newer.header().root_fingerprint &&
         !(was_cut && older.stop == StopReason::pointer_past_end);
}

// Whether the older world has a complete journal other than the one that the newer one folded.
bool was_continued(const CorrectedWorld& older, const CorrectedWorld& newer) {
  return older.is_readable && older.transactions != 0 && !older.is_sealed() && !older.torn_at &&
         older.value != newer.flushed;
}

// Whether `saved` is a later state of the same history, with another value.
bool is_later_state(const SpanWorld& saved, const SpanWorld& taken) {
  const auto shares_header = [&](unsigned index) {
    const Slot& ours = taken.slots.slot[index];
    const Slot& theirs = saved.slots.slot[index];
    return ours.valid() && theirs.valid() && ours.stored_crc == theirs.stored_crc;
  };
  return (shares_header(0) || shares_header(1)) && saved.value != taken.value &&
         std::pair(saved.journal_epoch, saved.segment_transactions) >
             std::pair(taken.journal_epoch, taken.segment_transactions);
}

class SpanSalvage {
 public:
  SpanSalvage(io::FileSystem& files, const SalvageRequest& request,
              std::shared_ptr<CorrectedFile> file)
      : files_(files), request_(request), file_(std::move(file)) {
    load_.max_memory_bytes = request.max_memory_bytes;
  }

  // Steps 1 and 2.
  Result<void> choose_world() {
    VARVE_ASSIGN(const Generation wanted, generation_option(request_.options));
    VARVE_ASSIGN(governing_, governing_epoch(file_->inner()));
    VARVE_ASSIGN(const io::FileIdentity stored, file_->inner().identity());
    stored_bytes_ = stored.size_bytes;
    VARVE_ASSIGN(const bool came_back, correct_headers());
    VARVE_ASSIGN(CorrectedWorld newer, read_corrected(Generation::newer, came_back));
    const bool may_choose = !request_.options.contains("world");
    const auto for_newer = file_->bytes;
    CorrectedWorld older;
    if (wanted == Generation::older || (may_choose && (came_back || !newer.is_readable))) {
      VARVE_ASSIGN(older, read_corrected(Generation::older, false));
    }
    takes_older_ = wanted == Generation::older ||
                   (may_choose && (!newer.is_readable || was_continued(older, newer)));
    const bool is_older_complete = older.is_readable && reaches_newest_state(older, newer);
    regains_state_ = came_back && !takes_older_ && !is_older_complete;
    lacks_flush_ = takes_older_ && !is_older_complete;
    if (takes_older_) {
      abandoned_pages_ = std::move(newer.bad_pages);
    } else {
      file_->bytes = for_newer;  // the older world's pages may have other contents by now
    }
    taken_ = std::move(takes_older_ ? older : newer);
    if (!taken_.is_readable) {
      return fail(ErrorCode::damaged, word::needs_backup,
                  "the damage is beyond correction, and no part of a value of the span revision "
                  "can be dropped, so only a backup helps",
                  file_->path());
    }
    if (file_->completes_page && !taken_.torn_at) {
      taken_.torn_at = taken_.unproven_at;  // the transaction that the cut went through
    }
    // The lost header may have led to records that only its version knows.
    if (taken_.other_slot == OtherSlot::may_hide_state && has_newer_version(taken_.header())) {
      return refuse_newer_data(file_->path());
    }
    return {};
  }

  Result<void> run(model::SalvageOutput* output, SalvageReport& report) const {
    // Readers have shown an older state.
    report.verdict = regains_state_ ? Verdict::damaged : report.verdict;
    report.detail.set("world", takes_older_ ? "older" : "newer")
        .set("epoch", taken_.header().epoch)
        .set("transactions", taken_.transactions);
    VARVE_TRY(report_ranges(ranges(), file_->inner(), stored_bytes_, output, report));
    VARVE_TRY(state_loss(report));
    return output != nullptr ? write_copy(*output) : Result<void>();
  }

 private:
  // True if another header governs now, and the one that did is still valid.
  Result<bool> correct_headers() {
    VARVE_ASSIGN(Slots slots, read_slots(*file_));
    const std::optional<unsigned> before = slots.governing;
    const auto mended = mend_slots(slots);
    for (unsigned slot = 0; slot < k_slot_count; ++slot) {
      if (const auto& mend = mended[slot]) {
        file_->bytes.emplace(slot * k_page_bytes + mend->offset, mend->value);
      }
    }
    return before && slots.governing != before;
  }

  // Reads the world again for as long as that leads to further corrections.
  Result<CorrectedWorld> read_corrected(Generation generation, bool keeps_flushed) {
    constexpr unsigned k_max_rounds = 8;
    LoadRequest load = load_;
    load.generation = generation;
    for (unsigned round = 1;; ++round) {
      CorrectedWorld world;
      SpanObserver observer;
      if (keeps_flushed) {
        observer.flushed = [&world](base::ByteSpan value) {
          world.flushed = base::as_text(value);
          return Result<void>();
        };
      }
      auto loaded = load_span_world(*file_, load, observer, world);
      if (std::ranges::any_of(world.findings, &Finding::is_newer)) {
        return refuse_newer_data(file_->path());
      }
      const std::size_t known = file_->bytes.size();
      if (round < k_max_rounds) {
        VARVE_TRY(correct(world));
      }
      if (world.is_journal_cut && !file_->completes_page) {
        file_->completes_page = true;
      } else if (file_->bytes.size() == known) {
        VARVE_ASSIGN(world.is_readable, has_value(world, std::move(loaded), generation));
        return world;
      }
    }
  }

  Result<void> correct(const SpanWorld& world) {
    for (const auto& [first, end] : world.bad_pages.runs()) {
      for (std::uint64_t page = std::max<std::uint64_t>(first, k_first_free_page);
           page < std::min(end, world.page_count); ++page) {
        VARVE_TRY(file_->correct(page));
      }
    }
    for (const ByteRepair& repair : world.repairs) {
      file_->bytes.emplace(repair.offset, repair.value);
      corrected_journal_.insert(repair.offset / k_page_bytes);
    }
    return {};
  }

  // Only damage is a reason to give up the newer world. The older one's pages may be reused.
  static Result<bool> has_value(const SpanWorld& world, Result<void> loaded,
                                Generation generation) {
    if (loaded) {
      const auto value =
          read_span_value(world.schema, base::as_bytes(world.value), std::nullopt, UINT64_MAX);
      if (value) {
        return true;
      }
      loaded = std::unexpected(value.error());
    }
    const ErrorCode code = loaded.error().code;
    if (code == ErrorCode::damaged || code == ErrorCode::not_a_store ||
        (code == ErrorCode::unsupported && generation == Generation::older)) {
      return false;
    }
    return std::unexpected(loaded.error());
  }

  bool replaces_other_slot() const {
    return takes_older_ || taken_.other_slot != OtherSlot::expected;
  }
  // Where the page of the journal's end ends.
  std::uint64_t torn_end(std::uint64_t torn_at) const {
    return std::min((torn_at / k_page_bytes + 1) * k_page_bytes, taken_.file_bytes);
  }

  std::vector<SalvagedRange> ranges() const {
    PageFates fates;
    const auto put = [&](std::uint64_t page, const PageFate& fate) {
      if (page < taken_.page_count) {
        fates.assign(page * k_page_bytes, (page + 1) * k_page_bytes, fate);
      }
    };
    const PageFate kept{"pages", "", Fate::kept};
    fates.assign(0, taken_.page_count * k_page_bytes, kept);
    for (const auto& [offset, value] : file_->bytes) {
      const std::uint64_t page = offset / k_page_bytes;
      put(page, page < k_slot_count ? k_corrected_header
                : corrected_journal_.contains(page)
                    ? PageFate{"journal page", word::corrupt_transaction, Fate::rebuilt}
                    : k_corrected_page);
    }
    for (const auto& [first, end] : abandoned_pages_.runs()) {
      for (std::uint64_t page = first; page < std::min(end, taken_.page_count); ++page) {
        put(page, {"page", word::page_check, lacks_flush_ ? Fate::lost : Fate::rebuilt});
      }
    }
    const unsigned other = 1 - taken_.slot;
    if (lacks_flush_ || taken_.other_slot == OtherSlot::may_hide_state) {
      put(other, {"header", k_of_newer_world, Fate::set_aside});
    } else if (replaces_other_slot()) {
      put(other, {"header", takes_older_ ? k_of_newer_world : word::other_slot, Fate::rebuilt});
    }
    if (const auto at = taken_.torn_at) {
      fates.assign(*at, torn_end(*at), k_torn);
    }
    std::vector<SalvagedRange> out;
    std::uint64_t records = taken_.records;
    for (const auto& [first, run] : fates.runs()) {
      out.push_back(
          {first, run.end - first, run.fate, run.fate == kept ? std::exchange(records, 0) : 0});
    }
    return out;
  }

  Result<void> state_loss(SalvageReport& report) const {
    report.absent_unknown = lacks_flush_ || file_->completes_page ||
                            taken_.other_slot == OtherSlot::may_hide_state ||
                            model::context_of(request_).lost_end_bytes;
    report.unknown_records += taken_.torn_at ? 1 : 0;
    if (!report.absent_unknown && !taken_.torn_at) {
      return {};
    }
    model::add_consequence(
        report, model::consequence_of("changes_undone", model::Bound::at_least, 0,
                                      "an unknown number of the latest changes may be lost"));
    const std::string& backup = model::context_of(request_).compared_backup;
    if (backup.empty()) {
      return {};
    }
    VARVE_ASSIGN(const auto file, files_.open_file(backup, io::OpenMode::read));
    SpanWorld saved;
    VARVE_TRY(load_span_world(*file, load_, {}, saved));
    if (is_later_state(saved, taken_)) {
      model::add_consequence(
          report, model::consequence_of("entries_regained", model::Bound::at_least, 1,
                                        "the backup has later changes than a salvage can keep"));
    }
    return {};
  }

  // Step 4. Otherwise the copy would keep the warning, or lead to the damage again.
  std::string both_slots() const {
    const Slot& slot = taken_.slots.slot[taken_.slot];
    const base::Bytes& own = taken_.slots.bytes[taken_.slot];
    Header header = slot.header;
    std::array<std::byte, k_page_bytes> twin{};
    if (header.epoch != 0) {  // a new file's second slot is blank
      --header.epoch;
      encode_slot(twin, header,
                  base::ByteSpan(own).subspan(k_slot_content_offset, slot.content_bytes));
    }
    std::string slots(base::as_text(own));
    slots.insert(taken_.slot == 0 ? slots.size() : 0, base::as_text(twin));
    return slots;
  }

  Result<void> write_copy(model::SalvageOutput& output) const {
    model::CopyMember copy{
        .path = {}, .length = taken_.page_count * k_page_bytes, .content = {}, .identity = {}};
    if (replaces_other_slot() && taken_.page_count >= k_slot_count) {
      copy.head = both_slots();
    }
    // Step 3. A journal ends where its page continues with zeros.
    if (const auto at = taken_.torn_at; at && *at < copy.length) {
      copy.blank_begin = *at;
      copy.blank_end = torn_end(*at);
    }
    model::Omissions omissions;
    VARVE_TRY(model::TreeCopy(output.staging(), omissions)
                  .copy(std::shared_ptr<const io::File>(file_), copy,
                        io::split_path(output.store_path()).name));
    VARVE_ASSIGN(const auto governing, governing_epoch(file_->inner()));
    return governing == governing_ ? Result<void>() : changed_while_read(*file_, 0);
  }

  io::FileSystem& files_;
  const SalvageRequest& request_;
  std::shared_ptr<CorrectedFile> file_;
  LoadRequest load_;
  std::optional<std::uint64_t> governing_;  // the epoch before anything was read or corrected
  std::uint64_t stored_bytes_ = 0;          // without the zeros that may complete the last page
  PageSet corrected_journal_;
  CorrectedWorld taken_;
  PageSet abandoned_pages_;  // the bad ones of a newer world that is not taken
  bool takes_older_ = false;
  bool lacks_flush_ = false;    // the older world is taken, and may not reach the newest state
  bool regains_state_ = false;  // only a corrected header leads to the newest state
};

}  // namespace

Result<SalvageReport> salvage_span_file(io::FileSystem& files, const std::string& path,
                                        const io::File& verified, const SalvageRequest& request,
                                        Verdict verdict, FindingSink& findings) {
  VARVE_ASSERT(verdict != Verdict::unknown);
  VARVE_ASSIGN(auto file, CorrectedFile::reopen(files, path, verified));
  SpanSalvage salvage(files, request, std::move(file));
  VARVE_TRY(salvage.choose_world());
  const auto pass = [&](model::SalvageOutput* output, FindingSink&) -> Result<SalvageReport> {
    SalvageReport report;
    report.path = path;
    report.format = "kladde";
    report.verdict = verdict;
    VARVE_TRY(salvage.run(output, report));
    return report;
  };
  return model::salvage_with(files, request, model::LostAndFound::beside, {}, findings, pass);
}

}  // namespace varve::kladde
