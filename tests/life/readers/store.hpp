// SPDX-License-Identifier: MIT OR Apache-2.0
// A store that lives through appends, seals, compactions, retention, backups, restores, salvages
// and kills, with a model of every record that it has had.
#pragma once

#include <gmock/gmock.h>
#include <sys/wait.h>

#include <csignal>
#include <fstream>
#include <map>
#include <random>
#include <set>

#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/segment_file.hpp"
#include "model/cursor.hpp"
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
  LifeStore(std::string kind_name, std::uint64_t seed) : kind(std::move(kind_name)), random(seed) {
    WriteRequest request;
    if (is_jss()) {
      fs::create_directory(path);
    } else if (kind == "tay2") {
      request.options["format-version"] = "2";
    }
    EXPECT_TRUE(format.init(files, path, request));
    epoch_ = epoch();
  }

  bool is_jss() const { return format.name() == "jss"; }
  bool is_sparse() const { return kind == "feed"; }
  std::uint64_t below(std::uint64_t bound) { return random() % bound; }

  // One random operation. Returns its name.
  std::string step() {
    using Operation = void (LifeStore::*)();
    static const std::pair<const char*, Operation> operations[] = {
        {"append", &LifeStore::append},  {"append", &LifeStore::append},
        {"append", &LifeStore::append},  {"append", &LifeStore::append},
        {"append", &LifeStore::append},  {"kill", &LifeStore::kill},
        {"seal", &LifeStore::seal},      {"seal", &LifeStore::seal},
        {"seal", &LifeStore::seal},      {"compact", &LifeStore::compact},
        {"retain", &LifeStore::retain},  {"retain", &LifeStore::retain},
        {"backup", &LifeStore::backup},  {"restore", &LifeStore::restore},
        {"salvage", &LifeStore::salvage}};
    const auto& [name, operation] = operations[below(std::size(operations))];
    (this->*operation)();
    ++done_[name];
    if (below(2) == 0) {
      let_time_pass();
    }
    return name;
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
    const auto segments =
        model::read_extent(*format.open(files, path, {}).value()).value().segments;
    return static_cast<std::size_t>(std::ranges::count_if(log.records, [&](const LifeRecord& one) {
      return !segments.empty() && one.number <= segments.back().last;
    }));
  }
  // The rows of this store, or of a copy.
  std::vector<std::string> read(const std::string& store) const {
    const auto view = format.open(files, store, {.threads = 1, .options = {}}).value();
    LineCollector rows(*view);
    FindingList findings;
    EXPECT_EQ(view->scan({}, rows, findings).value().verdict, Verdict::clean);
    return std::move(rows.lines);
  }
  static std::uint64_t seq_of(const std::string& line) { return std::stoull(line.substr(7)); }
  // For the message of a failure.
  std::string text() const {
    std::string out = "records (c: compacted, x: lost):";
    for (const LifeRecord& record : log.records) {
      out += ' ' + std::to_string(record.number);
      out += record.fate == Fate::present ? "" : record.fate == Fate::lost ? "x" : "c";
    }
    return out;
  }

  const std::string kind;
  std::mt19937_64 random;
  const Format& format = *find_format(kind == "feed" ? "jss" : kind == "tay2" ? "tay" : kind);
  io::FileSystem& files = io::posix_file_system();
  ScratchDirectory scratch;
  const std::string path = scratch / "store";
  LifeLog log;

 private:
  using Fate = LifeRecord::Fate;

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
    EXPECT_GE(lines.size(), known.size());
    for (std::size_t at = 0; at < std::min(known.size(), lines.size()); ++at) {
      known[at]->line = lines[at];
    }
    for (std::size_t at = known.size(); at < lines.size(); ++at) {
      const std::uint64_t number = format.has_seq() ? seq_of(lines[at]) : log.records.size();
      log.records.push_back({++ids_, number, Fate::present, lines[at]});
    }
    return lines.size() - known.size();
  }
  // The rows of a jss archive that are gone get this fate. Only rows at `place` may be gone.
  void observe_absent(Fate fate, const std::string& place = {}) {
    std::set<std::uint64_t> seqs;
    for (const std::string& line : read(path)) {
      seqs.insert(seq_of(line));
    }
    for (LifeRecord* record : present()) {
      record->fate = seqs.contains(record->number) ? Fate::present : fate;
      EXPECT_TRUE(record->fate == Fate::present || block_of(record->line).starts_with(place))
          << "lost, although only " << place << " was touched: " << record->line;
      record->was_compacted = record->was_compacted || record->fate == Fate::compacted;
    }
    EXPECT_EQ(observe(), 0U);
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
  // Change detection distrusts files that were written in the last seconds.
  void let_time_pass() const {
    const auto long_ago = fs::file_time_type::clock::now() - std::chrono::hours(1);
    fs::last_write_time(path, long_ago);
    if (fs::is_directory(path)) {
      for (const auto& entry : fs::recursive_directory_iterator(path)) {
        fs::last_write_time(entry, long_ago);
      }
    }
  }
  void close() {
    if (appender_) {
      EXPECT_TRUE(std::exchange(appender_, nullptr)->close());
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
  static bool write(Appender& appender, const std::vector<std::string>& lines) {
    return std::ranges::all_of(lines, [&](const std::string& line) {
      return appender.append_line(line) && appender.sync();
    });
  }
  void append() {
    if (!appender_) {
      appender_ = format.open_appender(files, path, {}).value();
      observe_flush();
    }
    const std::vector<std::string> lines = new_lines();
    EXPECT_TRUE(write(*appender_, lines));
    EXPECT_GE(observe(), lines.size());
  }
  // A writer dies after its records were acknowledged.
  void kill() {
    close();
    const std::vector<std::string> lines = new_lines();
    const pid_t child = ::fork();
    if (child == 0) {
      const auto appender = format.open_appender(files, path, {.threads = 1, .options = {}});
      if (appender && write(**appender, lines)) {
        std::raise(SIGKILL);
      }
      ::_exit(1);
    }
    int status = 0;
    EXPECT_TRUE(::waitpid(child, &status, 0) == child && WIFSIGNALED(status));
    observe_flush();
    observe();
  }

  void seal() {
    close();
    std::ignore = format.seal(files, path, {});
  }
  void compact() {
    close();
    if (kind == "tay" || (kind != "kladde" && present().empty())) {
      return;  // a Store v1 has no compaction
    }
    EXPECT_TRUE(format.compact(files, path, {}));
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
      EXPECT_TRUE(
          jss::record_removed_segment(*directory, {segments.front().number, max_seq}, name));
    }
    EXPECT_TRUE(directory->remove_file(name));
    observe_absent(Fate::lost, name);
  }
  void drop_oldest_records() {
    const std::vector<LifeRecord*> records = present();
    const std::size_t count = 1 + below(records.size() - 1);
    const auto journal = arena::Journal::open(files, path, {}).value();
    arena::Position position = journal->end().position;
    position.offset = number_after(records[count]->line, "\"global\":");
    EXPECT_TRUE(journal->drop_before(position));
    for (std::size_t at = 0; at < count; ++at) {
      records[at]->fate = Fate::lost;
    }
    log.predecessor.reset();
    EXPECT_EQ(observe(), 0U);
  }
  static std::uint64_t number_after(const std::string& line, const std::string& key) {
    return std::stoull(line.substr(line.rfind(key) + key.size()));
  }

  void backup() {
    close();
    fs::remove_all(scratch / "backup");
    EXPECT_TRUE(format.backup(files, path, scratch / "backup", {}));
    saved_ = log;
  }
  void restore() {
    close();
    if (saved_) {
      fs::remove_all(path);
      // Unlike fs::copy, this keeps the holes of an arena's segments.
      EXPECT_EQ(run_command({"cp", "-r", scratch / "backup" / "store", path}).exit_code, 0);
      for (LifeRecord& saved : saved_->records) {
        const auto now = std::ranges::find(log.records, saved.id, &LifeRecord::id);
        saved.was_compacted |= now != log.records.end() && now->was_compacted;
      }
      log = *saved_;
      epoch_ = epoch();
      EXPECT_EQ(observe(), 0U);
    }
  }

  // Corrupts a record that is not the last one, and replaces the store with its salvage.
  void salvage() {
    close();
    const std::vector<LifeRecord*> records = present();
    if (records.size() < 3) {
      return;
    }
    const std::size_t before = below(records.size() - 2);
    LifeRecord& victim = *records[before];
    victim.lost_unindexed = is_jss() && &victim >= log.records.data() + sealed_end();
    const auto [file, offset] = place_of(victim.line);
    std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
    const int byte = bytes.seekg(static_cast<std::streamoff>(offset)).get();
    bytes.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ 0x55)).flush();
    const RunResult salvaged = run_tool({"salvage", "--replace", path});
    EXPECT_LE(salvaged.exit_code, 2) << salvaged.err;
    if (kind == "arena") {
      EXPECT_EQ(read(path).size(), records.size() - 1) << "only the corrupt frame may be lost";
    } else if (kind == "tay") {
      EXPECT_GE(read(path).size(), before) << "the records before the corrupt one are intact";
    }
    if (is_jss()) {
      observe_absent(Fate::lost, block_of(victim.line));
    } else if (std::exchange(epoch_, epoch()) != epoch() || kind == "arena" ||
               records.size() != log.records.size()) {
      rewritten(false);  // a new kladde file forgets the folded records, even in an equal epoch
    } else {
      // The log was cut before the corrupt record, as a restore would cut it.
      log.records.resize(std::min(log.records.size(), read(path).size()));
      EXPECT_EQ(observe(), 0U);
    }
  }
  // A byte inside the stored record.
  std::pair<fs::path, std::uint64_t> place_of(const std::string& line) const {
    if (kind == "kladde") {
      return {path, number_after(line, "\"page\":") * 4096 + number_after(line, "\"offset\":") + 2};
    }
    if (is_jss()) {
      const fs::path file = fs::path(path) / line.substr(line.rfind("seg_"), 18);
      const std::string bytes = read_file(file);
      std::size_t at = 0;
      for (std::uint64_t block = 0; block <= number_after(line, "\"block\":"); ++block) {
        at = bytes.find("\x28\xB5\x2F\xFD", at + 1);
      }
      return {file, at + 24};
    }
    // The only directory with segments is that of the live generation or epoch.
    const std::string name = kind == "arena" ? "seg_0.bin" : segment_name_of(line);
    for (const auto& entry : fs::recursive_directory_iterator(path)) {
      if (entry.path().filename() == name && !entry.path().string().contains("lost+found")) {
        return {entry.path(), number_after(line, "\"offset\":") + 40};
      }
    }
    ADD_FAILURE() << "no file " << name;
    return {};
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
};

}  // namespace varve::test
