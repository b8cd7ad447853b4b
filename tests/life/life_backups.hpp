// SPDX-License-Identifier: MIT OR Apache-2.0
// The nightly backups of a life, and what pruning owes them whatever the format:
//
// - It spares the last intact copy of a side file that the store has lost (rule 3). The model takes
//   each file for irreplaceable unless it knows why it is not, so it needs no list of the
//   product's.
// - Otherwise --keep-last holds, and nothing warns, unless the store has lost something since the
//   backup in question was made (rule 6).
#pragma once

#include "tests/life/product_life.hpp"

namespace varve::test {

class LifeBackups {
 public:
  static constexpr const char* k_directory = "/backups";

  LifeBackups(ProductLife& life, std::string format, std::string store, std::uint64_t keep_last)
      : life_(life), format_(std::move(format)), store_(std::move(store)), keep_last_(keep_last) {}

  // The paths of the backups, oldest first.
  std::vector<std::string> all() const;
  std::vector<std::string> verified() const;
  // The store inside one of them.
  std::string store_in(const std::string& backup) const {
    return backup + store_.substr(store_.rfind('/'));
  }

  // One night's `backup --into`. `is_healthy`: the model knows of no fault in the store.
  Printed back_up(bool is_healthy, const Printed::Command& more = {});
  // Whether the store has lost something since that backup, or a limit hides that it has not. The
  // latter counts as a use of the limit, so ask this last in a rule.
  bool precedes_loss(const std::string& backup) const;
  // The same without counting.
  bool may_precede_loss(const std::string& backup) const {
    return before_loss_.contains(backup) || limit_of_.contains(backup);
  }

  // The store has lost something that the present backups may have.
  void note_loss();
  // Because of this entry of limits.txt, the present backups may look as if it had.
  void note_apparent_loss(const std::string& limit);
  // It is a loss if a repair ruled one out, by the consequences in its JSON.
  void note_doubt(std::string_view report) {
    if (report.contains(R"("harm":"lost")") || report.contains(R"("harm":"wrong")")) {
      note_loss();
    }
  }
  // Runs `harm`, which damages the file at `path` unless it returns nullopt.
  std::optional<Damage> watch(const std::string& path,
                              const std::function<std::optional<Damage>()>& harm);
  // The store's writer has replaced its file, which ends any damage without a repair.
  void note_rewrite();
  // The operator has finished. It is a loss if a damaged side file is not as it was.
  void end_damage();
  // The archive has the events of these gaps after all, so no backup is kept for their lines.
  void set_outdated_gaps(std::set<std::string> ids) { outdated_gaps_ = std::move(ids); }

  // Every file of the store must be in its format's table of entries, and a side file needs a role.
  void check_names() const;

 private:
  std::set<std::string> warned_of(const std::string& store) const;
  bool is_intact_in(const std::string& backup, const std::string& part) const;
  std::set<std::string> lost_parts() const;
  void check_owed_copy(const std::string& part, const Printed& night) const;
  bool has_verified_copy(const std::string& part) const;
  void check_surplus(const Printed& night);
  std::optional<std::string> content_of(const std::string& path) const;

  ProductLife& life_;
  const std::string format_;
  const std::string store_;
  const std::uint64_t keep_last_;
  std::set<std::string> before_loss_;
  std::map<std::string, std::string> limit_of_;   // by backup; see note_apparent_loss()
  std::set<std::string> before_repair_;           // that lost nothing
  std::optional<io::FileIdentity> seen_damaged_;  // the store, when a backup did not verify
  // By a side file's path in the store: what it was before its damage, until that ends; and all
  // that damage has ever made of it.
  std::map<std::string, std::optional<std::string>> undamaged_;
  std::map<std::string, std::set<std::string>> spoiled_;
  std::set<std::string> outdated_gaps_;
};

}  // namespace varve::test
