// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/write/journal.hpp"

#include <algorithm>
#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/log/position.hpp"
#include "arena/read/engine_calls.hpp"
#include "arena/write/earlier_remains.hpp"
#include "base/format.hpp"
#include "io/lacks_descriptors.hpp"

namespace varve::arena {

namespace {

// Gives the error to callers of whose frames nothing was written.
void refuse_batch(std::span<Journal::Impl::Item* const> batch, Error error) {
  error.message += "; nothing was appended";
  const auto refusal = std::make_shared<const Error>(std::move(error));
  for (Journal::Impl::Item* item : batch) {
    item->refusal = refusal;
  }
}

Result<void> outcome_of(const Journal::Impl::Item& item) {
  if (item.refusal) {
    return std::unexpected(*item.refusal);
  }
  return {};
}

}  // namespace

Journal::Impl::Impl(io::FileSystem& file_system, std::string store_path,
                    const JournalOptions& journal_options,
                    const std::optional<Geometry>& other_geometry, const EngineCalls* engine_calls)
    : files(file_system.anchored()),
      path(std::move(store_path)),
      options(journal_options),
      geometry(other_geometry),
      engine(engine_calls),
      environment(options.environment != nullptr ? *options.environment : io::system_environment()),
      writer_guard(path),
      queue([this](std::span<Item* const> batch) { return commit(batch); }),
      sync_queue([this](std::span<Result<void>* const> callers) { return sync_for(callers); }) {}

Journal::Impl::~Impl() {
  if (writer && !dead) {
    base::best_effort([this] {  // nobody is left to be told
      tail_mutex.assume_held();
      return write_waiting();
    });
  }
}

Result<void> Journal::Impl::invalidate_caches() {
  if (!caches_invalidated) {
    VARVE_ASSIGN(removed_caches, remove_caches(map, false));
    caches_invalidated = true;
  }
  return {};
}

void Journal::Impl::set_generation(std::string name, std::shared_ptr<const io::Directory> directory,
                                   RecordIndex index) {
  live = std::make_shared<SharedGeneration>(name, std::move(directory), std::move(index));
  next_mark = {};
  generation = std::move(name);
  generation_hash = live->id;
  first_number = live->base_number;
}

void Journal::Impl::read_own_records() {
  own_reader = std::make_unique<OwnReader>(files, path, map.geometry);
  const base::MutexLock held(tail_mutex);
  publish();
}

void Journal::Impl::publish() {
  if (own_reader && records) {
    own_reader->publish({live, start, {*records, writer->end()}});
    counted = true;
  }
}

void Journal::Impl::stop() {
  dead = true;
  if (own_reader) {
    own_reader->stop(refuse_if_dead().error());
  }
}

Result<void> Journal::Impl::refuse_if_dead() const {
  if (dead) {
    return fail(ErrorCode::poisoned, "poisoned",
                writer ? "an earlier change of the log failed; close it, and open it again"
                       : "the log is closed; open it again",
                path);
  }
  return writer_guard.check();
}

Result<void> Journal::Impl::write_waiting() {
  VARVE_TRY(refuse_if_dead());
  return writer_guard.run([&log = *writer] { return log.write(); });
}

// Section 10, for stores that say what their payloads are.
Result<void> Journal::Impl::check_payload(base::ByteSpan payload) const {
  const auto refuse = [](std::string word, std::string message) {
    return fail(ErrorCode::invalid_argument, std::move(word), std::move(message));
  };
  if (payload.empty() || payload.size() > k_max_payload_bytes) {
    auto error =
        refuse("payload-size", payload.empty() ? "a log cannot store an empty record"
                                               : "a payload must have 1 to 52428800 bytes");
    error.error().actual = Number::decimal(payload.size());
    return error;
  }
  if (opening.frames_behind_end) {
    return hidden_frames_error(map, map.segments.size() - 1);
  }
  if (options.check_payloads && map.keys_without_schema &&
      form_of(payload) != TransactionForm::unknown) {
    return refuse("no-schema",
                  "the store has key files, but without store.json the record would not be "
                  "encrypted; restore that file from a backup");
  }
  if (!options.check_payloads || !payloads.rules_apply || engine == nullptr) {
    return {};
  }
  if (payloads.encrypted && !payloads.key) {
    return form_of(payload) == TransactionForm::unknown
               ? Result<void>()
               : refuse("unsupported-payload", "the store is encrypted but the payload is not");
  }
  thread_local PayloadScratch scratch;
  const PayloadView view = engine->look_at_payload(payloads, payload, scratch);
  if (view.fault) {
    auto error = refuse(view.fault->word, engine->refusal_text(view, payloads.rules));
    error.error().offset = view.fault->offset;
    return error;
  }
  return {};
}

Result<void> Journal::Impl::make_frame(base::ByteSpan payload, FrameBatch& frames) const {
  using enum FrameBatch::Compression;
  VARVE_TRY(check_payload(payload));
  if (!payloads.key || form_of(payload) == TransactionForm::unknown) {
    frames.add(payload, options.standalone ? sampled : each);
    return {};
  }
  VARVE_ASSIGN(const base::Bytes envelope, engine->seal_envelope(*payloads.key, payload, {}));
  if (envelope.size() > k_max_payload_bytes) {
    return fail(ErrorCode::invalid_argument, "payload-size",
                "the encrypted payload exceeds 52428800 bytes");
  }
  frames.add(envelope, each);
  return {};
}

// The steps that open files, so that a lack of descriptors is met before any frame is written.
Result<void> Journal::Impl::prepare_commit(std::span<Item* const> batch) {
  VARVE_TRY(invalidate_caches());
  std::uint64_t frame_bytes = 0;
  for (const Item* item : batch) {
    frame_bytes += item->frames.bytes().size();
  }
  return writer->hold_descriptor(frame_bytes);
}

void Journal::Impl::count_frame(const FrameHeader& header, LogPlace place) {
  const RecordMark mark{(*records)++, place};
  if (place < next_mark) {
    return;
  }
  const std::uint64_t distance =
      own_reader ? OwnReader::k_mark_distance_bytes : RecordIndex::k_mark_distance_bytes;
  next_mark = {place.segment, place.offset + distance};
  live->with_index([&](RecordIndex& index) {
    index.note_frame(mark, header.crc32, header.seq);
    index.note(mark, distance);
  });
  if (place.offset == 0) {
    save_live_counts();
  }
}

// After a failure, the writer is poisoned unless it has taken none of the frames.
Result<void> Journal::Impl::add_frames(Item& item) {
  item.seq = writer->next_seq();
  LogPlace place;
  if (item.is_atomic) {
    VARVE_ASSIGN(place, writer->add_batch(item.frames));
  }
  for (std::size_t index = 0, at = 0; index < item.frames.count(); ++index) {
    const base::ByteSpan frame = item.frames.frame_at(at);
    FrameHeader header = decode_header(frame.data());
    if (!item.is_atomic) {
      auto added = writer->add(frame);
      if (!added && index != 0) {
        writer->poison();  // the caller would repeat the earlier frames
      }
      VARVE_ASSIGN(place, std::move(added));
      header.seq = writer->last_seq();
    }
    if (!item.positions.empty()) {
      item.positions[index] = {generation_hash,
                               map.geometry.global_offset(place.segment, place.offset)};
    }
    if (records && own_reader) {
      own_reader->remember(first_number + *records,
                           item.payloads.empty() ? base::ByteSpan() : item.payloads[index]);
    }
    if (records) {
      count_frame(header, place);
    }
    at += frame.size();
    place.offset += frame.size();
  }
  return {};
}

Result<void> Journal::Impl::commit(std::span<Item* const> batch) {
  return writer_guard.run(tail_mutex, [&]() -> Result<void> {
    tail_mutex.assume_held();
    VARVE_TRY(refuse_if_dead());
    if (auto prepared = prepare_commit(batch); !prepared) {
      if (!io::lacks_descriptors(prepared.error())) {
        return prepared;
      }
      refuse_batch(batch, std::move(prepared).error());
      return {};
    }
    bool durable = false;
    for (std::size_t i = 0; i < batch.size(); ++i) {
      Item* const item = batch[i];
      if (item->first != nullptr && records) {
        item->first->actual = first_number + *records;
        if (item->first->is_unexpected()) {
          continue;
        }
      }
      if (auto added = add_frames(*item); !added) {
        if (writer->poisoned()) {
          return added;
        }
        refuse_batch(batch.subspan(i), std::move(added).error());
        break;
      }
      durable = durable || item->durable;
    }
    if (durable) {
      VARVE_TRY(writer->sync());
    } else if (writer->waiting_bytes() > options.buffer_bytes) {
      VARVE_TRY(writer->write());
    }
    publish();
    return {};
  });
}

Result<void> Journal::Impl::check_sizes(const Item& item) const {
  const std::uint64_t bytes = item.frames.bytes().size();
  const std::uint64_t segment_bytes = map.geometry.segment_bytes;
  if (item.is_atomic && bytes + k_header_bytes > segment_bytes) {
    return fail(ErrorCode::invalid_argument, "batch-size",
                base::format("a batch must fit into one segment of {} bytes; nothing was "
                             "appended: divide it into smaller batches",
                             segment_bytes),
                path);
  }
  for (std::size_t at = 0; bytes - at > segment_bytes; at += item.frames.frame_at(at).size()) {
    if (item.frames.frame_at(at).size() > segment_bytes) {
      return fail(ErrorCode::invalid_argument, "payload-size",
                  "the frame is larger than a segment");
    }
  }
  return {};
}

Result<void> Journal::Impl::submit(Item& item) {
  VARVE_TRY(writer_guard.check());
  VARVE_TRY(check_sizes(item));
  VARVE_TRY(make_space(item.frames.bytes().size()));
  if (item.frames.count() != 0) {
    VARVE_TRY(queue.submit(item));
  }
  return outcome_of(item);
}

Result<Appended> Journal::Impl::append(base::ByteSpan payload) {
  // Compressed by the caller's own thread, outside of the queue.
  thread_local FrameBatch frame;
  frame.clear();
  VARVE_TRY(make_frame(payload, frame));
  Position position;
  Item item{.frames = frame,
            .durable = options.sync_each,
            .payloads = {&payload, 1},
            .positions = {&position, 1}};
  if (!item.durable && options.buffer_bytes != 0) {
    // A frame that waits in memory needs no company: the queue would take longer than the copying.
    Item* const alone = &item;
    VARVE_TRY(make_space(frame.bytes().size()));
    VARVE_TRY(commit({&alone, 1}));
    VARVE_TRY(outcome_of(item));
  } else {
    VARVE_TRY(submit(item));
  }
  return Appended{position.offset, item.seq, position};
}

Result<std::vector<Position>> Journal::Impl::append_all(
    std::span<const base::ByteSpan> payload_list, bool durable, FirstNumber* first) {
  std::uint64_t most_bytes = 0;
  for (const base::ByteSpan payload : payload_list) {
    most_bytes += k_header_bytes + payload.size();
  }
  FrameBatch frames;
  frames.reserve(std::min<std::uint64_t>(most_bytes, k_max_frame_bytes));
  std::vector<Position> positions(payload_list.size());  // before the commit, since it may throw
  Item item{.frames = frames,
            .durable = durable,
            .is_atomic = options.standalone && payload_list.size() > 1,
            .first = first,
            .payloads = payload_list,
            .positions = positions};
  for (const base::ByteSpan payload : payload_list) {
    VARVE_TRY(make_frame(payload, frames));
    if (item.is_atomic) {
      VARVE_TRY(check_sizes(item));  // before a batch that is far too large has taken the memory
    }
  }
  VARVE_TRY(submit(item));
  return positions;
}

Result<void> Journal::Impl::append_frames(FrameBatch& frames, bool durable) {
  Item item{.frames = frames, .durable = durable};
  return submit(item);
}

Result<std::uint64_t> Journal::Impl::append_numbered(std::span<const base::ByteSpan> payload_list,
                                                     Durability durability,
                                                     std::optional<std::uint64_t> expected) {
  FirstNumber first{expected};
  if (payload_list.empty()) {
    VARVE_ASSIGN(const RecordNumbers now, numbers());
    first.actual = now.end;
  } else {
    if (!counted) {
      VARVE_TRY(numbers());
    }
    VARVE_TRY(append_all(payload_list, durability == Durability::synced, &first));
  }
  if (first.is_unexpected()) {
    auto error = fail(ErrorCode::invalid_argument, "unexpected-number",
                      "nothing was appended, because the next record has another number", path);
    error.error().expected = Number::decimal(expected.value());
    error.error().actual = Number::decimal(first.actual.value());
    return error;
  }
  return first.actual.value();
}

Result<RecordNumbers> Journal::Impl::numbers() {
  VARVE_TRY(writer_guard.check());
  const base::MutexLock held(tail_mutex);
  VARVE_TRY(count_records());
  counted = true;
  return RecordNumbers{first_number + start.ordinal, first_number + *records};
}

Result<void> Journal::Impl::flush() {
  return writer_guard.run(tail_mutex, [this] {
    tail_mutex.assume_held();
    return write_waiting();
  });
}

Result<void> Journal::Impl::sync() {
  Result<void> outcome;
  VARVE_TRY(writer_guard.run([&] { return sync_queue.submit(outcome); }));
  return outcome;
}

// A failure does not poison the queue, so that later callers get the journal's own refusal.
Result<void> Journal::Impl::sync_for(std::span<Result<void>* const> callers) {
  const Result<void> outcome = writer_guard.run([this]() -> Result<void> {
    base::MutexLock held(tail_mutex);
    VARVE_TRY(refuse_if_dead());
    const std::shared_ptr<LogWriter> syncing = writer;
    return syncing->sync_unlocked(held);
  });
  for (Result<void>* const caller : callers) {
    *caller = outcome;
  }
  return {};
}

Result<void> Journal::Impl::close() {
  if (writer_guard.inherited()) {
    return {};
  }
  const base::MutexLock held(tail_mutex);
  Result<void> synced;
  if (!dead) {
    synced = writer_guard.run([&log = *writer] { return log.sync(); });
  }
  if (writer && (dead || !synced)) {
    writer->poison();  // a sync in progress must write nothing once the store's lock is released
  }
  writer.reset();
  lock.reset();
  stop();
  live.reset();
  return synced;
}

JournalEnd Journal::Impl::end_locked() const {
  if (!writer) {
    return {};
  }
  const LogPlace place = writer->end();
  const std::uint64_t global = map.geometry.global_offset(place.segment, place.offset);
  return {place.segment,      place.offset, global,
          writer->next_seq(), generation,   {generation_hash, global}};
}

Journal::Journal(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Journal::~Journal() { impl_->writer_guard.leak_if_inherited(impl_); }

Result<Appended> Journal::append(std::span<const std::byte> payload) {
  return impl_->append(payload);
}
Result<void> Journal::append_all(std::span<const std::span<const std::byte>> payloads,
                                 bool durable) {
  VARVE_TRY(impl_->append_all(payloads, durable));
  return {};
}

Result<std::vector<Position>> Journal::append_all(
    std::span<const std::span<const std::byte>> payloads, Durability durability) {
  return impl_->append_all(payloads, durability == Durability::synced);
}
Result<std::uint64_t> Journal::append_numbered(std::span<const std::span<const std::byte>> payloads,
                                               Durability durability) {
  return impl_->append_numbered(payloads, durability, std::nullopt);
}
Result<RecordNumbers> Journal::numbers() { return impl_->numbers(); }
Result<void> Journal::flush() { return impl_->flush(); }
Result<void> Journal::sync() { return impl_->sync(); }
Result<void> Journal::close() { return impl_->close(); }
JournalEnd Journal::end() const {
  const auto held = impl_->writer_guard.lock(impl_->tail_mutex);
  impl_->tail_mutex.assume_held();
  return held ? impl_->end_locked() : JournalEnd();
}
const OpeningReport& Journal::opening() const { return impl_->opening; }
bool Journal::poisoned() const {
  const auto held = impl_->writer_guard.lock(impl_->tail_mutex);
  impl_->tail_mutex.assume_held();
  return !held || impl_->queue.poisoned() || (impl_->writer && impl_->writer->poisoned());
}

}  // namespace varve::arena
