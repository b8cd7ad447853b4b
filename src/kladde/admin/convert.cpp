// SPDX-License-Identifier: MIT OR Apache-2.0
// 1. Check the source's headers and journal, and open a snapshot of it.
// 2. Validate and digest its value with the reader of `get --root`.
// 3. Translate the descriptors and the value.
// 4. Write the file under a staging name.
// 5. Digest it with the reader of the span revision, and rename it if the digests are equal.
//
// Neither reader shares its traversal with step 3, so a fault there cannot hide itself.
#include "kladde/admin/convert.hpp"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "engine/replace/replace_whole.hpp"
#include "io/read_meter.hpp"
#include "kladde/commands/append.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/payload/span_encoding.hpp"
#include "kladde/payload/span_schema.hpp"
#include "kladde/state/span_world.hpp"
#include "kladde/write/span_file.hpp"
#include "kladde/write/store_core.hpp"

namespace varve::kladde {

namespace {

// The first error among `findings`, if there is one that is worse than a torn tail.
Result<void> refuse_faults(const FindingList& findings) {
  for (const Finding& finding : findings.findings()) {
    if (finding.severity == Severity::error && finding.verdict > Verdict::torn) {
      Error error = to_error(finding);
      error.code = finding.code == word::limit ? ErrorCode::limit : error.code;
      return std::unexpected(std::move(error));
    }
  }
  return {};
}

class DocumentConverter {
 public:
  DocumentConverter(io::FileSystem& files, const std::string& path, const WriteRequest& request)
      : files_(files), path_(path), request_(request) {}

  Result<WriteReport> run(const std::string& target) {
    if (auto translated = translate(); !translated) {
      translated.error().path = path_;
      return std::unexpected(std::move(translated).error());
    }
    WriteReport report;
    report.dry_run = request_.dry_run;
    report.actions.push_back(
        {target, "create a file of the span revision", 0, span_file_bytes(content_)});
    report.detail.set("root_fingerprint", base::to_hex(content_.fingerprint))
        .set("value_bytes", std::uint64_t{content_.value.size()})
        .set("warnings", Json::Array(warnings_.begin(), warnings_.end()));

    model::Replacement replacement{.target = target, .dry_run = request_.dry_run};
    replacement.build = [this](const std::string& staged) -> Result<void> {
      VARVE_ASSIGN(const auto file, files_.open_file(staged, io::OpenMode::create_exclusive));
      return write_span_file(*file, std::exchange(content_, {}));  // the read-back needs the memory
    };
    replacement.verify = [&](const std::string& staged) { return read_back(staged, target); };
    io::Environment* const environment = request_.environment;
    VARVE_TRY(model::replace_whole(
        files_, environment != nullptr ? *environment : io::system_environment(), replacement));
    return report;
  }

 private:
  // Opening a snapshot reports neither a lost newer header nor a torn journal.
  Result<void> check_headers_and_journal() {
    VARVE_ASSIGN(
        const auto view,
        View::open(files_, path_, {request_.threads, request_.max_memory_bytes, request_.options}));
    VARVE_ASSIGN(const bool spans, is_typed_span_file(view->file(), request_.max_memory_bytes));
    if (spans) {
      return fail(ErrorCode::invalid_argument, "format_version",
                  "the file is already of the span revision; `varve backup` copies it");
    }
    VerifyRequest quick;
    quick.quick = true;
    FindingList findings;
    // A writer that flushes too often for this check has made the same one on opening.
    const auto verified = view->verify(quick, findings);
    if (!verified && verified.error().code != ErrorCode::locked) {
      return std::unexpected(verified.error());
    }
    VARVE_TRY(refuse_faults(findings));
    // `verify` only warns of a header that may have been the newer one. The copy of an older state
    // would keep no trace of that. A running writer's header may merely be half written.
    const bool may_be_older =
        verified && verified->unknown_records > 0 && !view->file().locked_elsewhere();
    for (const Finding& finding : findings.findings()) {
      if (may_be_older && finding.code == word::other_slot) {
        return fail(ErrorCode::damaged, word::other_slot,
                    "a header is invalid and may have been the newer one, so the latest changes "
                    "may be missing");
      }
      // The fingerprint and the value will show whether the dialect is right.
      if (finding.severity != Severity::note && finding.code != word::ambiguous_dialect) {
        warnings_.push_back(finding.message);
      }
    }
    return {};
  }

  Result<std::optional<std::string>> read_allocation(Id id) const {
    if (!store_->exists(id)) {
      return std::nullopt;
    }
    if (store_->size(id) > request_.max_memory_bytes) {
      return fail(ErrorCode::limit, word::limit,
                  base::format("allocation {} exceeds the memory limit; raise --max-memory", id));
    }
    std::string bytes(store_->size(id), '\0');
    VARVE_TRY(store_->read(id, 0, std::as_writable_bytes(std::span(bytes))));
    return bytes;
  }

  Result<TypeTable> stored_types() const {
    const Roots& roots = store_->roots();
    if (roots.schema_table == 0 || roots.root_allocation == 0) {
      return fail(ErrorCode::unsupported, reasons::k_not_offered,
                  "only a document can be converted, and this file has no typed root value; "
                  "`varve backup` copies it");
    }
    VARVE_ASSIGN(const auto bytes, read_allocation(roots.schema_table));
    if (!bytes) {
      return fail(ErrorCode::damaged, word::dangling, "the schema table does not exist");
    }
    auto table = decode_type_table(base::as_bytes(*bytes));
    if (!table) {
      return fail(ErrorCode::unsupported, word::type_table,
                  "the stored descriptors cannot be read: " + table.error().message);
    }
    if (type_fingerprint(*table) != roots.root_fingerprint) {
      return fail(ErrorCode::unsupported, word::fingerprint,
                  "the stored descriptors do not have the header's fingerprint, so they may "
                  "describe another type");
    }
    return table;
  }

  Result<void> digest_source(const TypeTable& table) {
    const Roots& roots = store_->roots();
    std::unordered_set<Id> reached{roots.schema_table};
    const auto read_once = [&](Id id) -> Result<std::optional<std::string>> {
      if (!reached.insert(id).second && store_->exists(id)) {
        return fail(ErrorCode::damaged, word::shared,
                    base::format("allocation {} has more than one owner", id));
      }
      return read_allocation(id);
    };
    FindingList findings(1);
    VARVE_ASSIGN(digest_, digest_value(table, roots.root_allocation, read_once, findings));
    VARVE_TRY(refuse_faults(findings));
    const auto unreached = std::ranges::count_if(store_->ids(), [&](Id id) {
      return id != roots.consolidator_state && !reached.contains(id);
    });
    if (unreached > 0) {
      warnings_.push_back(base::format(
          "the copy omits allocations that are not part of the root value ({} in all); `varve "
          "verify` lists them",
          unreached));
    }
    return {};
  }

  Result<void> translate() {
    VARVE_TRY(check_headers_and_journal());
    VARVE_ASSIGN(StoreOptions options, store_options(request_));
    options.read_only = true;
    options.threads = request_.threads;
    VARVE_ASSIGN(store_, StoreCore::open(files_, path_, options, {StoreCore::k_cache_pages, true}));
    VARVE_ASSIGN(const TypeTable table, stored_types());
    VARVE_ASSIGN(SpanSchema schema, to_span_schema(table));
    const auto decoded = decode_span_types(schema.table);
    const std::uint64_t max_bytes = std::min(request_.max_memory_bytes, k_max_u32);
    if (!decoded || schema.table.size() > std::min(max_bytes, k_max_span_schema_bytes)) {
      return fail(ErrorCode::limit, word::limit,
                  "the converted descriptors exceed --max-memory or 1 MiB");
    }
    VARVE_TRY(digest_source(table));
    VARVE_ASSIGN(content_.value, to_span_value(
                                     table, store_->roots().root_allocation,
                                     [this](Id id) { return read_allocation(id); },
                                     max_bytes - schema.table.size()));
    content_.table = std::move(schema.table);
    content_.fingerprint = decoded->fingerprint;
    warnings_.insert(warnings_.end(), schema.warnings.begin(), schema.warnings.end());
    store_.reset();  // lets a writer reuse the snapshot's pages
    return {};
  }

  Result<void> read_back(const std::string& staged, const std::string& target) const {
    VARVE_ASSIGN(const auto file, files_.open_file(staged, io::OpenMode::read));
    LoadRequest load;
    load.max_memory_bytes = request_.max_memory_bytes;
    SpanWorld world;
    const auto digest = [&]() -> Result<base::Sha256> {
      VARVE_TRY(load_span_world(*file, load, {}, world));
      return digest_span_value(world.schema, base::as_bytes(world.value));
    }();
    if (digest && *digest == digest_) {
      return {};
    }
    // Not ErrorCode::damaged, whose remedy would be to repair the source.
    const bool is_limit = !digest && digest.error().code == ErrorCode::limit;
    return fail(is_limit ? ErrorCode::limit : ErrorCode::io, is_limit ? word::limit : "verify",
                "the copy was discarded, because it did not read back as the source's value" +
                    (digest ? "" : ": " + digest.error().message),
                target);
  }

  io::FileSystem& files_;
  const std::string& path_;
  const WriteRequest& request_;
  std::unique_ptr<Store> store_;
  base::Sha256 digest_{};  // of the source's value
  SpanContent content_;
  std::vector<std::string> warnings_;
};

}  // namespace

Result<WriteReport> convert_document(io::FileSystem& files, const std::string& path,
                                     const std::string& target, const WriteRequest& request) {
  io::read_meter().expect_passes(request.dry_run ? 2 : 3);  // after the check: steps 2, 3 and 5
  return DocumentConverter(files, path, request).run(target);
}

}  // namespace varve::kladde
