// SPDX-License-Identifier: MIT OR Apache-2.0
// What a frame's payload is in a given store: a transaction, an envelope, or bytes of no known
// form; decrypted where a key is known (sections 10 and 11).
#pragma once

#include <optional>
#include <vector>

#include "arena/codec/manifest.hpp"
#include "arena/payload/encryption.hpp"
#include "arena/payload/transaction.hpp"
#include "arena/payload/txn3.hpp"

namespace varve::arena {

struct PayloadContext {
  bool rules_apply = false;  // there is a store.json
  bool encrypted = false;
  PayloadRules rules;
  std::optional<Key> key;
  bool key_verified = false;  // by key.check: an envelope that does not open is then corrupt
  bool engine_rules = false;  // a record that breaks those of engine_rules.hpp is a fault
  bool binary = false;        // the store writes HMS-TXN-3

  // `master_key` must have opened the store's key.check.
  static PayloadContext of(const std::optional<StoreSchema>& schema,
                           const std::optional<Key>& master_key = std::nullopt) {
    PayloadContext out;
    if (schema) {
      out.rules_apply = true;
      out.encrypted = schema->encrypted;
      out.rules = {schema->dimensions, schema->meaning_enabled, schema->version,
                   schema->has_lexical_analyzer, schema->embedding_dimensions};
      out.binary = schema->version > k_oldest_schema;
      out.key = master_key;
      out.key_verified = master_key.has_value();
    }
    return out;
  }
};

enum class PayloadClass : std::uint8_t {
  txn2,
  txn3,       // has the magic; PayloadView::decoded says whether the rest is valid
  txn4,       // as txn3
  encrypted,  // an envelope, and no key
  opaque,     // no known form, which an arena without store.json may hold
  refused,    // `fault` says why
};
inline constexpr std::size_t k_payload_classes = 6;

struct PayloadView {
  PayloadClass what = PayloadClass::opaque;
  base::ByteSpan text;  // the payload, or the transaction in its envelope
  std::optional<PayloadFault> fault;
  bool decoded = false;  // the mutations are in the scratch; also if refused for an unknown one

  bool is_binary() const { return what == PayloadClass::txn3 || what == PayloadClass::txn4; }
  // The digit in the magic of a transaction that was not refused.
  int version() const { return what == PayloadClass::txn4 ? 4 : is_binary() ? 3 : 2; }
};

// Scratch memory of one thread.
struct PayloadScratch {
  base::Bytes decrypted;
  DecodedText text;
  std::vector<Mutation> mutations;  // of the last payload; point into it and into `text`
};

PayloadView look_at_payload(const PayloadContext& context, base::ByteSpan payload,
                            PayloadScratch& scratch);

// What `verify` and `salvage` report about a payload; `mutations` are those of its scratch.
std::optional<PayloadFault> fault_to_report(const PayloadView& view,
                                            std::span<const Mutation> mutations);

// Appends mutations in the form that the store writes. In every schema, that is the binary form if
// they set a bookmark.
void encode_for_store(const PayloadContext& context, std::span<const Mutation> mutations,
                      std::string& out);

}  // namespace varve::arena
