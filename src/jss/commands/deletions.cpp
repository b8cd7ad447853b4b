// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/deletions.hpp"

#include <string>

#include "jss/commands/table_view.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "model/deletion_keys.hpp"

namespace varve::jss {

namespace {

class DeletionSink final : public BatchSink {
 public:
  DeletionSink(bool of_table, const model::OnDeletion& found)
      : of_table_(of_table), found_(found) {}

  Result<bool> consume(Batch batch) override {
    const auto column = [&](std::string_view name) -> const Column& {
      return batch.columns[static_cast<std::size_t>(batch.schema->find(name))];
    };
    const Column& kinds = column("kind");
    const Column& dids = column("did");
    const Column& seqs = column("seq");
    const Column& names = column(of_table_ ? "uri" : "rkey");
    const Column* const collections = of_table_ ? nullptr : &column("collection");
    std::string key;
    for (std::size_t row = 0; row < batch.rows; ++row) {
      const std::string_view kind = kinds.bytes(row);
      key.clear();
      if (kind == "sync") {
        key.append(model::k_reset_key).append("at://").append(dids.bytes(row));
      } else if (kind == "account") {
        // A table has only those account rows that are deletions.
        if (of_table_ || is_account_deletion(base::as_bytes(column("payload").bytes(row)))) {
          key.append("at://").append(dids.bytes(row));
        }
      } else if (kind != "identity") {
        key = kind == "delete" ? std::string_view() : model::k_renewed_key;
        if (collections != nullptr) {
          key.append("at://").append(dids.bytes(row)).append("/");
          key.append(collections->bytes(row)).append("/");
        }
        key += names.bytes(row);
      }
      if (!key.empty()) {
        VARVE_TRY(found_(key, seqs.value<std::uint64_t>(row)));
      }
    }
    return true;
  }

 private:
  bool of_table_;
  const model::OnDeletion& found_;
};

}  // namespace

Result<ScanSummary> scan_deletions(StoreView& view, const ScanRequest& request,
                                   const model::OnDeletion& found, FindingSink& findings) {
  const bool of_table = view.schema(Face::log).find("uri") >= 0;
  ScanRequest log;
  log.threads = request.threads;
  log.max_memory_bytes = request.max_memory_bytes;
  log.predicate.seq_first = request.predicate.seq_first;
  log.predicate.terms = request.predicate.terms;
  std::erase_if(log.predicate.terms, [](const FilterTerm& term) { return term.name == "kind"; });
  log.columns = {"seq", "kind", "did"};
  if (of_table) {
    log.columns.emplace_back("uri");
    log.options[k_with_deletes_option] = "1";
  } else {
    log.columns.insert(log.columns.end(), {"collection", "rkey", "payload"});
  }
  DeletionSink sink(of_table, found);
  return view.scan(log, sink, findings);
}

}  // namespace varve::jss
