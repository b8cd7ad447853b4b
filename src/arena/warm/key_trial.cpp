// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/warm/key_trial.hpp"

#include "arena/payload/transaction.hpp"
#include "arena/read/log_walk.hpp"
#include "arena/state/checkpoint.hpp"
#include "base/zstd/text_decoder.hpp"
#include "io/secret.hpp"

namespace varve::arena {

namespace {

// The first envelope nearly always decides. The others allow for records that were stored raw.
constexpr int k_max_tried_envelopes = 64;
constexpr std::uint64_t k_max_tried_checkpoint_bytes = std::uint64_t{1} << 30;

// Counts the envelopes that do not open in `failures`.
Result<bool> opens_in_segment(const SegmentImage& image, const Key& key, int& failures) {
  TailScanner scanner(image);
  base::Buffer data;
  base::Buffer scratch;
  base::Bytes plain;
  for (std::uint64_t offset = 0; failures < k_max_tried_envelopes;) {
    VARVE_ASSIGN(const UnitCheck unit, check_at(image, offset, data, scratch));
    if (unit.kind == UnitKind::frame) {
      if (form_of(unit.payload) == TransactionForm::unknown) {
        if (open_envelope(key, unit.payload, plain)) {
          return true;
        }
        ++failures;
      }
      offset += unit.header.frame_bytes();
      continue;
    }
    const auto next = unit.kind == UnitKind::invalid
                          ? scanner.next(offset + 1, false).value_or(std::nullopt)
                          : std::nullopt;
    if (!next) {
      break;
    }
    offset = next->offset;
  }
  return false;
}

KeyTrial try_on_checkpoint(const StoreMap& map, const Key& key) {
  const auto file = read_checkpoint_file(map, k_max_tried_checkpoint_bytes);
  if (!file || file->size() < k_sealed_checkpoint_header_bytes ||
      !base::as_text(*file).starts_with(k_sealed_checkpoint_magic)) {
    return KeyTrial::untested;  // reading the checkpoint reports why
  }
  const base::ByteSpan sealed = *file;
  base::Bytes plain;
  return open_envelope(key, sealed.subspan(k_sealed_checkpoint_header_bytes), plain,
                       sealed.first(k_sealed_checkpoint_header_bytes))
             ? KeyTrial::opens
             : KeyTrial::fails;
}

// Without what an editor may have added: UTF-16, a byte order mark and line ends.
std::string passphrase_as_typed(std::string_view saved) {
  base::TextDecoder decoder;
  decoder.feed(saved);
  decoder.finish();
  const std::string_view text = decoder.next().value_or(saved);
  return std::string(text.substr(0, text.find_last_not_of("\r\n") + 1));
}

}  // namespace

Result<KeyTrial> try_key(const StoreMap& map, const Key& key) {
  int failures = 0;
  for (std::size_t position = 0; position < map.segments.size(); ++position) {
    VARVE_ASSIGN(const auto image, map.open_segment(position));
    VARVE_ASSIGN(const bool opens, opens_in_segment(*image, key, failures));
    if (opens) {
      return KeyTrial::opens;
    }
  }
  if (failures != 0) {
    return KeyTrial::fails;
  }
  return map.document_checkpoint ? try_on_checkpoint(map, key) : KeyTrial::untested;
}

Result<KeyTrial> refuse_wrong_passphrase(const StoreMap& map, const Key& key) {
  VARVE_ASSIGN(const KeyTrial trial, try_key(map, key));
  if (trial == KeyTrial::fails) {
    return fail(ErrorCode::invalid_argument, "decrypt-failed",
                "this passphrase does not open the store's records", map.path);
  }
  return trial;
}

Result<Key> passphrase_key(io::FileSystem& files, const StoreMap& map,
                           const std::string& passphrase_file) {
  VARVE_ASSIGN(const auto salt, read_small_file(*map.store, k_salt_name));
  if (!salt) {
    return fail(ErrorCode::invalid_argument, "decrypt-failed",
                "the store has no encryption.salt, so either it uses no passphrase or that file "
                "was lost; `varve verify` tells which",
                map.path);
  }
  auto passphrase = io::read_secret(files, passphrase_file, k_max_small_file_bytes + 1);
  if (!passphrase && is_missing(passphrase.error())) {
    return fail(ErrorCode::invalid_argument, "decrypt-failed", "no such passphrase file",
                passphrase_file);
  }
  VARVE_TRY(passphrase);
  if (passphrase->size() > k_max_small_file_bytes) {
    return fail(ErrorCode::limit, "limit", "the file is too large to be a passphrase",
                passphrase_file);
  }
  const std::string typed = passphrase_as_typed(*passphrase);
  if (passphrase->ends_with('\n')) {
    passphrase->pop_back();
  }
  if (typed != *passphrase) {
    VARVE_ASSIGN(const Key key, derive_key(typed, base::as_bytes(*salt)));
    VARVE_ASSIGN(const KeyTrial trial, try_key(map, key));
    if (trial == KeyTrial::opens) {
      return key;
    }
  }
  return derive_key(*passphrase, base::as_bytes(*salt));
}

}  // namespace varve::arena
