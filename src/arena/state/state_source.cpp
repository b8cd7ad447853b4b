// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/state/state_source.hpp"

#include <utility>

#include "arena/state/fold.hpp"
#include "arena/state/snapshot.hpp"
#include "arena/write/journal.hpp"
#include "base/reasons.hpp"

namespace varve::arena {

std::optional<Error> refusal_to_compact(const StoreMap& map) {
  const auto refuse = [&](const char* word, const char* message) {
    return fail(ErrorCode::unsupported, word, message, map.path).error();
  };
  if (!map.schema && map.standalone) {
    return refuse("no-schema",
                  "a log has no state to compact; its writer frees space with "
                  "drop_consumed or drop_before");
  }
  if (!map.schema) {
    return refuse("no-schema",
                  "payloads cannot be interpreted without store.json; restore that file, or "
                  "shorten a bare log with the library's drop_before");
  }
  if (map.schema->encrypted && !map.key) {
    return refuse(
        "unsupported-payload",
        "the store is encrypted, and compaction needs its master key or --passphrase-file");
  }
  return std::nullopt;
}

StateSource::StateSource(io::FileSystem& files, std::string path,
                         const std::optional<Geometry>& geometry, const PayloadContext& payloads,
                         ChunkText chunk_text, unsigned threads, std::string key_file)
    : files_(files),
      path_(std::move(path)),
      geometry_(geometry),
      payloads_(payloads),
      chunk_text_(std::move(chunk_text)),
      threads_(threads),
      key_file_(std::move(key_file)) {
  payloads_.engine_rules = false;  // whatever the log contains is carried over
}

LiveState StateSource::empty_state() const {
  return LiveState(payloads_.rules.meaning_enabled, payloads_.rules.dimensions.value_or(0));
}

Result<void> StateSource::freeze(const JournalEnd& end) {
  end_ = end;
  return {};
}

// The log before the frozen end: what is behind it is not looked at, as if it were not there yet.
Result<void> StateSource::fold(LiveState& state) const {
  VARVE_ASSIGN(StoreMap map, map_store(files_, path_, {"", geometry_, key_file_}));
  if (auto refusal = refusal_to_write(map)) {
    return std::unexpected(std::move(*refusal));
  }
  if (map.live_name != end_.generation || map.segments.size() <= end_.segment) {
    return fail(ErrorCode::locked, reasons::k_changing, "the log was replaced meanwhile", path_);
  }
  map.committed_end.reset();
  map.segments.resize(end_.segment + 1);
  map.segments.back().file_bytes = end_.offset;
  FoldRequest request;
  request.walk.threads = threads_;
  request.walk.settle_ms = 0;
  request.walk.search_past_end = false;  // the compaction has done that, and may have consent
  FindingList findings;
  VARVE_ASSIGN(const Verdict verdict, fold_log(map, payloads_, request, state, findings));
  if (verdict != Verdict::clean) {
    return std::unexpected(to_error(findings.findings().front()));
  }
  return {};
}

Result<std::string> StateSource::stored_form(std::string transaction) const {
  if (!payloads_.key) {
    return transaction;
  }
  VARVE_ASSIGN(const base::Bytes envelope,
               seal_envelope(*payloads_.key, base::as_bytes(transaction)));
  return std::string(base::as_text(envelope));
}

Result<void> StateSource::write(PayloadSink& sink) {
  LiveState state = empty_state();
  VARVE_TRY(fold(state));
  if (!state.uninterpreted.empty()) {
    return fail(ErrorCode::unsupported, "unsupported-payload",
                "the log has a " + state.uninterpreted.front().name +
                    " mutation that this version cannot fully interpret and that compaction would "
                    "drop; `varve state` lists it",
                path_);
  }
  // The comparison is with the state as it will be: texts that the log lacked are in it then.
  for (auto& [id, document] : state.documents) {
    if (document.has_null_text && chunk_text_) {
      VARVE_ASSIGN(auto whole, document_inline(id, document.chunks, chunk_text_));
      document.chunks = std::move(whole).value_or(std::move(document.chunks));
    }
  }
  digest_ = state.digest();
  return write_snapshot(state, [&](std::string_view json) -> Result<void> {
    std::string transaction;
    // Whatever does not decode here is rejected by confirm().
    if (!decode_transaction(base::as_bytes(json), {}, scratch_.mutations) &&
        (payloads_.binary || sets_bookmark(scratch_.mutations))) {
      encode_txn3(scratch_.mutations, transaction);
    } else {
      transaction = json;
    }
    VARVE_ASSIGN(const std::string payload, stored_form(std::move(transaction)));
    return sink.add(base::as_bytes(payload));
  });
}

Result<void> StateSource::confirm(std::span<const std::byte> payload) {
  if (!read_back_) {
    read_back_ = empty_state();
  }
  const auto fault = look_at_payload(payloads_, payload, scratch_).fault;
  if (fault) {
    return fail(ErrorCode::unsupported, fault->word,
                std::string("the state contains something that the format refuses: ") + fault->what,
                path_);
  }
  for (const Mutation& mutation : scratch_.mutations) {
    read_back_->apply(mutation);
  }
  return {};
}

Result<void> StateSource::confirmed() {
  const base::Hash128 digest = (read_back_ ? *read_back_ : empty_state()).digest();
  read_back_.reset();
  if (digest.high != digest_.high || digest.low != digest_.low) {
    return fail(ErrorCode::unsupported, "state-not-reproducible",
                "an id was reused for different kinds of entity, so no compacted log reproduces "
                "the state; the store is unchanged",
                path_);
  }
  return {};
}

Result<std::optional<std::string>> StateSource::carry(std::span<const std::byte> payload) {
  const PayloadView view = look_at_payload(payloads_, payload, scratch_);
  if (!view.decoded || view.fault) {
    return fail(ErrorCode::unsupported, "unsupported-payload",
                "a payload of another form was appended while the compaction ran", path_);
  }
  std::vector<std::string> texts;  // stay in place: the mutations point into them
  texts.reserve(scratch_.mutations.size());
  for (Mutation& mutation : scratch_.mutations) {
    if (mutation.kind != MutationKind::document) {
      continue;
    }
    VARVE_ASSIGN(auto whole,
                 document_inline(text_of(mutation.values[0]), mutation.values[4], chunk_text_));
    if (whole) {
      mutation.values[4] = texts.emplace_back(*std::move(whole));
    }
  }
  if (texts.empty()) {
    return std::optional<std::string>();
  }
  std::string out;
  encode_for_store(payloads_, scratch_.mutations, out);
  return stored_form(std::move(out));
}

Result<CompactionReport> Journal::compact(const ChunkText& chunk_text) {
  if (auto refusal = refusal_to_compact(impl_->map)) {
    return std::unexpected(std::move(*refusal));
  }
  StateSource source(impl_->files, impl_->path, impl_->geometry, impl_->payloads, chunk_text,
                     impl_->options.threads, impl_->options.key_file);
  return impl_->compact(source);
}

}  // namespace varve::arena
