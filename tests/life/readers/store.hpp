// SPDX-License-Identifier: MIT OR Apache-2.0
// A store of any format that lives through appends, seals, compactions, retention, backups,
// restores, damage and kills, with a model of every record that it has had.
#pragma once

#include <format>

#include "base/bytes.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/segment_file.hpp"
#include "model/cursor.hpp"
#include "tests/life/life_repair.hpp"
#include "tests/support.hpp"
#include "varve/arena.hpp"
#include "varve/store.hpp"

namespace varve::test {

struct LifeRecord {
  enum class Fate : std::uint8_t { present, compacted, lost };
  std::uint64_t id = 0;      // unique in the whole life
  std::uint64_t number = 0;  // its sequence number, or its place in the numbering
  Fate fate = Fate::present;
  std::string line = {};        // as `cat` prints it now
  bool was_compacted = false;   // at some time; a restore may have undone it
  bool lost_unindexed = false;  // to a salvage that had no index for its block
};

// The records of one numbering. A rewrite of the log starts another.
struct LifeLog {
  std::uint64_t numbering = 0;
  std::vector<LifeRecord> records = {};
  // The numbering that a compaction replaced, with its records, if the store can still know them.
  std::optional<std::uint64_t> predecessor = {};
  std::vector<LifeRecord> predecessor_records = {};
};

// Collects rendered rows.
class LineCollector final : public BatchSink {
 public:
  explicit LineCollector(StoreView& view) : view_(view) {}
  Result<bool> consume(Batch batch) override {
    std::string text;
    view_.render(Face::log, batch, {}, text);
    for (std::string& line : lines_of(text)) {
      lines.push_back(std::move(line));
    }
    return !one_batch;
  }
  std::vector<std::string> lines;
  bool one_batch = false;

 private:
  StoreView& view_;
};

class LifeStore {
 public:
  // `kind`: a format's name; "tay2" for a Store v2; "feed" for a jss archive with sparse numbers.
  LifeStore(ProductLife& own_life, std::string kind_name)
      : life(own_life), kind(std::move(kind_name)) {
    WriteRequest request = writing();
    must(files.add_directory(is_jss() ? path : "/data"));
    if (kind == "tay2") {
      request.options["format-version"] = "2";
    }
    must(format.init(files, path, request), "init");
    epoch_ = epoch();
  }

  bool is_jss() const { return format.name() == "jss"; }
  bool is_sparse() const { return kind == "feed"; }
  bool is_damaged() const { return !hurt_.empty(); }
  // The ids of the records that the present damage may have touched.
  const std::set<std::uint64_t>& hurt() const { return hurt_; }

  std::vector<ProductLife::Step> steps() {
    // The damage stays until the operator needs the store for something that it prevents.
    const auto step = [this](const char* name, unsigned weight, void (LifeStore::*operation)()) {
      return ProductLife::Step{name, weight, [=, this] {
                                 const bool is_possible =
                                     !is_damaged() || operation == &LifeStore::restore ||
                                     (operation == &LifeStore::append && takes_appends_);
                                 if (is_possible) {
                                   (this->*operation)();
                                   ++done_[name];
                                 } else if (life.one_in(2)) {
                                   repair();
                                 }
                               }};
    };
    const auto mark = [this](std::size_t back) {
      return [=, this] { mark_ = log.records.size() - back; };
    };
    return {
        step("append", 5, &LifeStore::append),
        step("kill", 1, &LifeStore::kill),
        step("seal", 3, &LifeStore::seal),
        step("compact", 1, &LifeStore::compact),
        step("retain", 2, &LifeStore::retain),
        step("backup", 1, &LifeStore::backup),
        step("restore", 1, &LifeStore::restore),
        step("harm", 1, &LifeStore::harm_any),
        {"harm the mark", 0, [this] { harm(marked(), {}); }},
        {"mark the last record", 0, mark(1)},
        {"mark the next record", 0, mark(0)},
        {"delete the marked segment", 0, [this] { harm(marked(), {DamageKind::missing_file}); }},
        {"empty the marked segment", 0, [this] { harm(marked(), {DamageKind::emptied_file}); }},
        {"repair", 0, [this] { repair(); }}};
  }
  // How many operations so far have had one of these names.
  int done(std::string_view names) const {
    int count = 0;
    for (const auto& [name, times] : done_) {
      count += names.contains(name) ? times : 0;
    }
    return count;
  }

  // The number of the log's records up to the end of its last sealed segment.
  std::size_t sealed_end() const {
    if (is_damaged()) {
      return sealed_end_at_damage_;
    }
    const auto segments =
        model::read_extent(*format.open(files, path, {}).value()).value().segments;
    return static_cast<std::size_t>(std::ranges::count_if(log.records, [&](const LifeRecord& one) {
      return !segments.empty() && one.number <= segments.back().last;
    }));
  }
  // The rows of this store, or of a copy.
  std::vector<std::string> read(const std::string& store) const {
    const auto view = must(format.open(files, store, {.threads = 1, .options = {}}), "opening");
    LineCollector rows(*view);
    FindingList findings;
    ScanRequest request;
    request.threads = 1;
    const Verdict verdict = must(view->scan(request, rows, findings), "reading").verdict;
    VARVE_RULE(model, verdict == Verdict::clean || (is_damaged() && store == path),
               std::format("{} is {}", store, to_text(verdict)));
    return std::move(rows.lines);
  }
  std::vector<std::string> present_lines() const {
    std::vector<std::string> lines;
    for (const LifeRecord& record : log.records) {
      if (record.fate == Fate::present) {
        lines.push_back(record.line);
      }
    }
    return lines;
  }
  static std::uint64_t seq_of(const std::string& line) { return std::stoull(line.substr(7)); }
  // For the message of a failure.
  std::string text() const {
    std::string out = "records (c: compacted, x: lost, !: hurt):";
    for (const LifeRecord& record : log.records) {
      out += ' ' + std::to_string(record.number);
      out += record.fate == Fate::present ? "" : record.fate == Fate::lost ? "x" : "c";
      out += hurt_.contains(record.id) ? "!" : "";
    }
    return out;
  }

  ProductLife& life;
  const std::string kind;
  const Format& format = *find_format(kind == "feed" ? "jss" : kind == "tay2" ? "tay" : kind);
  io::SimulatedFileSystem& files = life.disk;
  const std::string path = "/data/store";
  LifeLog log;

 private:
  using Fate = LifeRecord::Fate;

  static constexpr const char* k_backup = "/backup";

  std::uint64_t below(std::uint64_t bound) { return life.below(bound); }
  WriteRequest writing() const {
    return {.environment = &life.environment, .threads = 1, .options = {}};
  }

  std::vector<LifeRecord*> present() {
    std::vector<LifeRecord*> out;
    for (LifeRecord& record : log.records) {
      if (record.fate == Fate::present) {
        out.push_back(&record);
      }
    }
    return out;
  }

  // Rows after the known ones are new. Returns their number.
  std::size_t observe() {
    const std::vector<std::string> lines = read(path);
    const std::vector<LifeRecord*> known = present();
    VARVE_RULE(model, lines.size() >= known.size(), "the store has lost records");
    for (std::size_t at = 0; at < std::min(known.size(), lines.size()); ++at) {
      known[at]->line = lines[at];
    }
    for (std::size_t at = known.size(); at < lines.size(); ++at) {
      const std::uint64_t number = format.has_seq() ? seq_of(lines[at]) : log.records.size();
      log.records.push_back({++ids_, number, Fate::present, lines[at]});
    }
    return lines.size() - known.size();
  }
  void observe_no_more() {
    VARVE_RULE(one_meaning, observe() == 0, "the store has gained records");
  }
  // The same as observe() for an archive that lacks some known rows.
  std::size_t observe_past_damage() {
    const std::size_t before = log.records.size();
    for (const std::string& line : read(path)) {
      if (seq_of(line) > log.records.back().number) {
        log.records.push_back({++ids_, seq_of(line), Fate::present, line});
      }
    }
    return log.records.size() - before;
  }
  // The rows of a jss archive that are gone get this fate. Only rows at `place` may be gone.
  void observe_absent(Fate fate, const std::string& place = {}) {
    std::set<std::uint64_t> seqs;
    for (const std::string& line : read(path)) {
      seqs.insert(seq_of(line));
    }
    for (LifeRecord* record : present()) {
      record->fate = seqs.contains(record->number) ? Fate::present : fate;
      VARVE_RULE(repair_works,
                 record->fate == Fate::present || block_of(record->line).starts_with(place),
                 "lost, although only " + place + " was touched: " + record->line);
      record->was_compacted = record->was_compacted || record->fate == Fate::compacted;
    }
    observe_no_more();
  }
  static std::string block_of(const std::string& line) {
    return line.substr(line.rfind("seg_"), 18) + " block " +
           std::to_string(number_after(line, "\"block\":")) + ';';
  }
  void rewritten(bool compacted) {
    LifeLog next{++ids_};
    if (compacted) {
      next.predecessor = log.numbering;
      next.predecessor_records = log.records;
    }
    log = std::move(next);
    observe();
    // After a restore, an arena can be rewritten to the same records under the same numbers again.
    if (kind == "arena") {
      const auto first = model::read_extent(*format.open(files, path, {}).value()).value().first;
      const LifeLog& same = rewrites_.try_emplace({first, read(path)}, log).first->second;
      log.numbering = same.numbering;
      log.records = same.records;
    }
  }

  std::uint64_t epoch() const {
    const Json plan = format.open(files, path, {}).value()->plan({}).value();
    const Json* const found = plan.find("epoch");
    return found != nullptr ? *found->as_uint64() : 0;
  }
  // Opening, closing and compacting a kladde file can fold its journal into the state.
  void observe_flush() {
    if (std::exchange(epoch_, epoch()) != epoch()) {
      for (LifeRecord* record : present()) {
        record->fate = Fate::lost;
      }
    }
  }
  void close() {
    if (appender_) {
      must(std::exchange(appender_, nullptr)->close(), "closing");
      observe_flush();
    }
  }

  std::vector<std::string> new_lines() {
    std::vector<std::string> lines(1 + below(4));
    std::uint64_t seq = log.records.empty() ? 0 : log.records.back().number;
    for (std::string& line : lines) {
      const std::string id = std::to_string(++ids_);
      seq += 1 + (kind == "feed" ? below(3) * 5 : 0);
      if (!is_jss()) {
        line = format.probe_record(probes_++, id + "-life").value().line;
        continue;
      }
      // Drawn one by one, because compilers differ in the order of a sum's operands.
      const std::string key = std::to_string(below(12));
      const char* const account = below(3) == 0 ? "a" : "b";
      line = R"({"seq":)" + std::to_string(seq) + R"(,"witnessed_at":)" +
             std::to_string(1'783'000'000'000'000 + ids_) + R"(,"kind":"update","did":"did:plc:)" +
             account + R"(","collection":"a.b.c","rev":")" + id + R"(","rkey":"k)" + key +
             R"(","record":{"id":)" + id + "}}";
    }
    return lines;
  }
  void append() {
    if (!appender_) {
      appender_ = must(format.open_appender(files, path, writing()), "opening the writer");
      observe_flush();
    }
    const std::vector<std::string> lines = new_lines();
    for (const std::string& line : lines) {
      must(appender_->append_line(line), "appending");
      must(appender_->sync(), "syncing");
    }
    VARVE_RULE(model, (is_damaged() ? observe_past_damage() : observe()) >= lines.size(),
               "an acknowledged record cannot be read");
  }
  // A writer dies after its records were acknowledged.
  void kill() {
    close();
    append();
    life.crash(false, 0, [] {}, [this] { appender_.reset(); });
    observe_flush();
    observe();
  }

  void seal() {
    close();
    std::ignore = format.seal(files, path, writing());
  }
  void compact() {
    close();
    if (kind == "tay" || (kind != "kladde" && present().empty())) {
      return;  // a Store v1 has no compaction
    }
    must(format.compact(files, path, writing()), "compacting");
    if (kind == "kladde") {
      observe_flush();
      return;
    }
    epoch_ = epoch();
    is_jss() ? observe_absent(Fate::compacted) : rewritten(true);
  }

  void retain() {
    close();
    if (is_jss()) {
      remove_oldest_segment();
    } else if (kind == "arena" && present().size() > 1) {
      drop_oldest_records();
    }
  }
  void remove_oldest_segment() {
    const auto directory = files.open_directory(path).value();
    const auto segments = jss::list_segments(*directory).value();
    if (segments.size() < 3) {
      return;
    }
    const std::string& name = segments.front().name;
    const auto file =
        jss::SegmentFile::adopt(directory->open_file(name, io::OpenMode::read).value(), name);
    const std::uint64_t max_seq = jss::read_head(**file).value().header.max_seq;
    // Dense numbers must be judged correctly also after a plain `rm`.
    if (kind == "feed" && max_seq != 0) {
      must(jss::record_removed_segment(*directory, {segments.front().number, max_seq}, name));
    }
    must(directory->remove_file(name));
    observe_absent(Fate::lost, name);
  }
  void drop_oldest_records() {
    const std::vector<LifeRecord*> records = present();
    const std::size_t count = 1 + below(records.size() - 1);
    arena::JournalOptions options;
    options.environment = &life.environment;
    const auto journal = must(arena::Journal::open(files, path, options));
    arena::Position position = journal->end().position;
    position.offset = number_after(records[count]->line, "\"global\":");
    must(journal->drop_before(position));
    for (std::size_t at = 0; at < count; ++at) {
      records[at]->fate = Fate::lost;
    }
    log.predecessor.reset();
    observe_no_more();
  }
  static std::uint64_t number_after(const std::string& line, const std::string& key) {
    return std::stoull(line.substr(line.rfind(key) + key.size()));
  }

  void backup() {
    close();
    std::ignore = files.erase(k_backup);
    must(format.backup(files, path, k_backup, writing()), "the backup");
    saved_ = log;
    rewrites_at_backup_ = done("compact restore retain salvage");
  }
  // As `cp -r` does, which leaves no trace of the old store.
  void restore() {
    close();
    if (!saved_) {
      return;
    }
    must(files.erase(path));
    copy(std::string(k_backup) + "/store", path);
    for (LifeRecord& saved : saved_->records) {
      const auto now = std::ranges::find(log.records, saved.id, &LifeRecord::id);
      saved.was_compacted |= now != log.records.end() && now->was_compacted;
    }
    log = *saved_;
    end_damage();
    epoch_ = epoch();
    observe_no_more();
  }
  // Unlike copy_from(), this keeps the holes of an arena's segments.
  void copy(const std::string& from, const std::string& to) {
    if (const auto directory = files.open_directory(from)) {
      must(files.add_directory(to));
      for (const io::DirectoryEntry& entry : must((*directory)->list())) {
        copy(from + '/' + entry.name, to + '/' + entry.name);
      }
      return;
    }
    const auto source = must(files.open_file(from, io::OpenMode::read));
    const auto target = must(files.open_file(to, io::OpenMode::create_exclusive));
    std::vector<std::byte> page(io::simulated::k_page_bytes);
    for (auto at = must(source->next_data(0)); at;
         at = must(source->next_data(*at + page.size()))) {
      must(target->write_at(std::span(page).first(must(source->read_at(page, *at))), *at));
    }
    must(target->truncate(must(source->identity()).size_bytes));
  }

  // Damage is to a record that is not one of the last two.
  void harm_any() {
    close();
    const std::size_t count = present().size();
    if (count < 3) {
      return;
    }
    // Fewer readers have passed a recent record.
    const std::size_t index =
        life.one_in(2) ? below(count - 2) : count - 3 - below(std::min<std::size_t>(count - 2, 6));
    harm(index, life.one_in(2) ? k_all_damage : std::vector<DamageKind>());
    // Damage to a document's journal or to an archive's last block can look like the end.
    if (kind == "kladde" || hurt_.contains(present().back()->id) || life.one_in(4)) {
      repair();
    }
  }
  // The index among the present records of the first from the mark on.
  std::size_t marked() const {
    return static_cast<std::size_t>(
        std::ranges::count(std::span(log.records).first(mark_), Fate::present, &LifeRecord::fate));
  }
  // One of `kinds` befalls the record's segment if its neighbours show its bounds. Otherwise a byte
  // of the record changes.
  void harm(std::size_t index, const std::vector<DamageKind>& kinds) {
    close();
    const std::vector<LifeRecord*> records = present();
    LifeRecord& victim = *records.at(index);
    victim_ = index;
    sealed_end_at_damage_ = is_jss() ? sealed_end() : 0;
    const bool is_sealed = &victim < log.records.data() + sealed_end_at_damage_;
    victim.lost_unindexed = is_jss() && !is_sealed;
    const auto [file, offset] = place_of(victim.line);
    const std::string name = io::split_path(file).name;
    const bool is_wide = !kinds.empty() && kind == "jss" && !records.front()->line.contains(name) &&
                         !records.back()->line.contains(name);
    if (is_wide) {
      life.damage(file, kinds);
      // A server lists only sealed segments, so its list cannot show that the last one is gone.
      if (!files.identity_of(file)) {
        sealed_end_at_damage_ = sealed_end();
      }
    } else {
      std::byte byte{};
      must(must(files.open_file(file, io::OpenMode::read))->read_at({&byte, 1}, offset));
      byte ^= std::byte{0x55};
      must(files.rot(file, offset, {&byte, 1}));
      life.count_damage({DamageKind::flipped_bit, file, offset, offset + 1});
    }
    damaged_place_ = is_wide ? name : is_jss() ? block_of(victim.line) : "";
    takes_appends_ = is_sealed && !is_wide;
    hurt_ = {victim.id};
    for (const LifeRecord* record : records) {
      if (is_jss() && block_of(record->line).starts_with(damaged_place_)) {
        hurt_.insert(record->id);
      }
    }
  }
  void end_damage() {
    hurt_.clear();
    life.set_situation("damage", false);
    for (const std::string& name : files.paths("/data")) {
      if (name.starts_with("store.")) {
        std::ignore = files.erase("/data/" + name);  // the original
      }
    }
  }

  // The lives of a queue and of a document have the other repairs of those formats.
  void run_a_repair() {
    if (life.uses_repair && (is_jss() || kind == "arena")) {
      const bool fills =
          is_jss() && saved_ && rewrites_at_backup_ == done("compact restore retain salvage");
      const RepairRun run = run_repair(life, {path, fills ? k_backup : ""});
      VARVE_RULE(repair_works, run.end != RepairRun::End::refused, run.printed.text());
    } else {
      const Printed salvaged = life.varve({"salvage", "--replace", "--skip-unreadable", path});
      VARVE_RULE(repair_works, salvaged.exit_code <= 2, salvaged.text());
    }
  }
  // The log's epoch and first number, unless damage hides them.
  std::optional<std::pair<std::uint64_t, std::uint64_t>> stated_numbering() const {
    const auto view = format.open(files, path, {});
    const auto extent = view ? model::read_extent(**view) : std::unexpected(view.error());
    if (!extent) {
      return std::nullopt;
    }
    return std::pair(extent->epoch, extent->first);
  }
  void repair() {
    if (!is_damaged()) {
      return;
    }
    close();
    const std::size_t count = present().size();
    const auto numbering = kind == "kladde" ? stated_numbering() : std::nullopt;
    life.note_outcome("repaired");
    run_a_repair();
    end_damage();
    ++done_["salvage"];
    const std::size_t left = read(path).size();
    VARVE_RULE(repair_works, kind != "arena" || left == count - 1,
               "only the corrupt frame may be lost");
    VARVE_RULE(repair_works, kind != "tay" || left >= victim_,
               "the records before the corrupt one are intact");
    if (is_jss()) {
      observe_absent(Fate::lost, damaged_place_);
    } else if (numbering && numbering == stated_numbering() && left == count) {
      // The salvage has corrected the byte, so each record keeps its number.
      epoch_ = epoch();
      observe_no_more();
    } else if (std::exchange(epoch_, epoch()) != epoch() || kind == "arena" ||
               count != log.records.size() || (numbering && numbering != stated_numbering())) {
      // A new kladde file forgets the folded records and skips their numbers, even in an equal
      // epoch.
      rewritten(false);
    } else {
      // The log was cut before the corrupt record, as a restore would cut it.
      log.records.resize(std::min(log.records.size(), left));
      observe_no_more();
    }
  }
  // A byte inside the stored record.
  std::pair<std::string, std::uint64_t> place_of(const std::string& line) const {
    if (kind == "kladde") {
      return {path, number_after(line, "\"page\":") * 4096 + number_after(line, "\"offset\":") + 2};
    }
    if (is_jss()) {
      const std::string file = path + '/' + line.substr(line.rfind("seg_"), 18);
      const std::string bytes(base::as_text(must(files.get(file))));
      std::size_t at = 0;
      for (std::uint64_t block = 0; block <= number_after(line, "\"block\":"); ++block) {
        at = bytes.find("\x28\xB5\x2F\xFD", at + 1);
      }
      return {file, at + 24};
    }
    // The only directory with segments is that of the live generation or epoch.
    const std::string name = kind == "arena" ? "seg_0.bin" : segment_name_of(line);
    for (const std::string& file : life.files_below(path)) {
      if (file.ends_with('/' + name) && !file.contains("lost+found")) {
        return {file, number_after(line, "\"offset\":") + 40};
      }
    }
    break_rule(Rule::model, "no file " + name);
  }
  static std::string segment_name_of(const std::string& line) {
    const std::string id = std::to_string(number_after(line, "\"segment\":"));
    return std::string(20 - id.size(), '0') + id + ".tay";
  }

  std::unique_ptr<Appender> appender_;
  std::optional<LifeLog> saved_;
  std::map<std::pair<std::uint64_t, std::vector<std::string>>, LifeLog> rewrites_;
  std::map<std::string, int> done_;
  std::uint64_t ids_ = 0;
  std::uint64_t probes_ = 0;
  std::uint64_t epoch_ = 0;
  int rewrites_at_backup_ = 0;
  std::size_t mark_ = 0;  // an index of the log's records

  // Of the present damage.
  std::set<std::uint64_t> hurt_;
  std::size_t victim_ = 0;     // an index of the present records
  std::string damaged_place_;  // in an archive, what block_of() starts with
  std::size_t sealed_end_at_damage_ = 0;
  bool takes_appends_ = false;
};

}  // namespace varve::test
