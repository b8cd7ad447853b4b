// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/state/fold.hpp"

#include "arena/read/findings.hpp"
#include "arena/state/checkpoint.hpp"
#include "engine/verdict_sink.hpp"

namespace varve::arena {

namespace {

// The error that a payload stands for when the log must be read whole.
Finding refusal_of(const SegmentContext& segment, std::uint64_t offset, std::uint64_t index,
                   const PayloadView& view) {
  PayloadFault fault;
  switch (view.what) {
    case PayloadClass::txn3:
    case PayloadClass::txn4:
      fault = {"unsupported-payload", 0,
               "the payload is not a valid binary transaction, so the log has no state"};
      break;
    case PayloadClass::encrypted:
      fault = {"decrypt-failed", 0,
               "the payload is encrypted; pass --key-file or --passphrase-file"};
      break;
    case PayloadClass::opaque:
      fault = {"unsupported-payload", 0,
               "the payload is not a transaction, so the log has no state; `cat` prints it"};
      break;
    default:
      fault = *view.fault;
  }
  return payload_finding(segment, offset, index, fault);
}

class Folder {
 public:
  struct Decoded {
    std::uint64_t offset = 0;
    PayloadView view;
    std::size_t first_mutation = 0;
    std::size_t mutations = 0;
  };
  struct Output {
    base::Buffer memory;  // decompressed payloads; reserved at once, so that they stay in place
    std::vector<base::Bytes> plain;  // decrypted ones
    DecodedText texts;               // of binary records
    std::vector<Decoded> frames;
    std::vector<Mutation> mutations;
    PayloadScratch scratch;
  };

  Folder(const PayloadContext& payloads, const FoldRequest& request, LiveState& state,
         FindingSink& findings)
      : payloads_(payloads), request_(request), state_(state), findings_(findings) {}

  void begin(Output& output, const RawChunk& chunk) {
    std::size_t total = 0;
    for (const PlannedFrame& frame : chunk.frames) {
      total += frame.header.compressed() ? frame.header.raw_len : 0;
    }
    output.memory.reserve(std::min<std::size_t>(total, k_plenty_bytes));
    output.memory.set_size(0);
    output.plain.clear();
    output.texts.clear();
    output.frames.clear();
    output.mutations.clear();
  }
  std::byte* room(Output& output, const PlannedFrame& frame, unsigned) {
    if (output.memory.size() + frame.header.raw_len > output.memory.capacity()) {
      // Only the first frame of a chunk may be that large: nothing points into the memory yet.
      output.memory.set_size(0);
      output.memory.reserve(frame.header.raw_len);
    }
    return output.memory.data() + output.memory.size();
  }
  void frame(Output& output, const PlannedFrame& frame, base::ByteSpan payload, unsigned) {
    if (frame.header.compressed()) {
      output.memory.set_size(output.memory.size() + payload.size());
    }
    Decoded decoded;
    decoded.offset = frame.offset;
    decoded.view = look_at_payload(payloads_, payload, output.scratch);
    if (decoded.view.decoded) {
      output.texts.splice(output.texts.end(), output.scratch.text);
      if (payloads_.key && decoded.view.text.data() != payload.data()) {
        output.plain.push_back(std::move(output.scratch.decrypted));  // its bytes stay in place
      }
      decoded.first_mutation = output.mutations.size();
      decoded.mutations = output.scratch.mutations.size();
      output.mutations.insert(output.mutations.end(), output.scratch.mutations.begin(),
                              output.scratch.mutations.end());
    }
    output.frames.push_back(decoded);
  }
  void finish(Output&, unsigned) {}

  Result<bool> deliver(Output& output, std::span<const PlannedFrame>) {
    for (const Decoded& frame : output.frames) {
      if (request_.until && context_->position == request_.until->first &&
          frame.offset >= request_.until->second) {
        return false;
      }
      if (frame.view.decoded ? frame.view.fault.has_value() : !request_.skips_other_payloads) {
        VARVE_TRY(refuse(refusal_of(*context_, frame.offset, index_, frame.view)));
      }
      for (std::size_t i = 0; i < frame.mutations; ++i) {
        const Mutation& mutation = output.mutations[frame.first_mutation + i];
        if (mutation.kind == MutationKind::bookmark && i + 1 != frame.mutations) {
          continue;  // the engine ignores it too
        }
        if (const char* rule = state_.apply(mutation)) {
          VARVE_TRY(
              refuse(payload_finding(*context_, frame.offset, index_, {"bad-payload", 0, rule})));
        }
      }
      ++index_;
    }
    return true;
  }

  void segment(const SegmentContext& context) {
    context_ = &context;
    index_ = 0;
  }
  Result<bool> damage(const SegmentContext& context, const Damage& damage) {
    Finding finding = damage_finding(context, damage, index_++);
    if (damage.kind == Damage::Kind::torn || damage.kind == Damage::Kind::in_progress) {
      verdict = model::verdict_after(verdict, finding);
      findings_.add(std::move(finding));
      return true;
    }
    VARVE_TRY(refuse(std::move(finding)));
    return true;
  }
  Result<void> end(const SegmentContext&, const SegmentEnd&, TailScanner&) { return {}; }
  void early_end(Finding finding) {
    if (finding.severity == Severity::error) {
      verdict = worse(verdict, finding.verdict);
      if (finding.verdict != Verdict::torn && !request_.partial) {
        refusal = to_error(finding);
        return;
      }
    }
    findings_.add(std::move(finding));
  }

  // Applies the documents of the generation's checkpoint.
  Result<void> start_from_checkpoint(const StoreMap& map) {
    VARVE_ASSIGN(CheckpointOutcome outcome,
                 check_checkpoint(map, payloads_, request_.walk.max_unit_bytes,
                                  [&](const Mutation& document) { state_.apply(document); }));
    if (outcome.fault) {
      return refuse(*std::move(outcome.fault));
    }
    if (outcome.locked) {
      return refuse(error_finding(
          "decrypt-failed", map.checkpoint_path(),
          "the checkpoint is encrypted; pass --key-file or --passphrase-file", Verdict::unknown));
    }
    if (outcome.terms_omitted) {
      findings_.add(*std::move(outcome.terms_omitted));
    }
    return outcome.text_omitted ? refuse(*std::move(outcome.text_omitted)) : Result<void>();
  }

  Verdict verdict = Verdict::clean;
  std::optional<Error> refusal;

 private:
  static constexpr std::size_t k_plenty_bytes = std::size_t{8} << 20;

  Result<void> refuse(Finding finding) {
    if (!request_.partial) {
      return std::unexpected(to_error(finding));
    }
    verdict = worse(verdict, finding.verdict);
    findings_.add(std::move(finding));
    return {};
  }

  const PayloadContext& payloads_;
  const FoldRequest& request_;
  LiveState& state_;
  FindingSink& findings_;
  const SegmentContext* context_ = nullptr;
  std::uint64_t index_ = 0;
};

}  // namespace

Result<Verdict> fold_log(const StoreMap& map, const PayloadContext& payloads,
                         const FoldRequest& request, LiveState& state, FindingSink& findings) {
  Folder folder(payloads, request, state, findings);
  if (map.starts_with_checkpoint()) {
    VARVE_TRY(folder.start_from_checkpoint(map));
  }
  WalkOptions options = request.walk;
  options.policy = request.partial ? Policy::report : Policy::strict;
  VARVE_TRY(walk_log(map, options, folder));
  if (folder.refusal) {
    return std::unexpected(*std::move(folder.refusal));
  }
  return folder.verdict;
}

}  // namespace varve::arena
