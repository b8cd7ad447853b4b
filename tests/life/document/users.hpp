// SPDX-License-Identifier: MIT OR Apache-2.0
// The writer and the reader in the life of a document, and the model that judges them.
#pragma once

#include <algorithm>
#include <array>

#include "io/disk_reserve.hpp"
#include "kladde/codec/codec.hpp"
#include "tests/life/document/earlier_writer.hpp"
#include "tests/life/exceptions.hpp"
#include "tests/life/life_backups.hpp"
#include "varve/kladde_document.hpp"

namespace varve::test {

// In some lives, many values are equal. They start with this tag.
inline constexpr std::string_view k_common_tag = "<equal>";

struct Shop {
  std::map<std::string, std::string> stock;
  std::vector<std::string> orders;
  VARVE_KLADDE_STRUCT(Shop, stock, orders)
  bool operator==(const Shop&) const = default;

  std::uint64_t entries() const { return stock.size() + orders.size(); }
  // Those that are unique.
  std::set<std::string> payloads() const {
    std::set<std::string> out(orders.begin(), orders.end());
    for (const auto& [key, value] : stock) {
      out.insert(value);
    }
    std::erase_if(out, [](const std::string& one) { return one.starts_with(k_common_tag); });
    return out;
  }
};
using ShopDocument = kladde::Document<Shop>;

inline constexpr const char* k_shop = "/shop";
inline constexpr const char* k_nightly = LifeBackups::k_directory;
inline constexpr std::uint64_t k_page = 4096;
inline constexpr std::size_t k_tag_bytes = 7;

inline bool is_among(const Shop& shop, const std::vector<Shop>& states) {
  return std::ranges::find(states, shop) != states.end();
}

// `earlier` writes as earlier_writer.hpp does.
enum class ShopWriter : std::uint8_t { current, earlier };

class DocumentUsers : public ProductLife {
 protected:
  DocumentUsers(std::uint64_t seed, ShopWriter writer)
      : ProductLife(seed),
        is_earlier_(writer == ShopWriter::earlier),
        opens_as_earlier_(is_earlier_ || seed % 5 == 1),
        repeats_values_(seed % 4 == 0) {
    options_.journal_budget_pages = one_of(std::array{1U, 3U, 64U});
    options_.inline_bytes = one_of(std::array{0U, 64U, 64U});
    options_.punch_holes = one_in(4);
    options_.threads = 1;
    options_.defer_sync = opens_as_earlier_ || seed % 3 == 0;
    keep_last_ = 1 + below(3);
    nightly_.emplace(*this, "kladde", k_shop, keep_last_);
  }

  // The writer.

  bool is_damaged() const { return during("damage"); }
  void expect_reason_for(const Error& error) {
    tell("fails: " + error.message);
    VARVE_RULE(model,
               is_damaged() || disk.died() || (during("full disk") && io::is_out_of_space(error)),
               "the writer failed without a reason: " + error.text());
  }

  // Excuses a value that lacks only changes from a journal that damage has hit.
  bool excuse_journal_loss(const Shop& value) {
    return journal_hit_ && is_among(value, since_flush_) && excuse("damaged journal");
  }
  // Whether a power failure has taken the changes that led from one value to the other.
  bool was_undone(const Shop& later, const Shop& earlier) const {
    return std::ranges::any_of(unsynced_, [&](const std::vector<Shop>& values) {
      return std::find(std::ranges::find(values, earlier), values.end(), later) != values.end();
    });
  }
  // Whether it is the current value, or that one with changes back that a power failure had taken.
  bool has_every_change(const Shop& value) const {
    return is_among(value, possible_) || was_undone(value, possible_.back());
  }
  // The store has been written to, which may erase the traces of these losses.
  void blur(std::set<std::string>& losses) { untraceable_.merge(std::exchange(losses, {})); }

  // The file has no version, because storing one would move the bytes that a kept story damages.
  Result<ShopDocument> open_shop(bool exists) {
    if (!is_earlier_ && exists && opens_as_earlier_) {
      return earlier_writer::open<Shop>(disk, k_shop, options_);
    }
    if (!is_earlier_) {
      return exists ? ShopDocument::open(disk, k_shop, options_)
                    : ShopDocument::create(disk, k_shop, {}, options_);
    }
    if (!exists) {
      VARVE_TRY(earlier_writer::create<Shop>(disk, k_shop));
    }
    return earlier_writer::open<Shop>(earlier_files_, k_shop, options_);
  }

  void open_writer() {
    if (writer_) {
      return;
    }
    const bool existed = disk.identity_of(k_shop).has_value();
    const bool lacks_journal = is_damaged() && lacks_journal_of_backup();
    auto opened = open_shop(existed);
    if (is_damaged() && !is_replaced_ && has_repeated_a_flush()) {
      note("repeated a flush");
      nightly_->note_apparent_loss("repeated flush");
    }
    if (is_damaged() && opened && is_one_epoch_behind_its_backup()) {
      nightly_->note_apparent_loss(std::string(k_known_failure_prefix) + "lost twin header");
    }
    if (!existed && disk.identity_of(k_shop)) {
      note_outcome("created");
      nightly_->note_loss();  // no file shows what its predecessor had, even if that was nothing
      become({}, true);
    }
    if (!opened) {
      VARVE_RULE(model, is_damaged() || disk.died() || !existed,
                 "the document does not open: " + opened.error().text());
      return expect_reason_for(opened.error());
    }
    note("opened");
    if (lacks_journal) {  // a loss even if the value is the same, because the changes cancel out
      note("lost the journal of a backup");
      nightly_->note_loss();
    }
    writer_ = *std::move(opened);
    const Shop value = must(writer_->root().get());
    if (!is_among(value, possible_)) {
      VARVE_RULE(one_meaning, is_among(value, past_), "the writer has a value that never was");
      const bool is_told =
          !must(writer_->status()).lost_header.empty() || excuse_journal_loss(value);
      VARVE_RULE(loss_is_told, is_told, "the writer went back to an older value without a word");
      note_outcome("went back");
      hidden_ = possible_;
      shown_instead_ = value;
    }
    become(value, false);
  }

  // Each payload repeats a tag of its own, so that any page that has a part of it shows that.
  std::string payload() {
    const std::string tag = repeats_values_ && one_in(2)
                                ? std::string(k_common_tag)
                                : '<' + std::to_string(100'000 + ++payloads_).substr(1) + '>';
    std::string out = tag;
    for (std::uint64_t repeats = one_in(3) ? below(one_in(20) ? 900 : 60) : below(5); repeats > 0;
         --repeats) {
      out += tag;
    }
    return out;
  }

  Result<void> save_whole(Shop& model, const std::string& key) {
    if (!one_in(3) || model.stock.erase(key) == 0) {
      model.stock[key] = payload();
    }
    const auto place = model.orders.begin() + std::ptrdiff_t(below(model.orders.size() + 1));
    if (one_in(3)) {
      model.orders.insert(place, payload());
    } else if (place != model.orders.end() && one_in(4)) {
      model.orders.erase(place);
    }
    return writer_->root().set(model);
  }

  Result<void> edit(Shop& model) {
    const auto stock = writer_->root().field(&Shop::stock);
    const auto orders = writer_->root().field(&Shop::orders);
    const std::string key = "key " + std::to_string(below(90));
    if (!is_earlier_ && one_in(4)) {
      return save_whole(model, key);
    }
    switch (below(8)) {
      case 0:
        model.stock.erase(key);
        VARVE_TRY(stock.erase(key));
        return {};
      case 1:
        return orders.push_back(model.orders.emplace_back(payload()));
      case 2:
        if (!model.orders.empty()) {
          model.orders.erase(model.orders.begin());
          return orders.erase(0);
        }
        [[fallthrough]];
      default:
        model.stock[key] = payload();
        return is_earlier_ ? earlier_writer::put(stock, key, model.stock[key])
                           : stock.put(key, model.stock[key]);
    }
  }

  void change(std::uint64_t edits) {
    open_writer();
    if (!writer_) {
      return;
    }
    Shop next = possible_.back();
    const auto done = writer_->transact([&]() -> Result<void> {
      for (std::uint64_t i = 0; i < edits; ++i) {
        VARVE_TRY(edit(next));
      }
      return {};
    });
    if (!done) {
      expect_reason_for(done.error());
      if (!is_damaged() && !disk.died()) {
        return;  // a full disk leaves the document unchanged, and usable
      }
      writer_.reset();
    } else {
      possible_.clear();
    }
    past_.push_back(next);
    since_flush_.push_back(next);
    possible_.push_back(next);
    if (done && !options_.defer_sync) {
      undurable_.clear();
    }
    undurable_.push_back(std::move(next));
    blur(unless_overtaken_);
  }

  // The epoch and checksum of the newest valid header; zeros without one.
  std::pair<std::uint64_t, std::uint32_t> header_at(const std::string& path) {
    base::Bytes bytes = disk.get(path).value_or(base::Bytes());
    bytes.resize(kladde::k_slot_count * k_page);
    std::pair<std::uint64_t, std::uint32_t> newest;
    for (unsigned number = 0; number < kladde::k_slot_count; ++number) {
      const kladde::Slot slot =
          kladde::decode_slot(number, std::span(bytes).subspan(number * k_page, k_page));
      if (slot.valid() && slot.header.epoch >= newest.first) {
        newest = {slot.header.epoch, slot.stored_crc};
      }
    }
    return newest;
  }
  std::uint64_t epoch_at(const std::string& path) { return header_at(path).first; }
  // Whether the last backup has another header of the file's epoch.
  bool has_repeated_a_flush() {
    const std::vector<std::string> all = nightly_->verified();
    return !all.empty() && epoch_at(all.back() + k_shop) == epoch_at(k_shop) &&
           header_at(all.back() + k_shop) != header_at(k_shop);
  }
  bool is_one_epoch_behind_its_backup() {
    const std::vector<std::string> all = nightly_->verified();
    return !all.empty() && epoch_at(all.back() + k_shop) == epoch_at(k_shop) + 1 &&
           !has_journal(all.back() + k_shop);
  }
  // Whether the file has the header of the last backup, but none of that backup's journal.
  bool lacks_journal_of_backup() {
    const std::vector<std::string> all = nightly_->verified();
    return !all.empty() && header_at(all.back() + k_shop) == header_at(k_shop) &&
           has_journal(all.back() + k_shop) && !has_journal();
  }
  // Whether a repair has left the file at an earlier epoch than a backup has.
  bool looks_like_an_older_copy() {
    return is_replaced_ && std::ranges::any_of(nightly_->all(), [&](const std::string& backup) {
             return epoch_at(backup + k_shop) > epoch_at(k_shop);
           });
  }

  Result<void> call_writer(Result<void> (ShopDocument::*call)()) {
    if (is_earlier_ && call == &ShopDocument::purge) {
      return earlier_writer::purge(earlier_files_, *writer_, writer_->root().field(&Shop::stock),
                                   options_);
    }
    if (is_earlier_ && call == &ShopDocument::close) {
      return earlier_writer::close(*writer_);
    }
    return (*writer_.*call)();
  }

  void upkeep(Result<void> (ShopDocument::*call)()) {
    open_writer();
    if (!writer_) {
      return;
    }
    if (call == &ShopDocument::purge && looks_like_an_older_copy()) {
      nightly_->note_apparent_loss("salvage and purge");
    }
    const std::uint64_t inode = inode_of_shop();
    const std::uint64_t epoch = epoch_at(k_shop);
    if (const auto done = call_writer(call); !done) {
      expect_reason_for(done.error());
      writer_.reset();
    } else if (call != &ShopDocument::compact) {
      undurable_ = possible_;
      if (!is_damaged() && epoch_at(k_shop) != epoch) {
        before_flush_ = std::exchange(since_flush_, possible_);
        flushed_epoch_ = epoch_at(k_shop);
      }
    }
    blur(unless_overtaken_);
    if (call == &ShopDocument::purge) {
      blur(unless_purged_);
      is_purged_ = true;
      note_any_rewrite(inode);
    }
  }

  bool has_journal(const std::string& path = k_shop) {
    const Json info = varve({"info", "--json", path}).json();
    return number_at(info, "detail.journal_transactions").value_or(0) != 0;
  }
  std::uint64_t inode_of_shop() {
    return disk.identity_of(k_shop).value_or(io::FileIdentity()).inode;
  }
  // A disk that has died shows neither the file nor the backups.
  void note_any_rewrite(std::uint64_t earlier_inode) {
    if (!disk.died() && inode_of_shop() != earlier_inode) {
      nightly_->note_rewrite();
    }
  }

  void close_writer() {
    if (writer_) {
      upkeep(&ShopDocument::close);
    }
    writer_.reset();
  }

  void crash_writer() {
    const bool power_fails = one_in(2);
    const auto work = [&] {
      change(1 + below(30));
      if (one_in(2)) {
        upkeep(one_of(std::array{&ShopDocument::flush, &ShopDocument::close, &ShopDocument::purge,
                                 &ShopDocument::compact}));
      }
    };
    const bool existed = disk.identity_of(k_shop).has_value();
    const std::uint64_t inode = inode_of_shop();
    crash(power_fails, 8, work, [&] {
      writer_.reset();
      if (power_fails) {
        reader_.reset();
      }
    });
    note_any_rewrite(inode);
    // A flush does not sync its header. Without that header, its changes are in the journal again.
    if (power_fails && epoch_at(k_shop) < flushed_epoch_) {
      since_flush_.insert(since_flush_.end(), before_flush_.begin(), before_flush_.end());
    }
    if (power_fails) {
      possible_ = unsynced_.emplace_back(undurable_);
      is_quiet_ = false;
      // A backup may have a flush that was not durable, which shows only when it is to be pruned.
      unquiet_nights_ = keep_last_;
      nightly_->note_apparent_loss("backup before a power failure");
    }
    if (!existed) {
      nightly_->note_loss();
    }
    if (!existed && disk.identity_of(k_shop) && !is_among({}, possible_)) {
      become({}, true);
    }
    if (!is_damaged() && disk.identity_of(k_shop)) {
      const Shop value = must(value_at(k_shop));
      VARVE_RULE(model, is_among(value, possible_), "the crash lost an acknowledged change");
      possible_ = {value};
      if (power_fails) {
        undurable_ = possible_;
      }
    }
  }

  // The store now has this value. What it has lost by that, the backups owe it.
  void become(const Shop& value, bool is_replaced) {
    std::set<std::string> lost = possible_.back().payloads();
    for (const Shop& other : possible_) {
      std::erase_if(lost, [has = other.payloads()](const auto& one) { return !has.contains(one); });
    }
    // A salvage has recovered what the writer had passed over, and with it the erasures.
    if (is_replaced && is_among(value, hidden_)) {
      for (const std::string& one : shown_instead_.payloads()) {
        lost.erase(one);
      }
    }
    for (const std::string& one : lost) {
      // One that only older backups have was erased, and has returned by a power failure.
      if (!backups_.empty() && backups_.rbegin()->second.contains(one)) {
        (is_replaced ? unless_purged_ : unless_overtaken_).insert(one);
      }
    }
    for (const std::string& one : value.payloads()) {
      owed_.erase(one);
      unless_overtaken_.erase(one);
      unless_purged_.erase(one);
      untraceable_.erase(one);
    }
    if (possible_ != std::vector{value}) {
      nightly_->note_loss();
    }
    if (is_replaced) {
      overread_.reset();
      // A salvage of the older world puts the last flush's changes into the journal again.
      if (has_journal()) {
        std::ranges::copy(before_flush_, std::back_inserter(since_flush_));
      }
    } else if (reader_ && journal_hit_ && !is_among(value, possible_)) {
      overread_ = {epoch_at(k_shop), possible_};
      overread_->second.push_back(must(reader_->root().get()));
    }
    is_replaced_ = is_replaced_ || is_replaced;
    is_quiet_ = is_quiet_ && !is_replaced && is_among(value, possible_);
    possible_ = undurable_ = {value};
    since_flush_.push_back(value);
    if (!is_among(value, past_)) {
      past_.push_back(value);
    }
  }

  // Readers.

  Result<ShopDocument> open_reader(const std::string& path) {
    kladde::StoreOptions options = options_;
    options.read_only = true;
    return ShopDocument::open(disk, path, options);
  }
  Result<Shop> value_at(const std::string& path) {
    VARVE_ASSIGN(auto document, open_reader(path));
    return document.root().get();
  }

  void refresh() {
    const auto update = [&]() -> Result<void> {
      if (reader_) {
        VARVE_TRY(reader_->refresh());
      } else {
        VARVE_ASSIGN(reader_, open_reader(k_shop));
      }
      return {};
    };
    const auto done = update();
    VARVE_RULE(model, done || is_damaged() || !disk.identity_of(k_shop),
               "the reader failed: " + done.error().text());
    if (reader_) {
      const Shop value = must(reader_->root().get());
      const auto keeps_lost_changes = [&] {
        return overread_ && is_among(value, overread_->second) &&
               overread_->first == epoch_at(k_shop) && excuse("reader of a damaged journal");
      };
      VARVE_RULE(one_meaning,
                 is_among(value, done && !is_damaged() ? possible_ : past_) || keeps_lost_changes(),
                 "the reader has another value than the writer");
    }
  }

  const bool is_earlier_;
  const bool opens_as_earlier_;  // a program of 0.9 may still meet the file
  earlier_writer::FilesWithoutDirectorySyncs earlier_files_{disk};
  const bool repeats_values_;
  kladde::StoreOptions options_;
  std::uint64_t keep_last_ = 1;
  std::optional<LifeBackups> nightly_;  // always set
  std::uint64_t payloads_ = 0;
  std::optional<ShopDocument> writer_;
  std::optional<ShopDocument> reader_;

  std::vector<Shop> possible_{Shop()};     // the current value; several after a change that failed
  std::vector<Shop> undurable_{Shop()};    // what a power failure may leave
  std::vector<Shop> since_flush_{Shop()};  // what the loss of the journal may leave
  std::vector<Shop> past_{Shop()};         // every value that the file may have had

  // What the document was when its writer went back to an older value. A salvage may recover that,
  // unless a later change is durable.
  std::vector<Shop> hidden_;
  Shop shown_instead_;

  // The epoch whose journal has lost changes, and the values of a reader that has passed the
  // damage: its own, and the one at that journal's end.
  std::optional<std::pair<std::uint64_t, std::vector<Shop>>> overread_;

  std::vector<std::vector<Shop>> unsynced_;  // what undurable_ was at each power failure
  std::map<std::string, std::vector<Shop>> journal_of_;  // by backup: since_flush_ at that time

  std::vector<Shop> before_flush_;  // what since_flush_ was before the last flush
  std::uint64_t flushed_epoch_ = 0;

  bool journal_hit_ = false;
  bool is_replaced_ = false;  // since the last verified backup
  bool is_purged_ = false;    // likewise

  std::map<std::string, std::set<std::string>> backups_;  // the payloads of the verified ones
  std::set<std::string> owed_;              // lost by the store, and so never to be pruned
  std::set<std::string> unless_overtaken_;  // likewise, if a backup comes before the next write
  std::set<std::string> unless_purged_;     // or before the next purge
  std::set<std::string> untraceable_;       // lost, but that write or purge has come first
  std::uint64_t unquiet_nights_ = 0;
  bool is_quiet_ = true;  // nothing was lost since the last verified backup
};

}  // namespace varve::test
