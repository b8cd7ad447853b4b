// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/write_back.hpp"

#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>

#include "arena/log/losses.hpp"
#include "arena/read/interrupted_write.hpp"
#include "arena/write/unfinished_batch.hpp"
#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "engine/files/aside.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"
#include "io/zero_ahead.hpp"
#include "model/repair_advice.hpp"

namespace varve::arena {

namespace {

// Of a tail that is not torn.
SegmentEnd end_of(const TailState& tail) {
  using Kind = SegmentEnd::Kind;
  return {tail.kind == TailState::Kind::marker        ? Kind::marker
          : tail.kind == TailState::Kind::zero_header ? Kind::zero_header
                                                      : Kind::short_end,
          tail.end, false};
}

// The bytes that a caller with this consent lets us overwrite, if any.
std::optional<Range> range_to_save(const WriteBackPlan& plan, Consent consent) {
  if (plan.torn) {
    return plan.torn;
  }
  return plan.needs_consent && consent == Consent::no ? std::nullopt : plan.behind;
}

// The same without the header at the end, where the marker goes.
std::optional<Range> range_to_clear(const WriteBackPlan& plan, Consent consent) {
  std::optional<Range> range = range_to_save(plan, consent);
  if (range) {
    range->begin = std::max(range->begin, plan.tail.end + k_header_bytes);
    if (range->begin >= range->end) {
      return std::nullopt;
    }
  }
  return range;
}

const SegmentFile& final_segment(const StoreMap& map) { return map.segments.back(); }

std::string saved_name(const StoreMap& map, const SegmentFile& segment, const Range& range,
                       std::uint64_t hash) {
  return base::format("{}-{}-{}-{:016x}", map.live_name, segment.name, range.begin, hash);
}

std::string_view aside_directory(const StoreMap& map) {
  const auto usual = map.store->open_directory(k_lost_and_found);
  return !usual && usual.error().system_errno == EACCES ? k_own_lost_and_found : k_lost_and_found;
}

Result<void> extend(const StoreMap& map, const WriteBackPlan::Extension& extension) {
  VARVE_ASSIGN(const auto file, map.live->open_file(map.segments[extension.position].name,
                                                    io::OpenMode::read_write));
  VARVE_TRY(file->truncate(extension.to));
  return file->sync();
}

// New records must not take the numbers of durable ones that are lost. Only Warm opens its stores
// in spite of committed_end, so a writer does the same there unless it would cut.
Result<void> refuse_durable_loss(const StoreMap& map, const SegmentImage& image, std::uint64_t end,
                                 BrokenTail broken) {
  const TailLoss loss = loss_at_tail(map, end);
  const bool follows_warm =
      !map.store_is_arena && broken == BrokenTail::refuse && map.start.ordinal == 0;
  if (loss == TailLoss::none || follows_warm) {
    return {};
  }
  auto error = fail(ErrorCode::damaged, "corrupt-committed",
                    base::format("the record here is damaged or missing, although {} shows that it "
                                 "was durable; run `{}`",
                                 loss == TailLoss::before_committed_end ? k_committed_end_name
                                                                        : k_first_record_name,
                                 model::repair_command(map.path)),
                    image.file().path());
  error.error().offset = end;
  return error;
}

// Lets the plan cut valid frames off, unless there is evidence that they were acknowledged.
Result<void> allow_cut(const StoreMap& map, const SegmentImage& image, WriteBackPlan& plan) {
  const TailState& tail = plan.tail;
  if (!tail.waived && !plan.needs_consent) {
    return {};
  }
  // An interrupted cut leaves its marker, or the start or the end of it.
  const FrameHeader& bad = tail.bad.header;
  const bool marked = tail.kind == TailState::Kind::marker ||
                      (tail.waived && (bad.crc32 == 0 || bad.seq == k_marker_seq));
  if (!map.committed_end && !marked) {
    VARVE_ASSIGN(const bool unwritten, has_unwritten_sector(image, tail.end, tail.bad.header));
    if (!unwritten) {
      return tail.waived ? std::unexpected(*tail.waived) : Result<void>();
    }
  }
  plan.cuts_frames = true;
  plan.needs_consent = false;
  return {};
}

}  // namespace

Result<void> save_aside(const StoreMap& map, std::size_t position, const Range& range,
                        io::Environment& environment) {
  VARVE_ASSIGN(const auto image, map.open_segment(position));
  const model::EndangeredBytes bytes{
      [&image](std::span<std::byte> out, std::uint64_t at) { return image->read(out, at); },
      range.begin, range.end};
  VARVE_ASSIGN(const std::uint64_t hash, bytes.hash());
  VARVE_ASSIGN(const auto aside, model::open_aside(*map.store, aside_directory(map)));
  VARVE_ASSIGN(auto staged,
               io::StagedFile::create(*aside, io::staging_name(environment, ".saving-")));
  VARVE_TRY(
      io::take_after(staged.file(), *map.live, map.segments[position].name, io::MadeFor::reading));
  VARVE_TRY(bytes.copy(staged.file()));
  return staged.publish(saved_name(map, map.segments[position], range, hash), io::Replace::yes);
}

Result<void> renew_spare_manifest(const StoreMap& map, io::Environment& environment) {
  const std::string sidecar = std::string(k_manifest_name).append(k_sidecar_suffix);
  for (const std::string_view name : {std::string_view(sidecar), k_manifest_name}) {
    VARVE_ASSIGN(const auto text, read_small_file(*map.arena, name));
    if (!text) {
      std::ignore = map.live->remove_file(name);  // usually there is none
      continue;
    }
    const std::string staging = io::staging_name(environment, base::format(".{}.", name));
    VARVE_ASSIGN(auto staged, io::StagedFile::create(*map.live, staging));
    VARVE_TRY(io::take_after(staged.file(), *map.arena, name, io::MadeFor::reading));
    VARVE_TRY(staged.file().write_at(base::as_bytes(*text), 0));
    VARVE_TRY(staged.publish(name, io::Replace::yes));
  }
  return {};
}

WriteReport::Action saving(const StoreMap& map, std::size_t position, const Range& range) {
  return {map.segment_path(map.segments[position]),
          "save a copy in " + std::string(aside_directory(map)), range.begin, range.length()};
}

Result<void> clear_range(const StoreMap& map, std::size_t position, const Range& range) {
  VARVE_ASSIGN(const auto file,
               map.live->open_file(map.segments[position].name, io::OpenMode::read_write));
  VARVE_TRY(io::write_zeros(*file, range.begin, range.length()));
  return file->sync();
}

Result<std::vector<WriteReport::Action>> write_back_in_place(const StoreMap& map,
                                                             const WriteBackPlan& plan) {
  std::vector<WriteReport::Action> actions;
  const std::string last = map.segment_path(final_segment(map));
  if (plan.torn) {
    // A header that was only partly written may reach into a hole. Zeros over its written part end
    // the log as well as a marker does.
    base::Bytes header(std::min(plan.torn->length(), k_header_bytes));
    base::Bytes end;
    append_marker(end);
    end.resize(header.size());
    if (end.size() < k_header_bytes) {
      std::ranges::fill(end, std::byte{0});
    }
    VARVE_ASSIGN(const auto file,
                 map.live->open_file(final_segment(map).name, io::OpenMode::read_write));
    VARVE_TRY(file->read_at(header, plan.tail.end));
    VARVE_TRY(file->write_at(end, plan.tail.end));
    VARVE_TRY(file->sync());
    actions.push_back({last, "end the log over the torn header " + base::to_hex(header),
                       plan.tail.end, end.size()});
  }
  if (const auto left = range_to_clear(plan, Consent::no)) {
    actions.push_back({last, "leave in place (no space for a copy)", left->begin, left->length()});
  }
  return actions;
}

Result<WriteBackPlan> plan_write_back(const StoreMap& map, const WalkOptions& options,
                                      BrokenTail broken) {
  WriteBackPlan plan;
  VARVE_ASSIGN(const auto image, map.open_segment(map.segments.size() - 1));
  auto tail =
      examine_tail(*image, options, broken, map.segments.size() == 1 ? map.start : FirstRecord());
  if (!tail && tail.error().code == ErrorCode::damaged && broken == BrokenTail::refuse &&
      map.store_is_arena && plan_write_back(map, options, BrokenTail::cut)) {
    tail.error().message +=
        "; this may only be a batch that a power failure has interrupted; run `" +
        model::repair_command(map.path) + '`';
  }
  VARVE_ASSIGN(plan.tail, std::move(tail));
  const std::uint64_t needed =
      plan.tail.end + (plan.tail.kind == TailState::Kind::torn ? k_header_bytes : 0);
  for (std::size_t i = 0; i < map.segments.size(); ++i) {
    const std::uint64_t now = map.segments[i].file_bytes;
    const std::uint64_t wanted = map.geometry.logical_bytes(now, map.is_final(i));
    if (now < wanted && (now < needed || !map.geometry.is_full_length(now, map.is_final(i)))) {
      // Backups share the earlier segments of a bare log, and writing to one must not change
      // another.
      VARVE_ASSIGN(const io::FileIdentity identity, map.live->identity_of(map.segments[i].name));
      if (identity.links <= 1 || map.is_final(i) || !map.store_is_arena) {
        plan.extensions.push_back({i, now, wanted});
      }
    }
  }
  if (plan.tail.kind == TailState::Kind::torn) {
    plan.torn = Range{plan.tail.end, plan.tail.end + plan.tail.torn_bytes};
  } else {
    TailScanner scanner(*image);
    VARVE_ASSIGN(const auto behind, look_behind(*image, end_of(plan.tail), scanner));
    if (behind) {
      plan.behind = Range{behind->first_nonzero, behind->last_nonzero + 1};
      plan.needs_consent = behind->frame.has_value() || behind->undecided;
      plan.frame_behind = behind->frame;
    }
  }
  VARVE_TRY(refuse_durable_loss(map, *image, plan.tail.end, broken));
  if (broken == BrokenTail::cut) {
    VARVE_TRY(allow_cut(map, *image, plan));
  }
  if (broken == BrokenTail::refuse || !plan.needs_consent) {
    VARVE_TRY(plan_batch_cut(map, *image, plan));
  }
  return plan;
}

std::vector<WriteReport::Action> write_back_actions(const StoreMap& map, const WriteBackPlan& plan,
                                                    Consent consent) {
  std::vector<WriteReport::Action> actions;
  const std::string last = map.segment_path(final_segment(map));
  if (const auto saved = range_to_save(plan, consent)) {
    actions.push_back(saving(map, map.segments.size() - 1, *saved));
  }
  for (const WriteBackPlan::Extension& extension : plan.extensions) {
    actions.push_back({map.segment_path(map.segments[extension.position]), "extend with zeros",
                       extension.from, extension.to - extension.from});
  }
  if (plan.torn) {
    actions.push_back({last, "write end marker", plan.tail.end, k_header_bytes});
  }
  if (const auto cleared = range_to_clear(plan, consent)) {
    actions.push_back({last, "clear", cleared->begin, cleared->length()});
  }
  return actions;
}

Result<void> apply_write_back(const StoreMap& map, const WriteBackPlan& plan, Consent consent,
                              io::Environment& environment) {
  if (const auto saved = range_to_save(plan, consent)) {
    VARVE_TRY(save_aside(map, map.segments.size() - 1, *saved, environment));
  }
  for (const WriteBackPlan::Extension& extension : plan.extensions) {
    VARVE_TRY(extend(map, extension));
  }
  if (plan.cuts_batch) {
    return cut_batch(map, plan);
  }
  const auto cleared = range_to_clear(plan, consent);
  if (!plan.torn && !cleared) {
    return {};
  }
  VARVE_ASSIGN(const auto file,
               map.live->open_file(final_segment(map).name, io::OpenMode::read_write));
  if (plan.torn) {
    // Once the marker is durable the end is unambiguous, and it no longer matters in which order
    // zeros reach the disk; clearing first could make a marker out of payload bytes.
    base::Bytes marker;
    append_marker(marker);
    VARVE_TRY(file->write_at(marker, plan.tail.end));
    VARVE_TRY(file->sync());
  }
  if (cleared) {
    VARVE_TRY(io::write_zeros(*file, cleared->begin, cleared->length()));
    VARVE_TRY(file->sync());
  }
  return {};
}

}  // namespace varve::arena
