// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/payload/payload.hpp"

#include "arena/payload/engine_rules.hpp"

namespace varve::arena {

PayloadView look_at_payload(const PayloadContext& context, base::ByteSpan payload,
                            PayloadScratch& scratch) {
  PayloadView view{PayloadClass::opaque, payload, std::nullopt, false};
  scratch.mutations.clear();
  scratch.text.clear();
  const auto refuse = [&](const PayloadFault& fault) {
    view.what = PayloadClass::refused;
    view.fault = fault;
    return view;
  };
  if (context.encrypted && form_of(payload) == TransactionForm::unknown) {
    if (!context.key) {
      view.what = PayloadClass::encrypted;
      return view;
    }
    if (!open_envelope(*context.key, payload, scratch.decrypted)) {
      return refuse(
          context.key_verified
              ? PayloadFault{"bad-payload", 0, "the envelope does not open with the store's key"}
              : PayloadFault{"decrypt-failed", 0,
                             "the envelope does not open with this passphrase"});
    }
    view.text = scratch.decrypted;
  }
  const TransactionForm form = form_of(view.text);
  switch (form) {
    case TransactionForm::txn2:
    case TransactionForm::txn3:
    case TransactionForm::txn4: {
      const bool binary = form != TransactionForm::txn2;
      const auto fault =
          binary ? decode_txn3(view.text, context.rules, scratch.mutations, scratch.text)
                 : decode_transaction(view.text, context.rules, scratch.mutations);
      view.decoded = !scratch.mutations.empty();
      if (fault && context.rules_apply) {
        return refuse(*fault);
      }
      if (binary) {
        view.what = form == TransactionForm::txn4 ? PayloadClass::txn4 : PayloadClass::txn3;
      } else if (!fault) {
        view.what = PayloadClass::txn2;
      }
      if (context.engine_rules && context.rules_apply) {
        if (const char* rule = engine_fault(scratch.mutations, form, context.rules)) {
          view.fault = {k_engine_refuses, 0, rule};
        }
      }
      return view;
    }
    case TransactionForm::other_txn:
      if (context.rules_apply) {
        return refuse({k_unsupported_payload, 0, "an unsupported transaction form"});
      }
      return view;
    case TransactionForm::unknown:
      if (context.rules_apply) {
        return refuse({"bad-payload", 0, "the payload does not start with a transaction magic"});
      }
      return view;
  }
  return view;
}

std::optional<PayloadFault> fault_to_report(const PayloadView& view,
                                            std::span<const Mutation> mutations) {
  // The rules of the engine that we know say nothing about a record of a newer one.
  const auto unknown_key = unknown_key_fault(mutations);
  return unknown_key ? unknown_key : view.fault;
}

void encode_for_store(const PayloadContext& context, std::span<const Mutation> mutations,
                      std::string& out) {
  if (context.binary || sets_bookmark(mutations)) {
    encode_txn3(mutations, out);
  } else {
    encode_transaction(mutations, out);
  }
}

}  // namespace varve::arena
