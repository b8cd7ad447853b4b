// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/commands/append.hpp"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <utility>
#include <vector>

#include "arena/log/consumer_place.hpp"
#include "arena/log/losses.hpp"
#include "arena/payload/engine_rules.hpp"
#include "arena/payload/payload_line.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/header_walk.hpp"
#include "arena/read/log_frames.hpp"
#include "arena/read/prove_run.hpp"
#include "arena/state/checkpoint.hpp"
#include "arena/state/state_source.hpp"
#include "arena/warm/key_trial.hpp"
#include "arena/warm/newer_frames.hpp"
#include "arena/write/create.hpp"
#include "arena/write/earlier_remains.hpp"
#include "arena/write/journal.hpp"
#include "arena/write/superseded.hpp"
#include "io/read_meter.hpp"
#include "model/options.hpp"

namespace varve::arena {

namespace {

// Records that wait are written, though not synced, before they become more than this.
constexpr std::size_t k_waiting_bytes = std::size_t{16} << 20;

Consent consent_of(const WriteRequest& request) {
  return request.options.contains("discard-frames-behind-end") ? Consent::yes : Consent::no;
}

MapOptions map_options(const WriteRequest& request) {
  return {"", std::nullopt, MapOptions::of(request.options).key_file};
}

JournalOptions journal_options(const WriteRequest& request) {
  JournalOptions options;
  options.environment = request.environment;
  options.threads = request.threads;
  options.key_file = map_options(request).key_file;
  options.discard_frames_behind_end = consent_of(request) == Consent::yes;
  options.keep_valid_prefix = request.options.contains("keep-valid-prefix");
  options.segment_bytes = 0;
  return options;
}

// The key of `--passphrase-file`, if that is given.
Result<std::optional<Key>> key_to_write(io::FileSystem& files, const StoreMap& map,
                                        const WriteRequest& request) {
  const auto file = request.options.find("passphrase-file");
  if (file == request.options.end() || map.key || map.refusal) {
    return map.key;
  }
  if (map.keys_without_schema) {
    return fail(ErrorCode::invalid_argument, "passphrase-file",
                "nothing can be encrypted without store.json; run `varve repair` with its backups",
                map.path);
  }
  if (!map.schema || !map.schema->encrypted) {
    return fail(ErrorCode::invalid_argument, "passphrase-file",
                "the store is not encrypted; omit --passphrase-file", map.path);
  }
  VARVE_ASSIGN(const Key key, passphrase_key(files, map, file->second));
  VARVE_TRY(refuse_wrong_passphrase(map, key));
  return key;
}

Result<std::unique_ptr<Journal::Impl>> open_with_key(io::FileSystem& files, const std::string& path,
                                                     const WriteRequest& request,
                                                     const std::optional<Key>& key) {
  auto journal =
      std::make_unique<Journal::Impl>(files, path, journal_options(request), std::nullopt);
  VARVE_TRY(journal->open());
  if (key) {
    journal->map.key = key;
    journal->payloads = PayloadContext::of(journal->map.schema, key);
  }
  return journal;
}

// Lines of CONTRACT section 5 into a journal.
class LineAppender final : public Appender {
 public:
  LineAppender(std::unique_ptr<Journal::Impl> journal, LineForm form, bool sets_passphrase)
      : journal_(std::move(journal)),
        sets_passphrase_(sets_passphrase),
        takes_lines_(form == LineForm::plain),
        parser_(journal_->payloads.binary, form),
        actions_(journal_->opening.written.actions) {}

  Result<void> append_line(std::string_view json) override {
    VARVE_ASSIGN(const base::ByteSpan payload, parser_.parse(json));
    if (auto made = journal_->make_frame(payload, waiting_); !made) {
      if (made.error().reason == k_engine_refuses) {
        made.error().message +=
            "; the engine could not open the store afterwards; --skip-engine-checks stores the "
            "record anyway";
      } else if (journal_->payloads.encrypted && !journal_->payloads.key) {
        made.error().message += "; pass --passphrase-file";
      }
      return made;
    }
    ++taken_;
    if (takes_lines_ && !first_with_return_ && json.ends_with('\r')) {
      first_with_return_ = taken_;
    }
    if (waiting_.bytes().size() > k_waiting_bytes) {
      return commit(false);
    }
    return {};
  }
  Result<std::uint64_t> sync() override {
    VARVE_TRY(commit(true));
    VARVE_TRY(journal_->sync());
    return taken_;
  }
  Result<std::uint64_t> flush() override {
    VARVE_TRY(commit(false));
    return taken_;
  }
  Result<void> close() override {
    VARVE_TRY(commit(false));
    return journal_->close();
  }
  std::span<const WriteReport::Action> opening() const override { return actions_; }
  const char* last_warning() const override {
    if (first_with_return_ == taken_) {
      return "the line ends with a carriage return";
    }
    return sets_passphrase_ && taken_ == 1
               ? "the store had no record to test the passphrase on, and now opens only with this "
                 "passphrase"
               : nullptr;
  }

 private:
  Result<void> commit(bool durable) {
    const auto appended = journal_->append_frames(waiting_, durable);
    const base::MutexLock held(journal_->tail_mutex);
    std::ranges::move(std::exchange(journal_->removed_caches, {}), std::back_inserter(actions_));
    VARVE_TRY(appended);
    waiting_.clear();
    return {};
  }

  std::unique_ptr<Journal::Impl> journal_;
  bool sets_passphrase_;
  bool takes_lines_;
  std::optional<std::uint64_t> first_with_return_;  // the value of `taken_` after that line
  PayloadLineParser parser_;
  std::vector<WriteReport::Action> actions_;  // of opening, and the caches removed since
  FrameBatch waiting_;
  std::uint64_t taken_ = 0;
};

// What a rehearsal finds: the same decisions without the lock, on what is there now.
struct Rehearsal {
  StoreMap map;
  WriteBackPlan plan;
  bool without_segment = false;  // one would be created
};

Result<Rehearsal> rehearse(io::FileSystem& files, const std::string& path,
                           const WriteRequest& request) {
  Rehearsal out;
  VARVE_ASSIGN(out.map, map_store(files, path, map_options(request)));
  if (auto refusal = refusal_to_write(out.map)) {
    return std::unexpected(std::move(*refusal));
  }
  VARVE_ASSIGN(out.map.key, key_to_write(files, out.map, request));
  out.without_segment = out.map.segments.empty();
  if (out.without_segment) {
    VARVE_TRY(may_begin(out.map));
    return out;
  }
  VARVE_ASSIGN(out.plan,
               plan_opening(out.map, with_stored_choice(journal_options(request), out.map), {}));
  return out;
}

void tell_end(Json& detail, const StoreMap& map, std::uint32_t segment, std::uint64_t offset,
              std::uint32_t next_seq) {
  detail.set("generation", map.live_name)
      .set("log_end", map.geometry.global_offset(segment, offset))
      .set("next_seq", std::uint64_t{next_seq});
}

void tell_tail(Json& detail, std::string_view tail, std::string_view torn_reason,
               std::uint64_t torn_bytes, bool frames_behind_end) {
  detail.set("tail", tail).set("frames_behind_end", frames_behind_end);
  if (!torn_reason.empty()) {
    detail.set("torn_reason", torn_reason).set("torn_bytes", torn_bytes);
  }
}

// Opening looks at the last segment alone, to be fast. Who asks for a recovery wants to know that
// the store is sound afterwards.
Result<void> refuse_earlier_damage(const StoreMap& map, unsigned threads) {
  const std::uint64_t most = WalkOptions().max_unit_bytes;
  if (map.starts_with_checkpoint()) {
    VARVE_ASSIGN(const auto outcome,
                 check_checkpoint(map, PayloadContext::of(map.schema, map.key), most));
    // One that is too large or too new to check does not stand in the way of the log's recovery.
    if (outcome.fault && outcome.fault->verdict == Verdict::damaged) {
      Error error = to_error(*outcome.fault);
      error.path = map.path + "/" + error.path;
      return std::unexpected(std::move(error));
    }
  }
  for (std::size_t i = 0; i + 1 < map.segments.size(); ++i) {
    const std::uint32_t number = map.segments[i].number;
    VARVE_ASSIGN(const auto image, map.open_segment(i));
    const ProvenRun proven = prove_run(*image, threads, most);
    VARVE_TRY(each_frame(*map.live, map.geometry, {number, proven.end}, {number + 1, 0},
                         [](const StoredFrame&) { return Result<void>(); }));
  }
  return {};
}

// Recovery cannot mend these, and the log opens in spite of them.
Result<void> warn_of_lost_ends(const StoreMap& map, WriteReport& report) {
  for (std::size_t i = 0; map.store_is_arena && i + 1 < map.segments.size(); ++i) {
    VARVE_ASSIGN(const auto image, map.open_segment(i));
    VARVE_ASSIGN(const HeaderSummary headers, walk_headers(*image));
    const SegmentContext segment{map, i, *image};
    VARVE_ASSIGN(const Loss loss, judge_of(segment).at_end(end_of_run(headers.end)));
    if (loss.records != 0 && report.detail.find("warning") == nullptr) {
      report.detail.set("warning",
                        image->file().path() + " has lost its last records; run `varve repair`");
    }
  }
  return {};
}

// The ranges of earlier segments that hide valid frames, which recovery saves and clears.
Result<std::vector<EarlierRemains>> earlier_hidden_frames(const StoreMap& map, Consent consent) {
  VARVE_ASSIGN(auto earlier, find_earlier_remains(map));
  VARVE_TRY(refuse_hidden_frames(map, false, earlier, consent));
  std::erase_if(earlier, [](const EarlierRemains& remains) { return !remains.needs_consent; });
  return earlier;
}

// No option lets a recovery cut off or clear a frame of a newer engine.
Result<void> refuse_to_discard_newer(io::FileSystem& files, const std::string& path,
                                     const WriteRequest& request) {
  VARVE_ASSIGN(const StoreMap map, map_store(files, path, map_options(request)));
  VARVE_TRY(refuse_newer_files(map));
  const JournalOptions options = journal_options(request);
  if (!map.schema || refusal_to_write(map) || map.segments.empty() ||
      !(options.discard_frames_behind_end || options.keep_valid_prefix)) {
    return {};
  }
  const auto refuse_from = [&](std::size_t position, std::uint64_t offset) -> Result<void> {
    VARVE_ASSIGN(const auto image, map.open_segment(position));
    VARVE_ASSIGN(
        const auto newer,
        find_newer_frame({map, position, *image}, PayloadContext::of(map.schema, map.key), offset));
    return newer ? newer_data_error(*newer, path) : Result<void>();
  };
  VARVE_ASSIGN(const WriteBackPlan plan, plan_opening(map, options, {}));
  VARVE_TRY(refuse_from(map.segments.size() - 1, plan.tail.end));
  VARVE_ASSIGN(const auto earlier, find_earlier_remains(map));
  for (const EarlierRemains& remains : earlier) {
    VARVE_TRY(refuse_from(remains.position, remains.range.begin));
  }
  return {};
}

void report_clearing(const StoreMap& map, const EarlierRemains& remains, WriteReport& report) {
  report.actions.push_back(saving(map, remains.position, remains.range));
  report.actions.push_back({map.segment_path(map.segments[remains.position]), "clear",
                            remains.range.begin, remains.range.length()});
}

WriteReport recovery_rehearsed(const Rehearsal& found, Consent consent) {
  WriteReport report;
  report.dry_run = true;
  if (found.without_segment) {
    report.actions.push_back({found.map.live_prefix + segment_name(0), "create", 0,
                              found.map.geometry.new_segment_bytes()});
    return report;
  }
  const WriteBackPlan& plan = found.plan;
  report.actions = write_back_actions(found.map, plan, consent);
  const LogPlace end{found.map.segments.back().number, plan.tail.end};
  warn_of_durable_loss(found.map, end, report);
  if (auto update = committed_end_update(found.map, end)) {
    report.actions.push_back(*std::move(update));
  }
  tell_tail(report.detail, to_text(plan.tail.kind), plan.torn ? plan.tail.bad.fault.word : "",
            plan.tail.torn_bytes, plan.needs_consent && consent == Consent::no);
  tell_end(report.detail, found.map, found.map.segments.back().number, plan.tail.end,
           plan.tail.next_seq);
  return report;
}

// Measures what a compaction would write.
class MeasuringSink final : public PayloadSink {
 public:
  Result<void> add(std::span<const std::byte> payload) override {
    frame_.clear();
    append_frame(payload, 0, frame_);
    ++frames;
    bytes += frame_.size();
    return {};
  }
  std::uint64_t frames = 0;
  std::uint64_t bytes = 0;

 private:
  base::Bytes frame_;
};

Result<WriteReport> compaction_rehearsed(io::FileSystem& files, const std::string& path,
                                         const WriteRequest& request) {
  VARVE_ASSIGN(const Rehearsal found, rehearse(files, path, request));
  if (auto refusal = refusal_to_compact(found.map)) {
    return std::unexpected(std::move(*refusal));
  }
  WriteReport report;
  report.dry_run = true;
  MeasuringSink sink;
  std::uint64_t before = 0;
  if (!found.without_segment) {
    const Consent consent = consent_of(request);
    report.actions = write_back_actions(found.map, found.plan, consent);
    VARVE_ASSIGN(const auto earlier, find_earlier_remains(found.map));
    VARVE_TRY(refuse_hidden_frames(found.map, found.plan.needs_consent, earlier, consent));
    for (const EarlierRemains& remains : earlier) {
      report.actions.push_back(saving(found.map, remains.position, remains.range));
    }
    const std::uint32_t last = found.map.segments.back().number;
    const std::uint64_t end = found.plan.tail.end;
    VARVE_TRY(refuse_foreign_files(*found.map.live, !found.map.live_sub.empty(), last));
    before = found.map.geometry.global_offset(last, end);
    StateSource source(files, path, std::nullopt,
                       PayloadContext::of(found.map.schema, found.map.key), {}, request.threads,
                       map_options(request).key_file);
    VARVE_TRY(source.freeze({last, end, before, found.plan.tail.next_seq, found.map.live_name}));
    VARVE_TRY(source.write(sink));
  }
  VARVE_ASSIGN(const auto caches, remove_caches(found.map, true));
  report.actions.insert(report.actions.end(), caches.begin(), caches.end());
  report.actions.push_back({found.map.arena_prefix + std::string(k_generation_prefix) + "...",
                            "write generation", 0, sink.bytes});
  report.actions.push_back({found.map.arena_prefix + std::string(k_pointer_name), "replace", 0, 0});
  VARVE_ASSIGN(const Superseded old, superseded(found.map, found.map.live_sub));
  model::ChangeOutcome{old.removable, {}}.add_to(report);
  if (!old.warning.empty()) {
    report.detail.set("warning", old.warning);
  }
  report.detail.set("old_generation", found.map.live_name)
      .set("frames_of_state", sink.frames)
      .set("bytes_before", before)
      .set("bytes_after", sink.bytes);
  return report;
}

Result<std::optional<EmbeddingSpace>> embedding_space_of(const WriteRequest& request) {
  EmbeddingSpace space;
  bool named = false;
  for (const auto& [option, value] : {std::pair("embedding-model", &space.model),
                                      std::pair("embedding-revision", &space.revision)}) {
    if (const auto found = request.options.find(option); found != request.options.end()) {
      *value = found->second;
      named = true;
    }
  }
  if (!named && !request.options.contains("embedding-dimensions")) {
    return std::nullopt;
  }
  VARVE_ASSIGN(space.dimensions, model::number_option(request.options, "embedding-dimensions", 0));
  return space;
}

}  // namespace

Result<WriteReport> init_store(io::FileSystem& files, const std::string& path,
                               const WriteRequest& request) {
  if (request.options.contains("standalone")) {
    return create_standalone_log(files, path, request);
  }
  CreateOptions options;
  VARVE_ASSIGN(const std::uint64_t version,
               model::number_option(request.options, "format-version", options.version));
  options.version = version <= k_newest_version ? static_cast<std::uint32_t>(version) : 0;
  VARVE_ASSIGN(options.dimensions,
               model::number_option(request.options, "dimensions", options.dimensions));
  options.bare = request.options.contains("bare");
  options.meaning_enabled = !request.options.contains("no-meaning");
  options.dry_run = request.dry_run;
  VARVE_ASSIGN(const auto space, embedding_space_of(request));
  return create_store(files, path, options, space);
}

Result<std::unique_ptr<Appender>> open_store_appender(io::FileSystem& files,
                                                      const std::string& path,
                                                      const WriteRequest& request) {
  std::optional<Key> key;
  const bool takes_lines = request.options.contains("lines");
  // Both are refused before recovery writes anything.
  if (request.options.contains("passphrase-file") || takes_lines) {
    VARVE_ASSIGN(const StoreMap map, map_store(files, path, map_options(request)));
    if (takes_lines && !map.is_bare()) {
      return fail(ErrorCode::invalid_argument, "lines",
                  "--lines applies only to a log; the records of a Warm store are transactions",
                  path);
    }
    VARVE_ASSIGN(key, key_to_write(files, map, request));
  }
  VARVE_ASSIGN(auto journal, open_with_key(files, path, request, key));
  journal->payloads.engine_rules = !request.options.contains("skip-engine-checks");
  if (journal->opening.frames_behind_end) {
    return hidden_frames_error(journal->map, journal->map.segments.size() - 1);
  }
  KeyTrial trial = KeyTrial::opens;
  if (key) {  // again, now under the lock
    VARVE_ASSIGN(trial, refuse_wrong_passphrase(journal->map, *key));
  }
  const LineForm json = journal->map.is_bare() ? LineForm::any_json : LineForm::transaction;
  return std::make_unique<LineAppender>(std::move(journal), takes_lines ? LineForm::plain : json,
                                        trial == KeyTrial::untested);
}

Result<WriteReport> recover_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  if (request.options.contains("rewind-consumer") || request.options.contains("remove-consumer")) {
    return change_consumer(files, path, request);
  }
  VARVE_TRY(refuse_to_discard_newer(files, path, request));
  if (request.dry_run) {
    VARVE_ASSIGN(const Rehearsal found, rehearse(files, path, request));
    VARVE_TRY(refuse_earlier_damage(found.map, request.threads));
    VARVE_ASSIGN(const auto earlier, earlier_hidden_frames(found.map, consent_of(request)));
    VARVE_TRY(refuse_hidden_frames(found.map, found.plan.needs_consent, {}, consent_of(request)));
    WriteReport report = recovery_rehearsed(found, consent_of(request));
    VARVE_ASSIGN(const auto fences, fence_consumers(found.map, found.plan, true));
    report.actions.insert(report.actions.begin(), fences.begin(), fences.end());
    if (!earlier.empty() ||
        (!found.without_segment && outdates_caches(found.map, found.plan, consent_of(request)))) {
      VARVE_ASSIGN(const auto caches, remove_caches(found.map, true));
      report.actions.insert(report.actions.begin(), caches.begin(), caches.end());
    }
    for (const EarlierRemains& remains : earlier) {
      report_clearing(found.map, remains, report);
    }
    VARVE_TRY(warn_of_lost_ends(found.map, report));
    return report;
  }
  VARVE_ASSIGN(const StoreMap map, map_store(files, path, map_options(request)));
  if (auto refusal = refusal_to_write(map)) {
    return std::unexpected(std::move(*refusal));
  }
  VARVE_TRY(refuse_earlier_damage(map, request.threads));
  VARVE_ASSIGN(auto earlier, earlier_hidden_frames(map, consent_of(request)));
  Journal::Impl journal(files, path, journal_options(request), std::nullopt);
  journal.recover_only = true;
  VARVE_TRY(journal.open());
  VARVE_TRY(refuse_hidden_frames(journal.map, journal.opening.frames_behind_end, {},
                                 consent_of(request)));
  base::MutexLock held(journal.tail_mutex);
  const JournalEnd end = journal.end_locked();
  const OpeningReport& opening = journal.opening;
  WriteReport report = opening.written;
  if (!earlier.empty()) {  // search again, now under the lock
    VARVE_ASSIGN(earlier, earlier_hidden_frames(journal.map, consent_of(request)));
    VARVE_TRY(journal.invalidate_caches());
    report.actions.insert(report.actions.begin(), journal.removed_caches.begin(),
                          journal.removed_caches.end());
  }
  held.unlock();
  for (const EarlierRemains& remains : earlier) {
    VARVE_TRY(save_aside(journal.map, remains.position, remains.range, journal.environment));
    VARVE_TRY(clear_range(journal.map, remains.position, remains.range));
    report_clearing(journal.map, remains, report);
  }
  tell_tail(report.detail, opening.tail, opening.torn_reason, opening.torn_bytes,
            opening.frames_behind_end);
  tell_end(report.detail, journal.map, end.segment, end.offset, end.next_seq);
  VARVE_TRY(warn_of_lost_ends(journal.map, report));
  VARVE_TRY(journal.close());
  return report;
}

Result<WriteReport> compact_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  io::read_meter().expect_passes(2);  // the log is opened, folded, and its copy verified
  if (request.dry_run) {
    return compaction_rehearsed(files, path, request);
  }
  // Refused before recovery writes anything.
  VARVE_ASSIGN(StoreMap map, map_store(files, path, map_options(request)));
  VARVE_ASSIGN(map.key, key_to_write(files, map, request));
  if (auto refusal = map.refusal ? refusal_to_write(map) : refusal_to_compact(map)) {
    return std::unexpected(std::move(*refusal));
  }
  VARVE_TRY(refuse_foreign_files(*map.live, !map.live_sub.empty(), UINT32_MAX));
  VARVE_ASSIGN(auto opened, open_with_key(files, path, request, map.key));
  const auto journal = Journal::Impl::journal_of(std::move(opened));
  VARVE_ASSIGN(CompactionReport done, journal->compact());
  WriteReport report = journal->opening().written;
  for (WriteReport::Action& action : done.written.actions) {
    report.actions.push_back(std::move(action));
  }
  report.detail.set("old_generation", done.old_generation)
      .set("new_generation", done.new_generation)
      .set("frames_of_state", done.frames_of_state)
      .set("bytes_before", done.bytes_before)
      .set("bytes_after", done.bytes_after);
  if (!done.warning.empty()) {
    report.detail.set("warning", done.warning);
  }
  VARVE_TRY(journal->close());
  return report;
}

}  // namespace varve::arena
