// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/state_batches.hpp"

#include <array>
#include <deque>
#include <utility>

#include "base/pipeline.hpp"
#include "base/sha256/sha256_each.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "jss/state/state.hpp"

namespace varve::jss {

namespace {

constexpr std::size_t k_state_batch_rows = 4096;
constexpr std::size_t k_state_batch_bytes = std::size_t{16} << 20;

struct StateTexts {
  std::vector<std::uint32_t> offsets{0};
  std::string data;

  void end_value() { offsets.push_back(static_cast<std::uint32_t>(data.size())); }
  Column column(const std::uint8_t* validity = nullptr) const {
    return {Column::Layout::variable, nullptr, offsets.data(), data.data(), validity, nullptr};
  }
};

struct StateMemory {
  std::array<StateTexts, k_state_columns> texts;
  std::vector<std::uint8_t> decodes;  // the validity of `cid` and `record`
  std::vector<std::uint64_t> seq;
};

Column copy_state_texts(std::span<const FoldFields> records, std::string_view FoldFields::* member,
                        StateTexts& to) {
  to.offsets.resize(records.size() + 1);
  for (std::size_t i = 0; i < records.size(); ++i) {
    to.offsets[i + 1] = to.offsets[i] + static_cast<std::uint32_t>((records[i].*member).size());
  }
  const std::size_t bytes = to.offsets.back();
  to.data.resize_and_overwrite(bytes, [&](char* data, std::size_t) {
    for (std::size_t i = 0; i < records.size(); ++i) {
      const std::string_view text = records[i].*member;
      base::copy_bytes(data + to.offsets[i], text.data(), text.size());
    }
    return bytes;
  });
  return to.column();
}

// Fills `record` and `cid`, which are null where the payload does not decode.
void compute_state_texts(std::span<const FoldFields> records, const model::Projection& wanted,
                         bool has_digests, StateMemory& memory, Batch& batch) {
  StateTexts& json = memory.texts[k_state_record];
  StateTexts& cid = memory.texts[k_state_cid];
  memory.decodes.assign((records.size() + 7) / 8, 0);
  std::vector<base::ByteSpan> payloads(records.size());
  std::ranges::transform(records, payloads.begin(),
                         [](const FoldFields& record) { return base::as_bytes(record.payload); });
  const bool hashes = wanted[k_state_cid] && !has_digests;
  auto digests = base::sha256_each(std::span(payloads).first(hashes ? records.size() : 0));
  digests.resize(records.size());
  bool all_decode = true;
  for (std::size_t i = 0; i < records.size(); ++i) {
    const base::ByteSpan payload = payloads[i];
    bool decodes = !payload.empty();
    if (has_digests) {
      base::copy_bytes(digests[i].data(), payload.data(), payload.size());
    } else {
      decodes = !(wanted[k_state_record] ? append_dag_cbor_json(json.data, payload)
                                         : check_dag_cbor(payload));
    }
    if (!decodes || json.data.size() > UINT32_MAX) {
      json.data.resize(json.offsets.back());
      all_decode = false;
    } else {
      memory.decodes[i / 8] |= static_cast<std::uint8_t>(1U << (i % 8));
      if (wanted[k_state_cid]) {
        append_digest_cid(cid.data, digests[i]);
      }
    }
    json.end_value();
    cid.end_value();
  }
  for (const StateColumn column : {k_state_cid, k_state_record}) {
    if (wanted[column]) {
      batch.columns[column] =
          memory.texts[column].column(all_decode ? nullptr : memory.decodes.data());
    }
  }
}

// A pipeline with two kinds of work: merging a range, and making a batch of merged records.
class SortedDelivery {
 public:
  SortedDelivery(RangeCutter cutter, const std::optional<FoldKey>& after,
                 const HiddenAccounts& hidden, const StateBatchMaker& maker,
                 model::ScanDelivery& delivery)
      : cutter_(std::move(cutter)),
        after_(after),
        hidden_(hidden),
        maker_(maker),
        delivery_(delivery) {}

  Result<bool> run(unsigned threads) {
    decoders_.resize(threads);
    const auto drain = [&] {
      base::run_ordered_pipeline<Job>(
          threads, 2 * threads + 1, [this] { return produce(); },
          [this](Job& job, unsigned worker) { work(job, worker); },
          [this](Job& job) { return consume(job); });
    };
    drain();
    // The last ranges were consumed after the input of the pipeline had ended.
    end_batch();
    if (outcome_.value_or(false)) {
      drain();
    }
    return outcome_;
  }

 private:
  struct Job {
    std::shared_ptr<KeyRange> range;  // to merge; if null, `records` are to become a batch
    std::vector<FoldRow> records;
    std::vector<std::shared_ptr<KeyRange>> owners;
    Result<Batch> done;
  };

  std::optional<Job> produce() {
    Job job;
    if (!ready_.empty()) {
      job = std::move(ready_.front());
      ready_.pop_front();
      return job;
    }
    auto range = cutter_.next();
    if (!range) {
      outcome_ = std::unexpected(std::move(range).error());
      return std::nullopt;
    }
    job.range = *std::move(range);
    return job.range ? std::optional(std::move(job)) : std::nullopt;
  }

  void work(Job& job, unsigned worker) {
    if (!job.range) {
      std::vector<FoldFields> records;
      records.reserve(job.records.size());
      for (const FoldRow& row : job.records) {
        records.push_back(row.fields());
      }
      job.done = maker_.make(records);
      job.owners.clear();
    } else if (auto merged = job.range->merge(decoders_[worker]); !merged) {
      job.done = std::unexpected(std::move(merged).error());
    } else {
      std::erase_if(job.range->rows, [&](const FoldRow& row) {
        return row.role() != FoldRole::record || hidden_.hides(row.fields()) ||
               (after_ && compare_keys(row, after_->row()) <= 0);
      });
    }
  }

  bool consume(Job& job) {
    if (!outcome_) {
      return false;
    }
    if (!job.done) {
      outcome_ = std::unexpected(std::move(job.done).error());
    } else if (!job.range) {
      outcome_ = delivery_.deliver(*std::move(job.done));
    } else {
      for (const FoldRow& row : job.range->rows) {
        add(row, job.range);
      }
    }
    return outcome_.value_or(false);
  }

  void add(const FoldRow& row, const std::shared_ptr<KeyRange>& owner) {
    if (filling_.owners.empty() || filling_.owners.back() != owner) {
      filling_.owners.push_back(owner);
    }
    filling_.records.push_back(row);
    filling_bytes_ += row.bytes - k_fold_header_bytes;
    // Ranges with few live records must not pile up.
    constexpr std::size_t k_max_owners = 32;
    if (filling_.records.size() == k_state_batch_rows || filling_bytes_ >= k_state_batch_bytes ||
        filling_.owners.size() == k_max_owners) {
      end_batch();
    }
  }

  void end_batch() {
    if (!filling_.records.empty()) {
      ready_.push_back(std::exchange(filling_, {}));
      filling_bytes_ = 0;
    }
  }

  RangeCutter cutter_;
  const std::optional<FoldKey>& after_;
  const HiddenAccounts& hidden_;
  const StateBatchMaker& maker_;
  model::ScanDelivery& delivery_;
  std::vector<base::ZstdDecoder> decoders_;
  Job filling_;
  std::size_t filling_bytes_ = 0;
  std::deque<Job> ready_;
  Result<bool> outcome_ = true;
};

}  // namespace

StateBatchMaker::StateBatchMaker(const ScanRequest& request, bool may_hash)
    : wanted_(model::project(state_schema(), request.columns)), mapper_(request.mapper) {
  if (wanted_[k_state_payload] || wanted_[k_state_record]) {
    kept_ = KeptPayload::whole;
  } else if (wanted_[k_state_cid]) {
    kept_ = may_hash ? KeptPayload::digest : KeptPayload::whole;
  }
}

Batch StateBatchMaker::make(std::span<const FoldFields> records) const {
  const auto memory = std::make_shared<StateMemory>();
  Batch batch{&state_schema(), records.size(), std::vector<Column>(k_state_columns), memory, {}};
  for (const auto& [column, member] :
       {std::pair{k_state_did, &FoldFields::did},
        std::pair{k_state_collection, &FoldFields::collection},
        std::pair{k_state_rkey, &FoldFields::rkey}, std::pair{k_state_rev, &FoldFields::rev},
        std::pair{k_state_payload, &FoldFields::payload}}) {
    if (wanted_[column]) {
      batch.columns[column] = copy_state_texts(records, member, memory->texts[column]);
    }
  }
  if (wanted_[k_state_cid] || wanted_[k_state_record]) {
    compute_state_texts(records, wanted_, kept_ == KeptPayload::digest, *memory, batch);
  }
  if (wanted_[k_state_seq]) {
    memory->seq.resize(records.size());
    std::ranges::transform(records, memory->seq.begin(), &FoldFields::seq);
    batch.columns[k_state_seq].layout = Column::Layout::fixed;
    batch.columns[k_state_seq].values = memory->seq.data();
  }
  if (mapper_ != nullptr && batch.rows != 0) {
    mapper_->map(batch);
  }
  return batch;
}

Result<bool> deliver_sorted(RangeCutter cutter, const std::optional<FoldKey>& after,
                            const HiddenAccounts& hidden, const StateBatchMaker& maker,
                            unsigned threads, model::ScanDelivery& delivery) {
  return SortedDelivery(std::move(cutter), after, hidden, maker, delivery).run(threads);
}

}  // namespace varve::jss
