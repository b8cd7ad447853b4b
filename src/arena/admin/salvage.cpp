// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "arena/admin/bookmark_watch.hpp"
#include "arena/admin/durable_note.hpp"
#include "arena/admin/salvage_files.hpp"
#include "arena/admin/salvaged_log.hpp"
#include "arena/admin/salvaged_places.hpp"
#include "arena/commands/append.hpp"
#include "arena/commands/view.hpp"
#include "arena/log/consumer_file.hpp"
#include "arena/log/disk_space.hpp"
#include "arena/log/losses.hpp"
#include "arena/read/engine_files.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/log_walk.hpp"
#include "arena/state/checkpoint.hpp"
#include "arena/warm/key_trial.hpp"
#include "arena/warm/newer_frames.hpp"
#include "base/reasons.hpp"
#include "engine/outside_key.hpp"
#include "engine/salvage_output.hpp"
#include "engine/verdict_sink.hpp"
#include "model/beyond_salvage.hpp"

namespace varve::arena {

namespace {

// Accounts for the live generation's checkpoint, which is kept or saved aside as a whole. Returns
// its bytes if the new store keeps it, and none otherwise.
Result<base::Bytes> salvage_checkpoint(const StoreMap& map, std::uint64_t max_bytes,
                                       model::SalvageOutput* output, SalvageReport& report,
                                       FindingSink& findings) {
  if (!map.document_checkpoint) {
    return base::Bytes();
  }
  VARVE_ASSIGN(base::Bytes bytes, read_checkpoint_file(map, max_bytes));
  if (!map.schema) {  // it becomes readable again when store.json is restored
    report.add(model::make_range(map.checkpoint_path(), 0, bytes.size(), "checkpoint"));
    return bytes;
  }
  SalvageRange range = model::make_range(map.checkpoint_path(), 0, bytes.size(), "checkpoint",
                                         Fate::set_aside, "schema-mismatch");
  if (map.starts_with_checkpoint()) {
    VARVE_ASSIGN(const CheckpointOutcome outcome,
                 check_checkpoint(map, PayloadContext::of(map.schema, map.key), max_bytes));
    if (outcome.locked) {
      findings.add(locked_checkpoint_finding(map));
    }
    if (outcome.text_omitted) {
      report.verdict = model::verdict_after(report.verdict, *outcome.text_omitted);
      findings.add(*outcome.text_omitted);
    }
    if (!outcome.fault) {
      report.add(model::make_range(map.checkpoint_path(), 0, bytes.size(), "checkpoint"));
      return bytes;
    }
    if (outcome.fault->is_newer) {
      return newer_data_error(*outcome.fault, map.path);
    }
    if (outcome.fault->verdict == Verdict::unknown) {
      return std::unexpected(to_error(*outcome.fault));
    }
    range.fate = Fate::lost;
    ++report.unknown_records;
    range.reason = outcome.fault->code;
    report.verdict = Verdict::damaged;
    findings.add(*outcome.fault);
  }
  VARVE_ASSIGN(const auto file,
               map.live->open_file(k_document_checkpoint_name, io::OpenMode::read));
  VARVE_TRY(model::save_range(output, report, model::reader_of(*file),
                              std::string(k_document_checkpoint_name), std::move(range)));
  return base::Bytes();
}

// The handler of the walk: decides what becomes of each stretch of each segment.
class SalvageWalk : public ScratchHandler {
 public:
  struct Output {
    const RawChunk* chunk = nullptr;
    std::vector<std::pair<std::uint64_t, PayloadFault>> refused;  // number in the chunk
    std::vector<BookmarkRole> bookmarks;                          // one for each frame
  };

  SalvageWalk(const PayloadContext& payloads, unsigned threads, FindingSink& findings,
              SalvagedLog* store, SalvagedPlaces& places, model::SalvageOutput* output,
              SalvageReport& report)
      : ScratchHandler(threads),
        payloads_(payloads),
        findings_(findings),
        store_(store),
        places_(places),
        output_(output),
        report_(report) {}

  // With keep-frames-behind-end, the walk continues at a valid frame that follows the end of the
  // log.
  Result<void> run(const StoreMap& map, const WalkOptions& walk, const SalvageRequest& request) {
    keep_behind_end_ = request.options.contains("keep-frames-behind-end");
    dropped_ahead_ = map.start.ordinal;
    has_transactions_ = !map.is_bare();
    for (std::size_t position = 0; position < map.segments.size(); ++position) {
      VARVE_ASSIGN(auto image, open_for_walk(map, position));
      at_ = 0;
      index_ = 0;
      places_.begin_segment(position);
      if (store_ != nullptr) {
        VARVE_TRY(store_->begin_segment(
            position, *image, model::may_share(request, map.segment_path(map.segments[position]))));
      }
      for (continues_ = true; std::exchange(continues_, false);) {
        VARVE_TRY(walk_image(map, position, *image, at_, walk, *this));
        if (continues_) {  // without the horizon, which is at the end that was just passed
          VARVE_ASSIGN(image, map.open_segment(position));
        }
      }
    }
    places_.finish();
    return {};
  }

  void begin(Output& output, const RawChunk& chunk) {
    output.chunk = &chunk;
    output.refused.clear();
    output.bookmarks.clear();
  }
  void frame(Output& output, const PlannedFrame&, base::ByteSpan payload, unsigned worker) {
    BookmarkRole bookmark = BookmarkRole::none;
    if (has_transactions_) {
      PayloadScratch& scratch = scratch_of(worker);
      const PayloadView view = look_at_payload(payloads_, payload, scratch);
      if (auto fault = fault_to_report(view, scratch.mutations); fault && payloads_.rules_apply) {
        output.refused.emplace_back(output.bookmarks.size(), *std::move(fault));
      }
      bookmark = bookmark_in(view, scratch.mutations);
    }
    output.bookmarks.push_back(bookmark);
  }

  Result<bool> deliver(Output& output, std::span<const PlannedFrame> frames) {
    auto refused = output.refused.begin();
    for (std::size_t i = 0; i < frames.size(); ++i) {
      const bool has_fault = refused != output.refused.end() && refused->first == i;
      const auto fault = has_fault ? std::optional(refused++->second) : std::nullopt;
      // What is of a newer kind is kept: only its frame is understood, as before.
      bool bad = false;
      if (fault) {
        Finding finding = payload_finding(*context_, frames[i].offset, index_ + i, *fault);
        bad = finding.verdict == Verdict::damaged && !model::is_beyond_salvage(finding);
        tell(std::move(finding));
      }
      at_ = frames[i].offset;
      SalvageRange range = take(at_ + frames[i].header.frame_bytes(), "frames", Fate::kept);
      range.records = 1;
      places_.pass_frame({context_->file().number, frames[i].offset}, frames[i].header,
                         !bad && !is_dropped(at_));
      if (is_dropped(at_)) {
        pass_records(1);
        range.fate = Fate::rebuilt;
        range.reason = "dropped";
        report_.add(std::move(range));
        continue;
      }
      dropped_ahead_ = 0;
      if (bad) {
        range.unit = "frame";
        range.fate = Fate::set_aside;
        range.reason = fault->word;
        VARVE_TRY(save(range));
        continue;
      }
      bookmarks.keep_frame(output.bookmarks[i], report_);
      report_.add(std::move(range));
      if (store_ != nullptr) {
        VARVE_TRY(store_->add(frames[i].header, output.chunk->data_of(frames[i])));
      }
    }
    index_ += frames.size();
    return true;
  }

  void segment(const SegmentContext& context) {
    context_ = &context;
    reason_ = "not-a-frame";
  }

  Result<bool> damage(const SegmentContext& context, const Damage& damage) {
    Finding finding = damage_finding(context, damage, index_++);
    reason_ = finding.code;
    tell(std::move(finding));
    const bool committed =
        damage.kind == Damage::Kind::committed || damage.kind == Damage::Kind::earlier;
    VARVE_ASSIGN(const Loss loss, judge_of(context).at_damage(damage));
    places_.pass_loss(loss);
    const std::uint64_t live_records = pass_lost_records(loss);
    if (!committed || !is_dropped(damage.resume.value_or(UINT64_MAX))) {
      lost_frame_ = live_records;
      report_.unknown_records += loss.exact ? 0 : 1;
      account_for(loss);
    }
    if (damage.kind == Damage::Kind::torn) {
      numbers.torn = true;
      if (auto durable = committed_end_finding(context, damage.at.offset)) {
        early_end(*std::move(durable));
      }
    }
    if (damage.resume) {
      VARVE_TRY(lose(*damage.resume));
    }
    return true;
  }

  Result<void> end(const SegmentContext& context, const SegmentEnd& end, TailScanner& scanner) {
    using Kind = SegmentEnd::Kind;
    const SegmentImage& image = context.image;
    const std::uint64_t file_end = context.file().file_bytes;
    if (file_end == 0) {
      report_.verdict = worse(report_.verdict, Verdict::torn);
    }
    // A trimmed copy ends after its last frame, but a file that was cut ends anywhere.
    if (file_end == 0 || (end.kind == Kind::damaged &&
                          !context.map.geometry.is_full_length(file_end, context.is_final()))) {
      report_.absent_unknown = true;
    }
    if (end.kind == Kind::damaged) {
      VARVE_ASSIGN(const auto last, image.last_nonzero(at_));
      VARVE_TRY(lose(std::min(file_end, last ? *last + 1 : at_)));
    }
    if (end.kind == Kind::marker) {
      rebuild(std::min(file_end, end.offset + k_header_bytes), "end marker");
    }
    VARVE_ASSIGN(const auto behind, look_behind(image, end, scanner));
    if (behind) {
      Finding finding = behind_finding(context, *behind);
      if (finding.severity == Severity::error && end.kind != Kind::damaged) {
        VARVE_ASSIGN(const auto settled, settled_remains(image, end, WalkOptions().settle_ms));
        if (!settled) {
          finding.severity = Severity::warning;
          finding.message = "a writer appended frames during the salvage; the new store lacks them";
          tell(std::move(finding));
          rebuild(behind->first_nonzero, "zeros");
          VARVE_TRY(remains(behind->last_nonzero + 1));
          rebuild(file_end, "zeros");
          return {};
        }
      }
      continues_ = finding.severity == Severity::error && behind->frame &&
                   behind->frame->offset >= at_ && behind->frame->offset > end.offset;
      if (continues_ && !keep_behind_end_) {  // a newer frame is never set aside
        VARVE_ASSIGN(const auto newer, find_newer_frame(context, payloads_, behind->frame->offset));
        continues_ = newer.has_value();
      }
      reason_ = finding.code;
      tell(std::move(finding));
      if (behind->frame && end.kind == Kind::zero_header) {
        ++report_.unknown_records;
      }
      if (continues_) {
        account_for(LossJudge::before_frames_behind_end());
        places_.pass_loss(LossJudge::before_frames_behind_end());
        return lose(behind->frame->offset);
      }
      VARVE_TRY(take_behind(*behind, scanner));
    } else {
      VARVE_ASSIGN(const auto last, image.last_nonzero(at_));
      if (last) {
        VARVE_TRY(remains(*last + 1));
      }
    }
    rebuild(file_end, "zeros");
    VARVE_ASSIGN(const Loss loss, judge_of(context).at_end(end));
    report_.lost.records += pass_lost_records(loss);  // no range has their bytes
    account_for(loss);
    // The judge does not count the frames after the end of the last segment.
    places_.pass_loss(context.is_final() && behind && behind->frame ? k_some_records : loss);
    if (loss.any() && context.map.store_is_arena) {
      numbers.uncounted = numbers.uncounted || !loss.exact;
      report_.verdict = worse(report_.verdict, Verdict::torn);  // only a salvage lets it count on
    }
    return {};
  }
  void early_end(Finding finding) {
    if (!continues_) {
      report_.absent_unknown = true;
      tell(std::move(finding));
    }
  }

  NumberFate numbers;
  BookmarkWatch bookmarks;

 private:
  // Whether the bytes before `end` hold only records that were dropped lazily.
  bool is_dropped(std::uint64_t end) const {
    return LogPlace{context_->file().number, end} <= context_->map.start.place;
  }

  // Passes so many records, and returns how many of them had not been dropped.
  std::uint64_t pass_records(std::uint64_t count) {
    const std::uint64_t dropped = std::min(count, dropped_ahead_);
    dropped_ahead_ -= dropped;
    return count - dropped;
  }

  // The same for a loss. After one of unknown size, no lost record passes for a dropped one.
  std::uint64_t pass_lost_records(const Loss& loss) {
    const std::uint64_t live = pass_records(loss.records);
    if (!loss.exact) {
      dropped_ahead_ = 0;
    }
    return live;
  }

  void account_for(const Loss& loss) { numbers.lost = numbers.lost || loss.burns_numbers; }

  void tell(Finding finding) {
    report_.verdict = model::verdict_after(report_.verdict, finding);
    findings_.add(std::move(finding));
  }

  // The next stretch of the segment, [at_, end), which is accounted for from now on.
  SalvageRange take(std::uint64_t end, const char* unit, Fate fate, std::string reason = {}) {
    const std::uint64_t begin = std::exchange(at_, end);
    return model::make_range(context_->path(), begin, end - begin, unit, fate, std::move(reason));
  }

  Result<void> save(const SalvageRange& range) {
    const SegmentImage& image = context_->image;
    const model::ReadAt read = [&](std::span<std::byte> out, std::uint64_t offset) {
      return image.read(out, offset);
    };
    return model::save_sparse_range(output_, report_, image.file(), read, context_->file().name,
                                    range);
  }

  // [at_, end) is not understood.
  Result<void> lose(std::uint64_t end) {
    const std::uint64_t records = std::exchange(lost_frame_, 0);
    if (end <= at_) {
      return {};
    }
    SalvageRange range = take(end, "bytes", Fate::lost, reason_);
    range.records = records;
    return save(range);
  }

  void rebuild(std::uint64_t end, const char* unit) {
    if (end > at_) {
      report_.add(take(end, unit, Fate::rebuilt));
    }
  }

  // What an append left behind the end, or an older log: no record of this one.
  Result<void> remains(std::uint64_t end) {
    return save(take(end, "remains", Fate::rebuilt, "remains-behind-end"));
  }

  // Frames behind the end: of an older log, or hidden by a damaged header. Nobody can tell, so they
  // are set aside.
  Result<void> take_behind(const BehindEnd& behind, TailScanner& scanner) {
    rebuild(behind.first_nonzero, "zeros");
    if (!behind.frame) {
      return remains(behind.last_nonzero + 1);
    }
    SalvageRange range =
        take(behind.last_nonzero + 1, "stale frames", Fate::set_aside, "frames-behind-end");
    for (std::optional<Proof> frame = behind.frame; frame;) {
      ++range.records;
      auto next = scanner.next(frame->offset + frame->header.frame_bytes(), false);
      if (!next && next.error().code != ErrorCode::limit) {
        return std::unexpected(std::move(next).error());
      }
      frame = next.value_or(std::nullopt);
    }
    return save(range);
  }

  const PayloadContext& payloads_;
  FindingSink& findings_;
  SalvagedLog* store_;
  SalvagedPlaces& places_;
  model::SalvageOutput* output_;
  SalvageReport& report_;
  const SegmentContext* context_ = nullptr;
  std::uint64_t at_ = 0;     // all before it in the segment is accounted for
  std::uint64_t index_ = 0;  // of the next frame in the segment
  std::string reason_;
  std::uint64_t lost_frame_ = 0;
  std::uint64_t dropped_ahead_ = 0;  // lazily dropped records that the walk has yet to pass
  bool keep_behind_end_ = false;
  bool has_transactions_ = false;
  bool continues_ = false;  // at `at_`, although the log has ended
};

// A bad sector in a place stops the salvage, so it must stop the dry run too.
Result<std::vector<PlaceFile>> read_places_to_salvage(const StoreMap& map) {
  std::vector<PlaceFile> places;
  if (map.store_is_arena) {
    places = read_places(*map.arena).value_or(std::vector<PlaceFile>());
  }
  for (const PlaceFile& place : places) {
    if (place.failure && place.failure->system_errno == EIO) {
      return std::unexpected(*place.failure);
    }
  }
  return places;
}

// Writes the consumers' places under the new numbers, instead of copying their files.
Result<void> move_places(io::FileSystem& files, const SalvagedPlaces& places, std::uint64_t first,
                         const std::string& store, model::OtherFiles& others) {
  VARVE_ASSIGN(const auto arena, files.open_directory(store));
  VARVE_ASSIGN(const auto written, places.write(*arena, first));
  std::erase_if(others.survey.items, [&written](const model::TreeSurvey::Item& item) {
    return std::ranges::count(written, item.entry.path) != 0;
  });
  return {};
}

Json generations_json(const StoreMap& map) {
  Json out = Json::array();
  for (const Generation& generation : map.generations) {
    if (generation.name != map.live_name) {
      out.push(generation.name);
    }
  }
  return out;
}

}  // namespace

Result<SalvageReport> salvage_store(io::FileSystem& files, const std::string& path,
                                    const SalvageRequest& request, FindingSink& findings) {
  VARVE_ASSIGN(StoreMap map,
               pin_current_map([&] { return map_for_salvage(files, path, request); }));
  VARVE_TRY(refuse_newer_files(map));
  // Only damage is salvaged, not what this build does not know. Copying a frame needs no key.
  const auto hindrance = std::ranges::find_if(map.findings, [&](const Finding& finding) {
    return (finding.verdict == Verdict::unknown && finding.code != reasons::k_key_missing) ||
           (!map.live && finding.code == k_bad_pointer);
  });
  if (hindrance != map.findings.end()) {
    return fail(to_error(*hindrance).code, hindrance->code, hindrance->message, path);
  }
  for (Finding& finding : map.findings) {
    if (model::shows_absent_outside_key(finding) &&
        request.options.contains(model::k_key_is_optional_option)) {
      finding.severity = Severity::note;
    }
  }
  VARVE_ASSIGN(const auto old_places, read_places_to_salvage(map));
  // Without a checksum, an unknown encoder is the only sign of a corrupt store.json.
  const std::vector<Finding> for_engine = check_engine_files(map, false);
  const auto unusable = std::ranges::find(for_engine, "unsupported-schema", &Finding::code);
  std::ranges::copy_if(for_engine, std::back_inserter(map.findings), [](const Finding& finding) {
    return model::is_beyond_salvage(finding) || finding.verdict == Verdict::torn ||
           finding.is_newer;
  });
  if (unusable != for_engine.end()) {
    map.findings.push_back(*unusable);
  }
  if (unusable != for_engine.end() || !is_intact(map, k_schema_name)) {
    map.schema.reset();  // it may be wrong about the payloads, and the new store must not have it
  }
  if (map.schema_present && !map.schema) {
    map.findings.push_back(
        warning_finding("no-schema", map.store_file(k_schema_name),
                        "the salvaged store lacks this file, which the engine, checkpoints and "
                        "encrypted records need; run `varve repair` with its backups"));
  }
  if (const auto file = request.options.find("passphrase-file");
      file != request.options.end() && !map.key) {
    VARVE_ASSIGN(const Key key, passphrase_key(files, map, file->second));
    VARVE_ASSIGN(const KeyTrial trial, refuse_wrong_passphrase(map, key));
    map.key = trial == KeyTrial::opens ? std::optional(key) : std::nullopt;
  }
  const auto rule = [&](const model::TreeEntry& entry) { return salvage_treatment(map, entry); };
  VARVE_ASSIGN(auto others, model::OtherFiles::find(*map.store, rule));
  PayloadContext payloads = PayloadContext::of(map.schema, map.key);
  payloads.engine_rules = true;
  WalkOptions walk;
  walk.policy = Policy::salvage;
  walk.threads = request.threads;
  walk.max_unit_bytes = request.max_memory_bytes;
  auto salvaged = model::salvage_with(
      files, request, model::LostAndFound::inside, others, findings,
      [&](model::SalvageOutput* output, FindingSink& sink) -> Result<SalvageReport> {
        SalvageReport report;
        report.path = path;
        report.format = "arena";
        for (const Finding& finding : map.findings) {
          report.verdict = model::verdict_after(report.verdict, finding);
          sink.add(finding);
        }
        report.absent_unknown = map.lacks_segments;
        if (map.store_is_arena && map.lacks_manifest()) {
          report.verdict = worse(report.verdict, Verdict::torn);  // no writer opens it
        }
        VARVE_ASSIGN(base::Bytes checkpoint,
                     salvage_checkpoint(map, request.max_memory_bytes, output, report, sink));
        std::unique_ptr<SalvagedLog> store;
        if (output != nullptr) {
          VARVE_ASSIGN(store, SalvagedLog::create(files, map, output->store_path()));
        }
        SalvagedPlaces places(map, old_places);
        SalvageWalk handler(payloads, walk.threads, sink, store.get(), places, output, report);
        VARVE_TRY(handler.run(map, walk, request));
        const bool renumbers = settle_numbers(map, handler.numbers, report);
        handler.bookmarks.state_consequence(map, report);
        // A checkpoint may tie the log to its old name, and so to its old numbers.
        const bool moves_places = renumbers && map.is_bare() && checkpoint.empty();
        if (moves_places) {
          places.state_consequences(report);
        }
        if (store) {
          VARVE_TRY(store->finish());
          VARVE_TRY(name_salvaged_log(files, map, renumbers, report, std::move(checkpoint),
                                      output->store_path()));
          VARVE_TRY(renew_key_check(files, map, output->store_path()));
          VARVE_TRY(note_durable_end(files, output->store_path()));
        }
        if (store && moves_places) {
          VARVE_TRY(move_places(files, places, first_new_number(map, report), output->store_path(),
                                others));
        }
        report.detail.set("generation", map.live_name)
            .set("other_generations", generations_json(map))
            .set("segments", std::uint64_t{map.segments.size()})
            .set("bare", !map.schema.has_value());
        return report;
      });
  if (salvaged && !request.target.empty()) {
    make_reserve(files, request.target);
  }
  return salvaged;
}

}  // namespace varve::arena
