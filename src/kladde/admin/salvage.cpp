// SPDX-License-Identifier: MIT OR Apache-2.0
#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "engine/fill/fill.hpp"
#include "engine/other_reading.hpp"
#include "engine/salvage_context.hpp"
#include "engine/salvage_output.hpp"
#include "kladde/admin/salvage_consequences.hpp"
#include "kladde/admin/salvage_from_backup.hpp"
#include "kladde/admin/salvage_pages.hpp"
#include "kladde/admin/salvage_restore.hpp"
#include "kladde/admin/salvage_spans.hpp"
#include "kladde/admin/salvage_value.hpp"
#include "kladde/codec/record_count.hpp"
#include "kladde/codec/roots.hpp"
#include "kladde/commands/append.hpp"
#include "kladde/format.hpp"
#include "kladde/read/contents.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/read/newer.hpp"
#include "kladde/read/reach.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint32_t k_piece_bytes = std::uint32_t{1} << 20;
constexpr std::uint64_t k_flush_bytes = std::uint64_t{16} << 20;
// The journal of the new store stays one: nothing is folded before it was asked for.
constexpr std::uint32_t k_no_budget_pages = std::uint32_t{1} << 30;
constexpr std::size_t k_most_holes = 10'000;

class Salvage {
 public:
  Salvage(io::FileSystem& files, const SalvageSource& source, const SalvageRequest& request,
          model::SalvageOutput* output, SalvageReport& report)
      : files_(files),
        source_(source),
        world_(source.taken.world),
        request_(request),
        output_(output),
        report_(report) {}

  Result<void> run(FindingSink& findings, std::uint64_t first_epoch = 0) {
    if (output_ != nullptr) {
      StoreOptions options;
      options.dialect = source_.load.dialect;
      options.journal_budget_pages = k_no_budget_pages;
      options.max_memory_bytes = UINT64_MAX;  // whatever could be read is kept
      VARVE_TRY(create_store(first_epoch));
      VARVE_ASSIGN(store_, Store::open(files_, output_->store_path(), options));
      VARVE_TRY(copy_flushed_state());
    }
    VARVE_TRY(copy_journal());
    VARVE_TRY(find_holes(findings));
    if (store_) {
      VARVE_TRY(store_->sync());
      store_.reset();  // without folding the journal
    }
    return take_pages();
  }

 private:
  Result<void> create_store(std::uint64_t epoch) {
    VARVE_TRY(Store::create(files_, output_->store_path()));
    if (epoch == 0 && world_.header.format_version == k_format_version) {
      return {};
    }
    Header header;
    header.format_version = world_.header.format_version;
    header.epoch = epoch;
    std::array<std::byte, k_page_bytes> slot{};
    encode_slot(slot, header, std::array{std::byte{0}});
    VARVE_ASSIGN(const auto file,
                 files_.open_file(output_->store_path(), io::OpenMode::read_write));
    return file->write_at(slot, 0);
  }

  // The records that copy the state are counted too, so the journal gets other numbers. They lie
  // far beyond the old ones, or a reader's cursor could fit them by chance.
  void skip_used_numbers() {
    constexpr std::uint64_t k_jump_records = std::uint64_t{1} << 36;
    const Slots& slots = world_.slots;
    const RecordCount folded =
        decode_record_count(slots.slot[world_.slot], slots.bytes[world_.slot]);
    if (folded.records != 0) {
      StoreCore::of(*store_).count.records = folded.records + k_jump_records;
    }
  }

  Result<void> copy_flushed_state() {
    skip_used_numbers();
    store_->set_roots(roots_of(world_.header));
    const State state(world_.allocations);
    for (const auto& [id, allocation] : world_.allocations) {
      if (allocation.exists) {
        transaction_.resize(id, allocation.size);
        waiting_bytes_ += 16;
        VARVE_TRY(copy_bytes(state, id, allocation.size));
      }
    }
    VARVE_TRY(flush());
    return StoreCore::of(*store_).flush_to_both_slots();
  }

  Result<void> copy_bytes(const State& state, Id id, std::uint32_t size) {
    std::vector<ByteRun> runs;
    state.for_committed_runs(id, 0, size, [&](const ByteRun& run) {
      if (!run.zero && holds(world_, run)) {
        runs.push_back(run);
      }
    });
    base::Bytes bytes;
    for (const ByteRun& run : runs) {
      for (std::uint32_t done = 0; done < run.size;) {
        bytes.resize(std::min(run.size - done, k_piece_bytes));
        VARVE_TRY(read(bytes, run.address + done));
        transaction_.write(id, run.start + done, bytes);
        done += static_cast<std::uint32_t>(bytes.size());
        waiting_bytes_ += bytes.size();
        if (waiting_bytes_ >= k_flush_bytes) {
          VARVE_TRY(flush());
        }
      }
    }
    return {};
  }

  Result<void> flush() {
    if (waiting_bytes_ != 0) {
      VARVE_TRY(store_->commit(transaction_));
      VARVE_TRY(store_->flush());
      transaction_.clear();
      waiting_bytes_ = 0;
    }
    return {};
  }

  // The transactions up to the first that is malformed: what follows it rests on it.
  Result<void> copy_journal() {
    FindingList findings;
    VARVE_ASSIGN(journal_.journal,
                 read_journal(
                     *source_.file, world_, source_.load, Policy::report(findings),
                     [&](const JournalTransaction& transaction, std::span<const Record> records) {
                       return take(transaction, records);
                     },
                     [&](const JournalTransaction& transaction) { leave(transaction); }));
    if (journal_.journal.went_on) {
      ++report_.unknown_records;
    }
    return {};
  }

  Result<bool> take(const JournalTransaction& transaction, std::span<const Record> records) {
    if (journal_.malformed) {
      leave(transaction);
      return true;
    }
    ++journal_.transactions;
    journal_.records += records.size();
    if (!store_) {
      return true;
    }
    if (records.empty()) {
      VARVE_TRY(StoreCore::of(*store_).append_sync_marker());
      return true;
    }
    const RecordDecoder decoder(transaction.records);
    Transaction copy;
    for (const Record& record : records) {
      add(decoder, record, copy);
    }
    VARVE_TRY(store_->commit(copy));
    return true;
  }

  void leave(const JournalTransaction& transaction) {
    auto& place = journal_.malformed ? journal_.behind : journal_.malformed;
    place = place.value_or(transaction.start);
  }

  static void add(const RecordDecoder& decoder, const Record& record, Transaction& out) {
    switch (record.kind) {
      case RecordKind::free:
        return out.free(record.id);
      case RecordKind::resize:
        return out.resize(record.id, record.length);
      case RecordKind::write:
        return out.write(record.id, record.offset, decoder.payload(record));
      case RecordKind::splice:
        return out.splice(record.id, record.offset, record.old_length, decoder.payload(record));
      case RecordKind::copy:
        return out.copy(record.source, record.source_offset, record.length, record.id,
                        record.offset);
      case RecordKind::move:
        return out.move(record.source, record.source_offset, record.length, record.id,
                        record.offset);
    }
  }

  // Bytes of the final state that stand in pages which do not hold.
  Result<void> find_holes(FindingSink& sink) {
    State state(world_.allocations, pieces_within(request_.max_memory_bytes));
    FindingList findings;
    const Header& header = world_.header;
    const bool typed = is_typed(header);
    LoadRequest load = source_.load;
    load.sum_journal_pages = typed;
    VARVE_ASSIGN(const Journal journal,
                 replay_journal(*source_.file, world_, load, Policy::report(findings), state));
    if (std::ranges::count(findings.findings(), word::limit, &Finding::code) > 0) {
      return fail(ErrorCode::limit, word::limit,
                  "replaying the journal exceeds the memory limit; raise --max-memory",
                  report_.path);
    }
    Json holes = Json::array();
    std::uint64_t count = 0;
    std::uint64_t hurt = 0;
    std::uint64_t allocations = 0;
    state.for_each([&](Id id, const Allocation* untouched) {
      const std::uint64_t before = count;
      const auto look_at = [&](const ByteRun& run) {
        if (holds(world_, run)) {
          return;
        }
        hole_bytes_ += run.size;
        report_.absent_bytes += run.address >= source_.stored_bytes ? run.size : 0;
        if (++count <= k_most_holes) {
          holes.push(Json::object()
                         .set("id", std::uint64_t{id})
                         .set("offset", std::uint64_t{run.start})
                         .set("length", std::uint64_t{run.size}));
        }
      };
      if (untouched != nullptr) {
        for_fragment_runs(&untouched->fragments, 0, untouched->size, look_at);
      } else {
        state.for_runs(id, 0, state.size(id), look_at);
      }
      ++allocations;
      hurt += count != before ? 1 : 0;
    });
    VARVE_ASSIGN(const bool hides, may_hide_newer_state(*source_.file, world_, journal));
    report_.absent_unknown = !source_.taken.table_whole || hides || source_.is_journal_cut_off;
    Json mended = Json::array();
    for (unsigned slot = 0; slot < k_slot_count; ++slot) {
      if (const auto& mend = source_.mended[slot]) {
        mended.push(Json::object()
                        .set("offset", slot * k_page_bytes + mend->offset)
                        .set("value", std::uint64_t{base::u8(mend->value)}));
      }
    }
    report_.detail.set("mended_header_bytes", std::move(mended))
        .set("world", source_.load.generation == Generation::older ? "older" : "newer")
        .set("table_whole", source_.taken.table_whole)
        .set("epoch", world_.header.epoch)
        .set("allocations", allocations)
        .set("hurt_allocations", hurt)
        .set("hole_bytes", hole_bytes_)
        .set("holes", std::move(holes))
        .set("transactions", journal_.transactions);
    const bool unproven =
        hides || source_.is_journal_cut_off || journal.corrupt || journal.malformed > 0;
    const bool cut = journal.went_on || (journal.transactions > 0 && !journal.tail_is_zero);
    if (typed) {
      VARVE_TRY(examine_value(state, journal, unnamed_loss(unproven), cut, sink));
    }
    state_consequences(source_, request_,
                       {hurt, unproven || cut, damage_ ? &*damage_ : nullptr, allocations == 0},
                       report_);
    if (damage_ && is_compared()) {
      CheckedPages pages(*source_.file, world_, journal.sums);
      pages.add_repairs(journal.repairs);
      compare_with_restore(files_, model::context_of(request_), source_, {pages, world_, state},
                           journal_.records, *damage_, report_);
    }
    return {};
  }

  bool is_compared() const { return !model::context_of(request_).compared_backup.empty(); }

  // Why the value may differ from the last committed one in places that cannot be named, or
  // nullptr.
  const char* unnamed_loss(bool is_end_unproven) const {
    if (!source_.taken.table_whole) {
      return "a part of its address table is lost, so any value may be out of date";
    }
    return is_end_unproven ||
                   (source_.load.generation == Generation::older && !source_.older_is_complete)
               ? "the file cannot show that it has the latest changes"
               : nullptr;
  }

  // What would be dropped is taken from a backup, if there is one that has it.
  Result<ValueDamage> find_damage(const DocumentBytes& own) const {
    const std::vector<std::string>& backups = model::context_of(request_).copies;
    const bool takes_from_backup = !backups.empty();
    Digests digests = is_compared() ? Digests::yes : Digests::no;
    if (takes_from_backup) {
      digests = Digests::with_parts;
    }
    VARVE_ASSIGN(ValueDamage damage, find_value_damage(own.pages, own.world, own.state,
                                                       request_.max_memory_bytes, digests));
    if (takes_from_backup) {
      VARVE_TRY(take_values_from_backup(files_, backups, source_, own, damage));
    }
    return damage;
  }

  // Names the damaged parts of a typed file's value, and drops them. Zeros in their place would
  // get valid checksums, and pass for data.
  Result<void> examine_value(const State& state, const Journal& journal, const char* unnamed,
                             bool cut, FindingSink& sink) {
    const bool is_damaged = report_.verdict == Verdict::damaged || hole_bytes_ != 0;
    if (unnamed == nullptr && !cut && !is_damaged && !is_compared()) {
      return {};
    }
    CheckedPages pages(*source_.file, world_, journal.sums);
    pages.add_repairs(journal.repairs);
    auto damage = find_damage({pages, world_, state});
    if (!damage) {
      if (is_damaged || damage.error().code != ErrorCode::limit) {
        return std::unexpected(damage.error());
      }
      sink.add(aside(Severity::warning, word::limit, 0,
                     "the damaged values are not named: " + damage.error().message));
      return {};
    }
    const char* const reason = damage->needs_backup != nullptr ? damage->needs_backup : unnamed;
    if (reason != nullptr || (cut && damage->examined)) {
      const std::string message =
          reason != nullptr
              ? std::string("the document may have losses that cannot be named, because ") +
                    reason + "; if it has, only a backup helps"
              : "the journal ends in bytes that fail their checksum; unless a crash explains that, "
                "the latest changes are lost and only a backup helps";
      report_.detail.set("needs_backup", message);
      sink.add(aside(Severity::warning, word::needs_backup, 0, message));
    }
    if (damage->lost_types) {
      // What verify will say of the copy; --replace refuses a fault that the source did not have.
      const bool exist =
          state.exists(world_.header.root_allocation) && state.exists(world_.header.schema_table);
      sink.add(aside(Severity::error, exist ? word::value : word::dangling, 0,
                     "the schema table is lost; if the program can still open the copy, "
                     "Document::purge restores it"));
    }
    Json values = Json::array();
    for (const DamagedValue& value : damage->values) {
      constexpr std::array k_parts{"value", "unknown_keys", "rest"};
      values.push(Json::object()
                      .set("path", value.path)
                      .set("part", k_parts[static_cast<std::size_t>(value.part)])
                      .set("count", value.count));
      sink.add(aside(Severity::error, word::damaged_value, 0, "dropped " + describe(value)));
    }
    report_.detail.set("damaged_values", std::move(values))
        .set("damaged_value_count", std::uint64_t{damage->values.size()})
        .set("dropped", true);
    damage_ = *std::move(damage);
    if (!store_) {
      return {};
    }
    VARVE_TRY(store_->commit(damage_->repair));
    // Otherwise the loss of a header or of the journal's end would bring the damage back.
    if (source_.taken.lost_data_pages() == 0 && damage_->values.empty() &&
        damage_->from_backup.empty()) {
      return {};
    }
    return StoreCore::of(*store_).flush_to_both_slots();
  }

  static std::string describe(const DamagedValue& value) {
    const std::string path = value.path.empty() ? "the root" : value.path;
    if (value.part == DamagedValue::Part::unknown_keys) {
      return "entries of " + path + " whose keys are lost (at most " + std::to_string(value.count) +
             ")";
    }
    return value.part == DamagedValue::Part::rest ? path + " and all elements after it" : path;
  }

  // What becomes of every page.
  Result<void> take_pages() {
    VARVE_ASSIGN(const auto ranges, salvaged_ranges(source_, journal_));
    return report_ranges(ranges, *source_.stored, source_.stored_bytes, output_, report_);
  }

  // The bytes get a new checksum, so they come from a page that was verified after it was read.
  Result<void> read(std::span<std::byte> out, std::uint64_t offset) {
    while (!out.empty()) {
      VARVE_TRY(load_page(offset / k_page_bytes));
      const auto from = base::ByteSpan(page_).subspan(offset % k_page_bytes);
      const std::size_t size = std::min(out.size(), from.size());
      std::ranges::copy(from.first(size), out.begin());
      out = out.subspan(size);
      offset += size;
    }
    return {};
  }

  Result<void> load_page(std::uint64_t number) {
    if (page_number_ == number) {
      return {};
    }
    page_.resize(k_page_bytes);
    if (number < k_slot_count) {  // short contents are stored in the header itself
      std::ranges::copy(world_.slots.bytes[number], page_.begin());
      if (const auto& mend = source_.mended[number]) {
        page_[mend->offset] = mend->value;
      }
    } else {
      VARVE_TRY(model::reader_of(*source_.file)(page_, number * k_page_bytes));
      if (!decode_page(page_)) {
        return changed_while_read(*source_.file, number * k_page_bytes);
      }
    }
    page_number_ = number;
    return {};
  }

  io::FileSystem& files_;
  const SalvageSource& source_;
  const World& world_;
  const SalvageRequest& request_;
  model::SalvageOutput* output_;
  SalvageReport& report_;
  std::unique_ptr<Store> store_;
  Transaction transaction_;
  std::uint64_t waiting_bytes_ = 0;
  SalvagedJournal journal_;
  std::uint64_t hole_bytes_ = 0;
  std::optional<ValueDamage> damage_;
  base::Bytes page_;
  std::optional<std::uint64_t> page_number_;  // of page_
};

// A purge or a migration begins its file at a later, even epoch, which shows pruning that the
// document's own writer has replaced the file. A salvage keeps that sign unless it does harm.
Result<std::uint64_t> first_epoch_of_copy(io::FileSystem& files, const SalvageSource& source,
                                          const SalvageRequest& request, SalvageReport report) {
  const World& world = source.taken.world;
  if (source.mended[world.slot]) {
    return 0;  // a writer that missed this header may have reused its journal without a trace
  }
  const std::uint64_t first =
      decode_record_count(world.slots.slot[world.slot], world.slots.bytes[world.slot]).since_epoch;
  if (first == 0 || first == world.header.epoch || first % k_slot_count != 0) {
    return 0;
  }
  FindingList ignored(0);
  VARVE_TRY(Salvage(files, source, request, nullptr, report).run(ignored));
  return model::announces_harm(report) ? 0 : first;
}

// Also if only the correction of a header shows it.
Result<bool> needs_newer_reader(const io::File& file) {
  VARVE_ASSIGN(Slots slots, read_slots(file));
  mend_slots(slots);
  return slots.governing &&
         slots.slot[*slots.governing].header.min_reader_version > k_reader_version;
}

// A verification sees neither what a correction reveals, nor what a lost header has led to.
Result<void> refuse_hidden_newer_data(const SalvageSource& source) {
  if (std::ranges::none_of(source.taken.world.slots.slot, [](const Slot& slot) {
        return slot.valid() && has_newer_version(slot.header);
      })) {
    return {};
  }
  bool has_newer = false;
  model::FindingTap newer(
      nullptr, [&has_newer](const Finding& finding) { has_newer = has_newer || finding.is_newer; });
  const Policy policy = Policy::report(newer);
  for (const Generation generation : std::set{Generation::newer, source.load.generation}) {
    LoadRequest load = source.load;
    load.generation = generation;
    VARVE_ASSIGN(const auto world, load_world(*source.file, load, policy));
    if (world) {
      VARVE_ASSIGN(const Journal journal, read_journal(*source.file, *world, load, policy, {}));
      VARVE_ASSIGN(const bool hides, may_hide_newer_state(*source.file, *world, journal));
      has_newer = has_newer || hides;
    }
  }
  return has_newer ? refuse_newer_data(source.file->path()) : Result<void>();
}

}  // namespace

Result<SalvageReport> salvage_store(io::FileSystem& files, const std::string& path,
                                    const SalvageRequest& request, FindingSink& findings) {
  OpenOptions open;
  open.threads = request.threads;
  open.max_memory_bytes = request.max_memory_bytes;
  open.options = request.options;
  VARVE_ASSIGN(const auto view, View::open(files, path, open));
  VARVE_ASSIGN(const bool has_spans, is_typed_span_file(view->file(), request.max_memory_bytes));
  if (!has_spans) {
    view->keep_world();
  }
  VerifyRequest verify;
  verify.threads = request.threads;
  model::ReadingJudge given(&findings);
  std::string limit;
  bool has_newer = false;
  model::FindingTap newer(
      &given, [&has_newer](const Finding& finding) { has_newer = has_newer || finding.is_newer; });
  model::FindingTap limits = watch_limits(newer, limit);
  VARVE_ASSIGN(const VerifyReport verified, view->verify(verify, limits));
  if (!limit.empty()) {
    return fail(ErrorCode::limit, word::limit, limit, path);
  }
  VARVE_ASSIGN(const bool needs_newer, needs_newer_reader(view->file()));
  if (has_newer || needs_newer) {
    return refuse_newer_data(path);
  }
  if (verified.verdict == Verdict::unknown) {
    return fail(ErrorCode::unsupported, "unsupported",
                "this build does not understand the file, so none of it can be verified", path);
  }
  if (has_spans) {
    return salvage_span_file(files, path, view->file(), request, verified.verdict, findings);
  }
  // A copy in the wrong dialect would be clean and have other records, so the caller must ask for
  // it.
  if (!request.target.empty() && !request.options.contains("dialect")) {
    VARVE_ASSIGN(const model::OtherReading* const required,
                 model::required_reading(format(), files, path, request, given));
    if (required != nullptr) {
      return fail(ErrorCode::invalid_argument, "usage", model::advice_to_use(*required), path);
    }
  }
  VARVE_ASSIGN(const SalvageSource source, open_salvage_source(files, path, request, *view));
  VARVE_TRY(refuse_hidden_newer_data(source));
  return model::salvage_with(
      files, request, model::LostAndFound::beside, {}, findings,
      [&](model::SalvageOutput* output, FindingSink& sink) -> Result<SalvageReport> {
        SalvageReport report;
        report.path = path;
        report.format = "kladde";
        report.verdict = verified.verdict;
        std::uint64_t first_epoch = 0;
        if (output != nullptr) {
          VARVE_ASSIGN(first_epoch, first_epoch_of_copy(files, source, request, report));
        }
        VARVE_TRY(Salvage(files, source, request, output, report).run(sink, first_epoch));
        // Once another header governs, a writer may use the pages again that were copied from.
        VARVE_ASSIGN(const auto governing, governing_epoch(*source.file));
        if (governing != source.governing) {
          return changed_while_read(*source.file, 0);
        }
        return report;
      });
}

}  // namespace varve::kladde
