// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/consumer_file.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <map>

#include "arena/codec/generation_name.hpp"
#include "arena/log/disk_space.hpp"
#include "arena/read/store_map.hpp"
#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "base/reasons.hpp"
#include "io/join.hpp"
#include "io/modified_time.hpp"
#include "io/take_after.hpp"
#include "io/zero_ahead.hpp"

namespace varve::arena {

namespace {

constexpr const char* k_place_suffix = ".place";
constexpr const char* k_registered_suffix = ".registered";
constexpr std::size_t k_place_slot_bytes = 512;  // a sector, so that a torn write spares the others
constexpr std::size_t k_fence_slot = 2;
constexpr std::size_t k_max_consumer_name_bytes = 64;
// A read that overlaps a write can see a part of it.
constexpr int k_max_place_reads = 3;

using SlotWords = std::array<std::uint64_t, 5>;

base::Bytes encode_place_slot(std::size_t slot, const SlotWords& words) {
  const base::ByteSpan magic =
      base::as_bytes(std::string_view(slot == k_fence_slot ? "VARVEFN1" : "VARVEPL1"));
  base::Bytes out(magic.begin(), magic.end());
  base::ByteWriter writer(out);
  for (const std::uint64_t word : words) {
    writer.u64le(word);
  }
  writer.u32le(base::crc32(out));
  return out;
}

std::optional<SlotWords> decode_place_slot(std::string_view file, std::size_t slot) {
  file.remove_prefix(std::min(file.size(), slot * k_place_slot_bytes));
  SlotWords words{};
  for (std::size_t i = 0; i < words.size() && file.size() >= 8 + sizeof words; ++i) {
    words[i] = base::u64le(file.data() + 8 + 8 * i);
  }
  const base::Bytes expected = encode_place_slot(slot, words);
  return file.starts_with(base::as_text(expected)) ? std::optional(words) : std::nullopt;
}

Result<void> write_place_slot(io::File& file, std::size_t slot, const SlotWords& words) {
  VARVE_TRY(file.write_at(encode_place_slot(slot, words), slot * k_place_slot_bytes));
  return file.data_sync();
}

SlotWords words_of(const Fence& fence) {
  return {fence.serial, fence.ceiling, fence.floor, fence.is_void ? 1U : 0U, 0};
}

bool is_consumer_name(std::string_view name) {
  const auto is_plain = [](char c) {
    return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '-';
  };
  return !name.empty() && name.size() <= k_max_consumer_name_bytes &&
         std::ranges::all_of(name, is_plain);
}

Result<std::unique_ptr<io::Directory>> make_consumers_directory(io::Directory& arena) {
  const auto made = arena.make_directory(k_consumers_directory, 0700);
  if (!made && made.error().system_errno != EEXIST) {
    return std::unexpected(made.error());
  }
  VARVE_ASSIGN(auto directory, arena.open_directory(k_consumers_directory));
  VARVE_TRY(made ? io::take_after(*directory, arena) : Result<void>());
  return directory;
}

std::unexpected<Error> consumer_in_use(Error error) {
  if (error.code == ErrorCode::locked) {
    error.message = "another process or handle has this consumer open";
  }
  return std::unexpected(std::move(error));
}

// Sets the owner and mode of a place that was just created, also by a process that was then killed.
// Any other place keeps them, since they may be what admits the consumer's user.
Result<void> share_new_place(io::File& file, const io::Directory& arena,
                             const io::Directory& directory, const std::string& name) {
  constexpr std::uint32_t k_group_and_others = 077;
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  if (identity.size_bytes != 0 || (identity.mode & k_group_and_others) != 0) {
    return {};
  }
  if (const std::string marker = name + k_registered_suffix; directory.identity_of(marker)) {
    return io::take_after(file, directory, marker, io::MadeFor::writing);
  }
  VARVE_TRY(io::take_after(file, arena, k_manifest_name, io::MadeFor::writing));
  // The log's writer needs to write the fence, so a group that may write to the directory gets
  // write access to the place.
  return io::take_after(file, directory, name + k_place_suffix, io::MadeFor::writing);
}

Result<std::unique_ptr<io::File>> open_place(io::Directory& arena, const std::string& name,
                                             PlaceUse use, const SavedPlace& initial) {
  VARVE_ASSIGN(const auto directory, make_consumers_directory(arena));
  VARVE_ASSIGN(auto file, directory->open_file(name + k_place_suffix, io::OpenMode::create));
  if (auto locked = file->lock(io::LockKind::exclusive); !locked) {
    return consumer_in_use(std::move(locked).error());
  }
  VARVE_ASSIGN(const bool is_at_path, file->is_at_path());
  if (!is_at_path) {  // the lock's last holder has removed the consumer
    return fail(ErrorCode::locked, reasons::k_changing,
                "the consumer was removed while it was opened; try again", file->path());
  }
  VARVE_TRY(share_new_place(*file, arena, *directory, name));
  const bool has_marker = directory->identity_of(name + k_registered_suffix).has_value();
  if (use == PlaceUse::remove || (use == PlaceUse::resume && has_marker)) {
    return file;
  }
  const PlaceFile found = read_place(*file, name);
  if (use == PlaceUse::resume && found.failure) {
    return std::unexpected(*found.failure);
  }
  if (use == PlaceUse::rewind || !found.is_valid()) {
    VARVE_TRY(reset_place(*file, initial));
  }
  VARVE_TRY(file->sync());
  VARVE_TRY(directory->sync());
  VARVE_TRY(arena.sync());
  if (!has_marker) {
    VARVE_ASSIGN(const auto marker,
                 directory->open_file(name + k_registered_suffix, io::OpenMode::create));
    VARVE_TRY(io::take_after(*marker, *directory, name + k_place_suffix, io::MadeFor::writing));
    VARVE_TRY(directory->sync());
  }
  return file;
}

}  // namespace

std::string PlaceFile::path() const {
  return io::join(std::string(k_consumers_directory), name + k_place_suffix);
}

std::uint64_t PlaceFile::ceiling_in(std::string_view generation) const {
  return std::min(saved->fence == fence->serial ? UINT64_MAX : fence->ceiling,
                  truncations_of(generation).lowest_since(saved->truncations));
}

std::uint64_t PlaceFile::number_in(std::string_view generation) const {
  return std::min(saved->number, ceiling_in(generation));
}

std::string PlaceFile::bytes_with(const Fence& new_fence) const {
  const base::Bytes slot = encode_place_slot(k_fence_slot, words_of(new_fence));
  return std::string(bytes).replace(k_fence_slot * k_place_slot_bytes, slot.size(),
                                    base::as_text(slot));
}

bool PlaceFile::has_all_untaken(std::string_view generation, std::uint64_t first_number) const {
  // The generation's name is only sure to have the last truncation.
  return is_valid() && truncations_of(generation).count() <= saved->truncations + 1 &&
         first_number <= number_in(generation);
}

PlaceFile read_place(const io::File& file, std::string name) {
  PlaceFile out;
  for (int reads = 0; reads < k_max_place_reads && !out.is_intact && !out.failure; ++reads) {
    out = PlaceFile();
    out.bytes.resize((k_fence_slot + 1) * k_place_slot_bytes);
    const auto size = file.read_at(std::as_writable_bytes(std::span(out.bytes)), 0);
    out.bytes.resize(size.value_or(0));
    out.failure = size ? std::nullopt : std::optional(size.error());
    const auto even = decode_place_slot(out.bytes, 0);
    const auto odd = decode_place_slot(out.bytes, 1);
    if (const auto later = std::max(even, odd)) {
      out.saved = {(*later)[0], (*later)[1], (*later)[2], (*later)[3], (*later)[4]};
    }
    if (const auto fence = decode_place_slot(out.bytes, k_fence_slot)) {
      out.fence = {(*fence)[0], (*fence)[1], (*fence)[2], (*fence)[3] != 0};
    }
    out.is_intact = even && odd && out.fence;
  }
  out.name = std::move(name);
  return out;
}

Result<std::vector<PlaceFile>> read_places(const io::Directory& arena) {
  std::vector<PlaceFile> out;
  auto opened = arena.open_directory(k_consumers_directory);
  if (!opened && is_missing(opened.error())) {
    return out;
  }
  VARVE_ASSIGN(const auto directory, std::move(opened));
  VARVE_ASSIGN(const auto entries, directory->list());
  std::map<std::string, bool> registered;
  for (const io::DirectoryEntry& entry : entries) {
    const std::string name = entry.name.substr(0, entry.name.find('.'));
    const bool is_marker = entry.name == name + k_registered_suffix;
    if (is_consumer_name(name) && (is_marker || entry.name == name + k_place_suffix)) {
      registered[name] |= is_marker;
    }
  }
  for (const auto& [name, has_marker] : registered) {
    const auto file = directory->open_file(name + k_place_suffix, io::OpenMode::read);
    PlaceFile& place = out.emplace_back(file ? read_place(**file, name) : PlaceFile());
    place.name = name;
    place.is_registered = has_marker;
    if (!file && !is_missing(file.error())) {
      place.failure = file.error();
    }
  }
  return out;
}

Result<void> write_place(io::File& file, const SavedPlace& place) {
  return write_place_slot(
      file, place.saves % 2,
      {place.saves, place.number, place.crc_before, place.truncations, place.fence});
}

Result<void> reset_place(io::File& file, SavedPlace place) {
  // Only a write of the whole page replaces one that cannot be read. The fence goes last, because
  // it may be all that keeps an old place from being used.
  constexpr std::uint64_t k_page_bytes = 4096;
  VARVE_TRY(io::write_zeros(file, 0, k_page_bytes));
  VARVE_TRY(write_place(file, place));
  ++place.saves;
  VARVE_TRY(write_place(file, place));
  return write_place_slot(file, k_fence_slot, words_of(Fence()));
}

Result<void> write_fence(const io::Directory& arena, const std::string& name, const Fence& fence) {
  VARVE_ASSIGN(const auto directory, arena.open_directory(k_consumers_directory));
  VARVE_ASSIGN(const auto file,
               directory->open_file(name + k_place_suffix, io::OpenMode::read_write));
  return write_place_slot(*file, k_fence_slot, words_of(fence));
}

Result<std::unique_ptr<io::File>> lock_place(io::Directory& arena, const std::string& name,
                                             PlaceUse use, const SavedPlace& initial) {
  if (!is_consumer_name(name)) {
    return fail(ErrorCode::invalid_argument, "consumer-name",
                "a consumer's name must have 1 to 64 letters, digits, '_' and '-'", arena.path());
  }
  std::unique_ptr<io::File> file;
  VARVE_TRY(use_reserve(arena, 0, [&]() -> Result<void> {
    VARVE_ASSIGN(file, open_place(arena, name, use, initial));
    return {};
  }));
  return file;
}

bool is_registered(const io::Directory& arena, const std::string& name) {
  const auto directory = arena.open_directory(k_consumers_directory);
  return is_consumer_name(name) && directory &&
         (*directory)->identity_of(name + k_registered_suffix);
}

// Nothing writes to the marker once it exists.
std::optional<std::int64_t> registration_time_ns(const io::Directory& arena,
                                                 const std::string& name) {
  const auto directory = arena.open_directory(k_consumers_directory);
  if (!directory) {
    return std::nullopt;
  }
  const auto marker = (*directory)->identity_of(name + k_registered_suffix);
  return marker ? std::optional(marker->modified_ns) : std::nullopt;
}

Result<void> set_registration_time(const io::Directory& arena, const std::string& name,
                                   std::int64_t time_ns) {
  VARVE_ASSIGN(const auto directory, arena.open_directory(k_consumers_directory));
  VARVE_ASSIGN(const auto marker,
               directory->open_file(name + k_registered_suffix, io::OpenMode::read_write));
  // The marker's own time can only draw a needless warning, which is no reason to stop a repair.
  if (io::set_modified_time(*marker, time_ns)) {
    VARVE_TRY(marker->sync());
  }
  return {};
}

Result<void> require_idle_consumer(const io::Directory& arena, const std::string& name) {
  VARVE_ASSIGN(const auto directory, arena.open_directory(k_consumers_directory));
  const auto file = directory->open_file(name + k_place_suffix, io::OpenMode::read);
  if (file && (*file)->locked_elsewhere()) {
    return consumer_in_use(fail(ErrorCode::locked, "locked", "", (*file)->path()).error());
  }
  return {};
}

Result<void> remove_place(const io::Directory& arena, const std::string& name) {
  VARVE_ASSIGN(const auto directory, arena.open_directory(k_consumers_directory));
  for (const char* const suffix : {k_registered_suffix, k_place_suffix}) {
    if (auto removed = directory->remove_file(name + suffix);
        !removed && !is_missing(removed.error())) {
      return removed;
    }
    VARVE_TRY(directory->sync());
  }
  return {};
}

}  // namespace varve::arena
