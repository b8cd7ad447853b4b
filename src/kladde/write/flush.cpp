// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/flush.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <thread>

#include "engine/files/replace_file.hpp"
#include "io/write_back.hpp"
#include "kladde/read/follower_signal.hpp"
#include "kladde/state/id_order.hpp"
#include "kladde/write/fresh_pages.hpp"
#include "kladde/write/page_run.hpp"

namespace varve::kladde {

namespace {

// A follower that misses one flush is not waited for again until it has reached the journal.
void wait_for_followers(const StoreCore& store) {
  constexpr std::chrono::seconds k_max_wait{2};  // four of a follower's longest pauses
  constexpr std::chrono::milliseconds k_pause{5};
  const auto deadline = std::chrono::steady_clock::now() + k_max_wait;
  const std::uint64_t end = store.count.records;
  while (store.signals.held_elsewhere(follower_signal(end - store.journal_records),
                                      follower_signal(end)) &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(k_pause);
  }
}

}  // namespace

Result<void> StoreCore::write_page(PageNumber page, base::ByteSpan bytes) {
  bytes_written += bytes.size();
  return file->write_at(bytes, std::uint64_t{page} * k_page_bytes);
}

Result<void> StoreCore::flush(EndPages end_pages) {
  if (save_lost_header) {
    VARVE_TRY(save_lost_header());
    save_lost_header = nullptr;
  }
  if (waits_for_followers && journal_records > 0) {
    wait_for_followers(*this);
  }
  merge_dense_writes();
  settled();
  Consolidation consolidation;
  if (chosen) {
    consolidation = *std::exchange(chosen, std::nullopt);
  } else if (options.consolidate && !recovering) {
    VARVE_ASSIGN(consolidation,
                 choose_consolidation(*this, Effort::budgeted, work_per_flush(*this), end_pages));
  }
  return Flush(*this, std::move(consolidation)).run();
}

Flush::Flush(StoreCore& store, Consolidation consolidation, FreshPages* fresh)
    : store_(store),
      consolidation_(std::move(consolidation)),
      fresh_pages_(fresh),
      epoch_(store.header.epoch + 1),
      slot_(static_cast<PageNumber>(epoch_ % 2)),
      old_slot_(1 - slot_) {}

Result<void> Flush::run(Check check) {
  if (auto prepared = prepare(); !prepared) {
    store_.space.give_back(taken_);
    return prepared;
  }
  model::SafeChange change{.build = [this] { return write_pages(); },
                           .swap = [this] { return write_slot(); }};
  if (check == Check::read_back) {
    change.verify = [this] { return read_back(); };
  }
  if (auto applied = model::apply_change(change, false); !applied) {
    return store_.poison_on_error(std::unexpected(std::move(applied).error()));
  }
  commit();
  return {};
}

Result<std::vector<PageNumber>> Flush::take(std::size_t count) {
  VARVE_ASSIGN(std::vector<PageNumber> pages, store_.space.take(*store_.file, count));
  taken_.insert(taken_.end(), pages.begin(), pages.end());
  return pages;
}

Result<void> Flush::prepare() {
  choose_dropped();
  PageMap<bool> is_dropped;
  for (const PageNumber page : dropped_pages_) {
    is_dropped[page] = true;
    VARVE_TRY(read_dropped(page));
  }
  sort_by_id(dropped_);
  plan_ = FlushPlanner({store_.options.dialect, store_.options.inline_bytes, store_.state,
                        store_.ledger, dropped_, is_dropped, consolidation_.rewrites})
              .run();
  place_data();
  VARVE_ASSIGN(data_pages_, take(data_page_count_));
  VARVE_TRY(make_statements());
  LayoutRequest request;
  request.dialect = store_.options.dialect;
  request.slot = slot_;
  request.old = &store_.shape;
  request.leaves.reserve(store_.shape.leaves.size());
  std::ranges::set_difference(store_.shape.leaves, dropped_pages_,
                              std::back_inserter(request.leaves));
  if (fresh_pages_ != nullptr) {
    const auto added = request.leaves.insert_range(request.leaves.end(), fresh_pages_->leaves());
    std::ranges::inplace_merge(request.leaves, added);
  }
  request.rebuild = !store_.mixed_tables.empty() || consolidation_.rebuild_interior;
  VARVE_ASSIGN(layout_, lay_out(request, statements_, {payloads_.get(), payload_bytes_},
                                [this](std::size_t count) { return take(count); }));
  old_journal_ = store_.must_flush ? 0 : store_.header.journal_pointer;
  next_journal_ = store_.space.reserve();
  if (const auto filled = store_.space.fill(*store_.file, next_journal_); !filled) {
    store_.space.unreserve(next_journal_);
    store_.space.reserve(store_.header.journal_pointer);
    return filled;
  }
  return {};
}

// The table pages that the new header will not name: the old header always, those whose statements
// decide nothing any more, and those that a consolidation rewrites.
void Flush::choose_dropped() {
  dropped_pages_ = store_.ledger.dead_tables();
  dropped_pages_.insert(store_.mixed_tables.begin(), store_.mixed_tables.end());
  dropped_pages_.insert(consolidation_.tables.begin(), consolidation_.tables.end());
  dropped_pages_.insert(old_slot_);
}

Result<void> Flush::read_dropped(PageNumber page) {
  VARVE_ASSIGN(const base::ByteSpan bytes, store_.checked.page(page));
  const std::size_t at = page < k_slot_count ? k_slot_content_offset : k_content_offset;
  const std::size_t size = base::u16le(bytes.data() + at - 2);
  const auto changed = [&] {
    return fail(
        ErrorCode::damaged, word::page_check,
        "table page " + std::to_string(page) + " has changed since it was last read or written",
        store_.path);
  };
  if (at + size > k_page_bytes) {
    return changed();
  }
  TableDecoder decoder(bytes.subspan(at, size), store_.options.dialect);
  for (;;) {
    const auto child = decoder.next_child();
    if (!child) {
      return changed();
    }
    if (!*child) {
      break;
    }
  }
  while (!decoder.at_end()) {
    Statement taken;
    if (decoder.read_statement(taken)) {
      return changed();
    }
    const bool anchor =
        taken.kind == StatementKind::shrink || taken.kind == StatementKind::tombstone;
    dropped_.push_back(
        {taken.id, taken.offset, anchor ? UINT32_MAX : taken.offset + taken.size, page});
  }
  return {};
}

bool Flush::needs_page(const PlannedContent& content) const {
  return content.kind == PlannedContent::Kind::bytes && content.size > store_.options.inline_bytes;
}

// Packs the bytes that are too long for the table into data pages.
void Flush::place_data() {
  DataPacker packer;
  for (const bool aged : {false, true}) {
    next_aged_ = pieces_.size();
    for (std::uint32_t c = 0; c < plan_.content.size(); ++c) {
      const PlannedContent& whole = plan_.content[c];
      if (whole.aged != aged || !needs_page(whole)) {
        continue;
      }
      for (std::uint32_t done = 0; done < whole.size; done += pieces_.back().size) {
        const DataPacker::Place part = packer.place(whole.size - done);
        pieces_.push_back({c, whole.start + done, part.size, part.page, part.in_page});
      }
    }
  }
  data_page_count_ = packer.page_count();
}

Result<void> Flush::make_statements() {
  statements_.reserve(plan_.ids.size() + plan_.content.size() + data_page_count_);
  payloads_ = std::make_unique_for_overwrite<std::byte[]>(plan_.content.size() *
                                                          store_.options.inline_bytes);
  auto content = plan_.content.begin();
  for (PlannedId& plan : plan_.ids) {
    const std::size_t first = statements_.size();
    for (std::uint32_t i = 0; i < plan.contents; ++i) {
      VARVE_TRY(add_content(plan, *content++));
    }
    add_size(plan);
    plan.statements = static_cast<std::uint32_t>(statements_.size() - first);
  }
  return {};
}

NewStatement& Flush::add_statement(const PlannedId& plan, StatementKind kind, std::uint32_t offset,
                                   std::uint32_t size) {
  NewStatement& out = statements_.emplace_back();
  out.statement.id = plan.id;
  out.statement.kind = kind;
  out.statement.offset = offset;
  out.statement.size = size;
  out.untouched = !plan.touched;
  return out;
}

Result<void> Flush::add_content(const PlannedId& plan, const PlannedContent& content) {
  using enum StatementKind;
  if (content.kind != PlannedContent::Kind::bytes) {
    const StatementKind kind = content.kind == PlannedContent::Kind::ref ? ref : zero;
    add_statement(plan, kind, content.start, content.size).statement.address = content.address;
  } else if (needs_page(content)) {
    std::size_t& piece = content.aged ? next_aged_ : next_new_;
    for (std::uint32_t done = 0; done < content.size; ++piece) {
      const DataPiece& part = pieces_[piece];
      add_statement(plan, ref, part.start, part.size).statement.address =
          content_address(data_pages_[part.page]) + part.in_page;
      done += part.size;
    }
  } else {
    add_statement(plan, in_line, content.start, content.size).statement.address = payload_bytes_;
    const std::size_t end = payload_bytes_ + content.size;
    for (std::uint32_t next = content.first_source; payload_bytes_ < end;) {
      __builtin_prefetch(store_.in_memory(
          plan_.sources[std::min(next + k_prefetch_items, plan_.sources.size() - 1)].address));
      const ByteSource& source = plan_.sources[next];
      VARVE_TRY(store_.read_bytes(source.address, {&payloads_[payload_bytes_], source.size}));
      payload_bytes_ += source.size;
      next = source.next;
    }
  }
  return {};
}

void Flush::add_size(const PlannedId& plan) {
  switch (plan.size_statement) {
    case PlannedId::Size::nothing:
      if (plan.tombstone) {
        add_statement(plan, StatementKind::tombstone, 0, 0);
      }
      break;
    case PlannedId::Size::star:
      statements_.back().statement.sizing = true;
      break;
    case PlannedId::Size::shrink:
      add_statement(plan, StatementKind::shrink, plan.size, 0);
      break;
    case PlannedId::Size::grow:
      add_statement(plan, StatementKind::grow, plan.size, 0);
      break;
    case PlannedId::Size::size:
      add_statement(plan, StatementKind::size, plan.size, 0);
      break;
  }
}

Result<void> Flush::write_pages() {
  if (store_.has_wiped_slot) {
    VARVE_TRY(store_.file->data_sync());
  }
  if (fresh_pages_ != nullptr) {
    VARVE_TRY(fresh_pages_->write(epoch_, store_.bytes_written));
  }
  VARVE_TRY(write_data());
  VARVE_TRY(PageRun(*store_.file, store_.bytes_written).add_tables(layout_.pages, epoch_));
  if (store_.first_flush && next_journal_ < store_.space.page_count()) {
    // A lost header of this epoch may have had transactions in this very page (section 11).
    const std::array<std::byte, k_page_bytes> zeros{};
    VARVE_TRY(store_.write_page(next_journal_, zeros));
  }
  return store_.file->data_sync();
}

Result<void> Flush::read_back() const {
  std::array<std::byte, k_page_bytes> bytes;
  const auto read = [&](PageNumber page, std::uint8_t kind) -> Result<void> {
    VARVE_ASSIGN(const std::size_t size,
                 store_.file->read_at(bytes, std::uint64_t{page} * k_page_bytes));
    const auto found = expect_page(bytes, kind, epoch_);
    if (size != bytes.size() || !found || found->epoch != epoch_) {
      return model::reads_back_wrong(store_.path, "page " + std::to_string(page));
    }
    return {};
  };
  for (const PageNumber page : data_pages_) {
    VARVE_TRY(read(page, k_kind_data));
  }
  for (const NewTable& table : layout_.pages) {
    VARVE_TRY(read(table.page, k_kind_table));
  }
  return {};
}

Result<void> Flush::write_data() {
  constexpr std::uint32_t k_write_back_pages = 64;  // the disk works while the next ones are built
  PageRun run(*store_.file, store_.bytes_written);
  std::size_t source = 0;      // of the content at hand
  std::uint32_t consumed = 0;  // bytes of that source
  std::span<std::byte> image;
  for (std::size_t i = 0; i < pieces_.size(); ++i) {
    const DataPiece& piece = pieces_[i];
    const PlannedContent& content = plan_.content[piece.content];
    if (piece.start == content.start) {
      source = content.first_source;
      consumed = 0;
    }
    if (piece.in_page == 0) {
      image = run.image();
    }
    auto to = image.subspan(k_content_offset + piece.in_page, piece.size);
    while (!to.empty()) {
      const ByteSource& from = plan_.sources[source];
      const std::size_t size = std::min<std::size_t>(to.size(), from.size - consumed);
      VARVE_TRY(store_.read_bytes(from.address + consumed, to.first(size)));
      to = to.subspan(size);
      consumed += static_cast<std::uint32_t>(size);
      if (consumed == from.size) {
        source = from.next;
        consumed = 0;
      }
    }
    if (i + 1 == pieces_.size() || pieces_[i + 1].page != piece.page) {
      const PageNumber next = i + 1 < pieces_.size() ? data_pages_[pieces_[i + 1].page] : 0;
      VARVE_TRY(
          run.add(data_pages_[piece.page], k_kind_data, epoch_, piece.in_page + piece.size, next));
      if ((piece.page + 1) % k_write_back_pages == 0) {
        io::start_write_back(*store_.file);
      }
    }
  }
  return {};
}

Result<void> Flush::write_slot() {
  Header header = store_.header;
  header.epoch = epoch_;
  header.root_allocation = store_.roots.root_allocation;
  header.schema_table = store_.roots.schema_table;
  header.consolidator_state = store_.roots.consolidator_state;
  header.root_fingerprint = store_.roots.root_fingerprint;
  header.journal_pointer = next_journal_;
  std::array<std::byte, k_page_bytes> page;
  encode_slot(page, header, layout_.header_content);
  if (layout_.header_content.size() <= k_max_counted_content) {
    encode_record_count(page, layout_.header_content.size(), store_.count);
  } else {
    store_.count = {epoch_, 0};  // another writer's list of children fills the slot
  }
  VARVE_TRY(store_.write_page(slot_, page));
  if (store_.has_wiped_slot) {
    VARVE_TRY(store_.file->data_sync());
  }
  store_.header = header;
  store_.checked.reset(page);
  return {};
}

}  // namespace varve::kladde
