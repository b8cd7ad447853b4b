// SPDX-License-Identifier: MIT OR Apache-2.0
// The side index in the archive's life. Between the steps it is built, removed, damaged and swapped
// for earlier ones, and lookups must answer as they do in a copy of the archive that has no index.
#pragma once

#include "tests/life/archive/readers.hpp"

namespace varve::test {

class LifeIndex {
 public:
  // Only a life with `is_used` ever has an index.
  LifeIndex(ArchiveNow& archive, bool is_used)
      : now_(archive), life_(archive.life), is_used_(is_used) {
    now_.truth.has_tids_and_replies = is_used;
  }

  static bool owns(const std::string& path) { return path.contains("/varve-index/"); }
  bool is_recorded() { return is_used_ && runs_++ % 3 != 0; }

  void between_steps() {
    if (!is_used_ || !life_.one_in(3)) {
      return;
    }
    switch (life_.below(12)) {
      case 0:
        life_.one_in(3) ? remove() : build_and_crash();
        break;
      case 1:
      case 2:
        build();
        break;
      case 3:
        harm();
        break;
      case 4:
      case 5:
        swap();
        break;
      default:
        look_up();
    }
  }

  // No file is left that has the hashes of a purged record.
  void after_compaction() {
    if (is_used_ && !life_.during("damage")) {
      const Printed verified = life_.varve({"verify", k_life_archive});
      VARVE_RULE(model, !verified.says("index-stale"), verified.text());
      const Printed planned = life_.varve({"index", k_life_archive, "--dry-run", "--json"});
      VARVE_RULE(model, number_at(planned.json(), "detail.removed") == 0U, planned.text());
    }
  }

 private:
  std::vector<std::string> files() {
    std::vector<std::string> found = life_.files_below(k_life_archive);
    std::erase_if(found, [](const std::string& path) { return !owns(path); });
    return found;
  }

  void build() {
    life_.tell("[index]");
    const Printed done = life_.varve({"index", k_life_archive});
    if (life_.during("damage")) {
      return;
    }
    const Printed verified = life_.varve({"verify", k_life_archive});
    VARVE_RULE(repair_works, done.exit_code == 0 && !verified.says("index-"),
               done.text() + verified.text());
    for (const std::string& path : files()) {
      earlier_.emplace_back(path, must(life_.disk.get(path)));
    }
  }
  void build_and_crash() {
    life_.tell("[index, killed]");
    life_.crash(false, 8, [&] { life_.varve({"index", k_life_archive}); }, [] {});
  }
  void remove() {
    life_.tell("[index --remove]");
    const Printed done = life_.varve({"index", k_life_archive, "--remove"});
    VARVE_RULE(model, life_.during("damage") || (done.exit_code == 0 && files().empty()),
               done.text());
  }

  void harm() {
    const std::vector<std::string> found = files();
    if (found.empty() || life_.during("damage")) {
      return;
    }
    const int before = life_.varve({"verify", k_life_archive}).exit_code;
    const std::string path = life_.one_of(found);
    if (life_.damage(path)) {
      life_.set_situation("damage", false);
      life_.note("damaged index");
      const Printed verified = life_.varve({"verify", k_life_archive});
      VARVE_RULE(model, verified.exit_code == before, verified.text());
      look_up();
    }
  }
  // An index of an earlier generation or history, or that of another segment.
  void swap() {
    if (earlier_.empty()) {
      return;
    }
    const auto& [own_path, bytes] = life_.one_of(earlier_);
    const std::string& path = life_.one_in(2) ? own_path : life_.one_of(earlier_).first;
    if (life_.disk.identity_of(k_life_archive) && life_.disk.get(path) != bytes) {
      life_.tell("[swaps " + path + ']');
      std::ignore = life_.disk.erase(path);
      must(life_.disk.put(path, bytes));
      life_.note("swapped index");
      look_up();
    }
  }

  // An index can spare a lookup the damaged blocks, so the answers are compared only without any.
  void look_up() {
    if (life_.during("damage") || files().empty() || now_.truth.versions.empty()) {
      return;
    }
    io::SimulatedFileSystem bare({.record = false});
    for (const std::string& path : life_.files_below(k_life_archive)) {
      if (!owns(path)) {
        must(bare.put(path, must(life_.disk.get(path))));
      }
    }
    const std::string subject = life_.one_of(now_.truth.versions).first;
    const std::string did = subject.starts_with("at://") ? Repositories::did_of(subject) : subject;
    const auto query = [](const std::string& text) {
      return Printed::Command{"sql", k_life_archive, "--json", "--allow-gap", text};
    };
    const Printed::Command commands[] = {
        {"get", k_life_archive, subject, "--json", "--allow-gap"},
        query("select uri, seq from posts where uri = '" + subject + "'"),
        query("select uri, seq from posts where did = '" + did + "' order by seq desc limit 3"),
        query("select uri, seq from posts where reply_root_uri = 'at://root/1' order by seq"),
        query("select did, status from accounts where did = '" + did + "'")};
    for (const Printed::Command& command : {commands[0], life_.one_of(commands)}) {
      const Printed with = life_.varve(command);
      const Printed without = life_.varve_on(bare, command);
      VARVE_RULE(one_meaning, with.out == without.out && with.exit_code == without.exit_code,
                 with.text() + without.text());
      if (with.exit_code == 0 && !with.out.empty()) {
        life_.note("indexed " + command[0]);
      }
    }
  }

  ArchiveNow& now_;
  ProductLife& life_;
  bool is_used_;
  std::uint64_t runs_ = 0;  // of the recorder, two thirds of which have --index
  std::vector<std::pair<std::string, std::vector<std::byte>>> earlier_;
};

}  // namespace varve::test
