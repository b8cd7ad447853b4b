// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/salvaged_places.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/log/record_index.hpp"
#include "base/assert.hpp"
#include "base/format.hpp"
#include "io/publish.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::arena {

SalvagedPlaces::SalvagedPlaces(const StoreMap& map, const std::vector<PlaceFile>& places)
    : map_(map) {
  const std::uint64_t first = map.first_number();
  for (const PlaceFile& file : places) {
    if (!file.is_valid() || file.fence->is_void) {
      continue;
    }
    const std::uint64_t number = file.number_in(map.live_name);
    if (number < std::min(file.fence->floor, first)) {
      continue;  // its error must outlast the salvage
    }
    Consumer& consumer = consumers_.emplace_back(Consumer{file.name, file.path()});
    consumer.was_moved_back =
        file.saved->fence != file.fence->serial && file.fence->ceiling < file.saved->number;
    if (number <= first) {
      consumer.is_settled = true;
    } else if (file.saved->truncations > truncations_of(map.live_name).count()) {
      settle_at_start(consumer);
    } else {
      consumer.ordinal = number - first_record_number(map.live_name);
      consumer.crc_before = number == file.saved->number ? file.saved->crc_before : 0;
    }
  }
}

void SalvagedPlaces::settle_here(Consumer& consumer) const {
  consumer.is_settled = true;
  consumer.passed = kept_;
  consumer.passed_crc = kept_crc_;
  consumer.repeats = 0;
}

void SalvagedPlaces::settle_at_start(Consumer& consumer) {
  consumer.is_settled = true;
  consumer.passed = 0;
  consumer.repeats = UINT64_MAX;
}

// A consumer whose place lies before `ordinal` stays where the last counted loss has left it.
void SalvagedPlaces::continue_at(std::uint64_t ordinal) {
  for (Consumer& consumer : consumers_) {
    if (!consumer.is_settled && consumer.ordinal <= ordinal) {
      consumer.is_settled = true;
      consumer.repeats = std::min(consumer.repeats, kept_ - consumer.passed);
    }
  }
  next_ = ordinal;
  is_counted_ = true;
}

void SalvagedPlaces::begin_segment(std::size_t position) {
  if (consumers_.empty()) {
    return;
  }
  const std::uint32_t number = map_.segments[position].number;
  if (number != (position == 0 ? 0 : map_.segments[position - 1].number + 1)) {
    pass_loss(k_some_records);
  }
  if (const auto stored = is_counted_ ? std::nullopt : stored_start_of(map_, number)) {
    continue_at(*stored);
  }
}

void SalvagedPlaces::pass_frame(LogPlace place, const FrameHeader& header, bool is_kept) {
  if (!is_counted_ && place == map_.start.place && map_.start.ordinal != 0) {
    continue_at(map_.start.ordinal);
  }
  if (is_kept) {
    ++kept_;
    kept_crc_ = header.crc32;
  }
  // After a loss, a batch's mark is read as the nearest count that it can stand for.
  constexpr std::uint32_t k_max_lost_frames = 1U << 16U;
  const std::uint32_t count =
      last_ ? count_within(header.seq, last_->seq + 1, next_ ? 0 : k_max_lost_frames) : header.seq;
  if (!next_ && last_) {
    if (const std::uint32_t step = count - last_->seq; step != 0 && step < k_backwards_seqs) {
      next_ = last_->ordinal + step;
    }
  }
  if (!next_) {
    last_.reset();
    return;
  }
  last_ = {*next_, count};
  ++*next_;
  for (Consumer& consumer : consumers_) {
    if (consumer.is_settled || consumer.ordinal != *next_) {
      continue;
    }
    if (consumer.crc_before == 0 ? is_counted_ : consumer.crc_before == header.crc32) {
      settle_here(consumer);
    } else if (is_counted_) {
      settle_at_start(consumer);
    }
  }
}

void SalvagedPlaces::pass_loss(const Loss& loss) {
  if (!loss.any() && loss.hidden == 0) {
    return;
  }
  const std::optional<std::uint64_t> before = is_counted_ ? next_ : std::nullopt;
  for (Consumer& consumer : consumers_) {
    if (before && !consumer.is_settled) {
      VARVE_ASSERT(consumer.ordinal > *before);
      consumer.passed = kept_;
      consumer.passed_crc = kept_crc_;
      consumer.repeats = consumer.ordinal - *before;
    }
  }
  if (const auto after = loss.ordinal_after(before); after && after >= before) {
    continue_at(*after);
  } else {
    next_.reset();
    is_counted_ = false;
  }
}

void SalvagedPlaces::finish() {
  for (Consumer& consumer : consumers_) {
    if (!consumer.is_settled && is_counted_) {
      settle_at_start(consumer);
    }
    consumer.repeats = std::min(consumer.repeats, kept_ - consumer.passed);
  }
}

void SalvagedPlaces::state_consequences(SalvageReport& report) const {
  Json::Array doubtful;
  std::uint64_t most = 0;
  std::uint64_t exact = 0;
  for (const Consumer& consumer : consumers_) {
    if (consumer.repeats != 0) {
      doubtful.emplace_back(consumer.name);
      most = std::max(most, consumer.repeats);
    } else if (!consumer.was_moved_back) {
      ++exact;
    }
  }
  if (!doubtful.empty()) {
    std::string message =
        base::format("the position of {} is in doubt, so {} repeats up to {}",
                     doubtful.size() == 1 ? "consumer " + *doubtful.front().as_text()
                                          : model::count_of(doubtful.size(), "consumer"),
                     doubtful.size() == 1 ? "it" : "each", model::count_of(most, "record"));
    model::add_consequence(report,
                           model::consequence_of("records_repeat", model::Bound::at_most, most,
                                                 std::move(message), std::move(doubtful)));
  }
  if (exact != 0) {
    model::add_consequence(
        report, model::consequence_of(
                    "consumers_stay", model::Bound::exact, exact,
                    base::format("each {}consumer keeps its position among the surviving records",
                                 exact != consumers_.size() ? "other " : "")));
  }
}

Result<std::vector<std::string>> SalvagedPlaces::write(io::Directory& arena,
                                                       std::uint64_t first) const {
  std::vector<std::string> paths;
  std::unique_ptr<io::Directory> directory;
  for (const Consumer& consumer : consumers_) {
    if (consumer.passed == 0) {
      continue;
    }
    if (!directory) {
      VARVE_TRY(arena.make_directory(k_consumers_directory, 0700));
      VARVE_ASSIGN(directory, arena.open_directory(k_consumers_directory));
    }
    VARVE_ASSIGN(const auto file, directory->open_file(io::split_path(consumer.path).name,
                                                       io::OpenMode::create_exclusive));
    VARVE_TRY(
        reset_place(*file, {.number = first + consumer.passed, .crc_before = consumer.passed_crc}));
    VARVE_TRY(file->sync());
    paths.push_back(consumer.path);
  }
  if (directory) {
    VARVE_TRY(directory->sync());
    VARVE_TRY(arena.sync());
  }
  return paths;
}

}  // namespace varve::arena
