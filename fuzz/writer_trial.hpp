// SPDX-License-Identifier: MIT OR Apache-2.0
// One writing verb over a store that may be hurt. It may refuse; but no row that could be read goes
// away, a clean store stays clean, a rehearsal changes nothing, and what is acknowledged is there.
#pragma once

#include <algorithm>
#include <set>
#include <sstream>
#include <string>
#include <utility>

#include "fuzz/require.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/store.hpp"

namespace varve::fuzz {

class WriterTrial {
 public:
  WriterTrial(const Format& format, io::SimulatedFileSystem& files, std::string path,
              const OpenOptions& options)
      : format_(format),
        files_(files),
        path_(std::move(path)),
        options_(options),
        probe_(format.probe_record(77'777, "77777-appended").value()) {
    request_.environment = &environment_;
    request_.threads = 1;
    request_.max_memory_bytes = options.max_memory_bytes;
    request_.options = options.options;
  }

  // `choice`: any number; says which verb.
  void run(std::size_t choice) {
    switch (choice % 5) {
      case 0:
        return upkeep(&Format::recover, lasting_face());
      case 1:
        return upkeep(&Format::seal, lasting_face());
      case 2:
        return upkeep(&Format::compact, Face::state);
      case 3:
        return append();
      default:
        return backup();
    }
  }

 private:
  struct Sight {
    bool clean = false;
    std::multiset<std::string> rows;
  };

  struct TextSink final : BatchSink {
    TextSink(const StoreView& of, Face which) : view(of), face(which) {}
    Result<bool> consume(Batch batch) override {
      view.render(face, batch, {}, text);
      return true;
    }
    const StoreView& view;
    Face face;
    std::string text;
  };

  // Where rows stay until a compaction. A kladde journal is emptied by every flush; a bare arena
  // has no state.
  Face lasting_face() const { return format_.name() == "kladde" ? Face::state : Face::log; }

  Sight see(Face face) const {
    Sight sight;
    const auto view = format_.open(files_, path_, options_);
    if (!view) {
      return sight;
    }
    FindingList findings;
    VerifyRequest verify;
    verify.threads = 1;
    const auto report = (*view)->verify(verify, findings);
    sight.clean = report && report->verdict == Verdict::clean;
    ScanRequest scan;
    scan.face = face;
    scan.threads = 1;
    scan.max_memory_bytes = options_.max_memory_bytes;
    scan.options = options_.options;
    TextSink sink(**view, face);
    (void)(*view)->scan(scan, sink, findings);
    std::istringstream lines(std::move(sink.text));
    for (std::string line; std::getline(lines, line);) {
      sight.rows.insert(std::move(line));
    }
    return sight;
  }

  static void require_no_worse(const Sight& before, const Sight& after) {
    require(std::ranges::includes(after.rows, before.rows));
    require(after.clean || !before.clean);
  }

  void upkeep(decltype(&Format::recover) verb, Face face) {
    const std::uint64_t untouched = files_.hash();
    const Sight before = see(face);
    WriteRequest rehearsal = request_;
    rehearsal.dry_run = true;
    (void)(format_.*verb)(files_, path_, rehearsal);
    require(files_.hash() == untouched);
    (void)(format_.*verb)(files_, path_, request_);
    if (files_.hash() != untouched) {
      const Sight after = see(face);
      require_no_worse(before, after);
      require(!before.clean || after.rows.size() == before.rows.size());
    }
  }

  bool append_probe() {
    const auto opened = format_.open_appender(files_, path_, request_);
    if (!opened) {
      return false;
    }
    Appender& appender = **opened;
    const bool acknowledged =
        appender.append_line(probe_.line) && appender.end_of_input() && appender.sync();
    (void)appender.close();
    return acknowledged;
  }

  void append() {
    const Sight before = see(lasting_face());
    const bool acknowledged = append_probe();
    const Sight after = see(lasting_face());
    require_no_worse(before, after);
    require(!acknowledged || std::ranges::any_of(after.rows, [this](const std::string& row) {
      return row.contains(probe_.shows);
    }));
  }

  void backup() {
    const std::string target = "/lost/copy";
    const std::uint64_t untouched = files_.hash();
    const bool copied = format_.backup(files_, path_, target, request_).has_value();
    require(copied || !see(lasting_face()).clean);
    (void)files_.erase(target);
    require(files_.hash() == untouched);
  }

  const Format& format_;
  io::SimulatedFileSystem& files_;
  std::string path_;
  const OpenOptions& options_;
  ProbeRecord probe_;
  io::FixedEnvironment environment_;
  WriteRequest request_;
};

}  // namespace varve::fuzz
