// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/commands/append.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/text_coding.hpp"
#include "io/create_or_undo.hpp"
#include "io/read_meter.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/payload/event_fault.hpp"
#include "tay/payload/event_line.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/read/refusal.hpp"
#include "tay/state/replay.hpp"
#include "tay/write/initialize.hpp"

namespace varve::tay {

namespace {

// Records that wait are written, though not synced, before they become more than this.
constexpr std::size_t k_most_waiting_bytes = std::size_t{16} << 20;

WriteReport::Action begin_segment(const PhysicalFacts& facts, std::uint64_t id) {
  return {facts.segments_prefix + segment_name(id), "begin the next segment", 0, k_header_bytes};
}

// Lines of CONTRACT section 5 into a log.
class LineAppender final : public Appender {
 public:
  LineAppender(JobEngine engine, const Budgets& budgets, bool unchecked)
      : engine_(std::move(engine)), budgets_(budgets), unchecked_(unchecked) {}

  Result<void> append_line(std::string_view json) override {
    VARVE_ASSIGN(const EventLine line, parser_.parse(json));
    const std::uint64_t next = engine_.writer().next_sequence();
    if (line.sequence && next != 0 && *line.sequence != next) {
      return fail(ErrorCode::invalid_argument, "sequence",
                  "\"seq\" is " + std::to_string(*line.sequence) + ", but the next sequence is " +
                      std::to_string(next));
    }
    if (unchecked_) {
      VARVE_TRY(engine_.writer().add(line.type, line.schema, line.payload));
    } else {
      VARVE_TRY(checked(line));
    }
    ++appended_;
    return engine_.writer().waiting_bytes() > k_most_waiting_bytes ? engine_.writer().commit(false)
                                                                   : Result<void>();
  }
  Result<std::uint64_t> sync() override {
    LogWriter& writer = engine_.writer();
    VARVE_TRY(writer.commit());
    if (writer.options().durability == Durability::sync) {
      VARVE_TRY(writer.sync());
    }
    return appended_;
  }
  Result<std::uint64_t> flush() override {
    VARVE_TRY(engine_.writer().commit(false));
    return appended_;
  }
  Result<void> close() override { return engine_.writer().commit(false); }

 private:
  static std::unexpected<Error> undecodable(const ValueFault& fault,
                                            const std::string& cause = {}) {
    const std::string word = std::string(" (") + fault.word + ')';
    return fault.limit
               ? fail(ErrorCode::limit, fault.word,
                      "the event exceeds a decoding budget" + word + budget_remedy(fault.word))
               : fail(ErrorCode::invalid_argument, fault.word,
                      "the event is invalid" + word + cause);
  }

  Result<RecordPlace> checked_mutation(ByteSpan payload) {
    V2Mutation mutation;
    if (const auto fault = decode_mutation(payload, budgets_.event, mutation)) {
      return undecodable(*fault);
    }
    if (const std::uint64_t order = engine_.order_for(mutation.event);
        mutation.availability_order != order) {
      return fail(
          ErrorCode::invalid_argument, "availability_order",
          "\"availability_order\" must be " + (order == 0 ? "null" : std::to_string(order)));
    }
    return engine_.take(mutation.event, payload);
  }

  Result<RecordPlace> checked_schema2(Schema2Type type, ByteSpan payload) {
    Schema2Record record;
    std::string why;
    if (const auto fault = decode_schema2(type, payload, budgets_.event, record, &why)) {
      return undecodable(*fault, why.empty() ? why : ": " + why);
    }
    return engine_.take(record, payload);
  }

  // A Store v2 takes its own records, and stores an event of Store v1 as a mutation.
  Result<RecordPlace> checked(const EventLine& line) {
    if (engine_.writer().manifest()) {
      if (line.type == k_type_mutation && line.schema == k_event_schema) {
        return checked_mutation(line.payload);
      }
      if (line.schema == k_schema2 && !schema2_name(line.type).empty()) {
        return checked_schema2(Schema2Type{line.type}, line.payload);
      }
    }
    RecordHeader header;
    header.type = line.type;
    header.schema = line.schema;
    header.payload_length = static_cast<std::uint32_t>(line.payload.size());
    ReplayEvent read;
    read_event(header, 0, line.payload, budgets_.event, read);
    if (read.word != nullptr) {
      const std::string cause =
          std::string_view(read.word) == "invalid_event"
              ? ": " + describe_invalid_event(static_cast<EventType>(line.type), line.payload)
              : "";
      return undecodable({read.word, read.kind == RefusalKind::resource_limit, 0}, cause);
    }
    return engine_.take(read.event, line.payload);
  }

  JobEngine engine_;
  Budgets budgets_;
  bool unchecked_;
  EventLineParser parser_;
  std::uint64_t appended_ = 0;
};

Result<InitializeOptions> initialize_options(const WriteRequest& request) {
  InitializeOptions out;
  out.environment = request.environment;
  out.existing = request.options.contains("existing");
  VARVE_ASSIGN(const std::uint64_t version, number_option(request.options, "format-version", 1));
  out.version = static_cast<unsigned>(std::min<std::uint64_t>(version, 3));
  VARVE_ASSIGN(out.retention, requested_retention(request.options));
  if (const auto digits = request.options.find("store-id"); digits != request.options.end()) {
    const auto bytes = base::from_hex(digits->second);
    if (!bytes || bytes->size() != k_id_bytes) {
      return fail(ErrorCode::invalid_argument, "store-id", "--store-id: expected 32 hex digits");
    }
    out.store_id = load_id(bytes->data());
  }
  return out;
}

}  // namespace

Result<WriteReport> init_store(io::FileSystem& files, const std::string& path,
                               const WriteRequest& request) {
  VARVE_ASSIGN(InitializeOptions options, initialize_options(request));
  if (const auto root = files.open_directory(path)) {
    const auto entries = (*root)->list();
    options.existing = options.existing || (entries && entries->empty());
  }
  WriteReport report = report_for(request);
  // What an interrupted initialization left is finished, not made.
  using Members = std::vector<std::pair<std::string, std::size_t>>;
  const Members members = options.version == 2
                              ? Members{{std::string(k_lock_name), 0},
                                        {std::string(k_epochs_name), 0},
                                        {std::string(k_store_v2_name), k_store_bytes},
                                        {std::string(k_current_name), k_current_bytes}}
                              : Members{{std::string(k_lock_name), 0},
                                        {"segments/" + segment_name(1), k_header_bytes},
                                        {std::string(k_store_name), k_store_bytes}};
  for (const auto& [file, bytes] : members) {
    if (!files.identity_of(path + '/' + file)) {
      report.actions.push_back({file, "create", 0, bytes});
    }
  }
  if (options.version == 1) {
    report.detail.set("note",
                      "this is a Store v1, and the original engine opens only Store v2 since "
                      "release 1.5; --format-version 2 creates one");
  } else if (options.retention) {
    report.detail.set("note",
                      "the original engine ignores a new store's retention and applies its own, "
                      "24 hours by default; it obeys this one after a job was added and the store "
                      "compacted");
  }
  if (request.dry_run) {
    VARVE_TRY(may_initialize(files, path, options));
    return report;
  }
  const auto create = [&]() -> Result<void> {
    VARVE_ASSIGN(Ownership owner, initialize(files, path, options));
    // Step 6: everything once more under the same lock.
    LogWriterOptions reading;
    reading.environment = request.environment;
    VARVE_ASSIGN(const Candidate candidate, recovered(std::move(owner), reading));
    report.detail.set("store_id", base::to_hex(candidate.facts.store_id));
    return {};
  };
  VARVE_TRY(io::create_or_undo(
      files, path,
      {k_current_name, k_store_name, k_store_stage_prefix, k_current_stage_prefix,
       k_marker_stage_prefix, k_manifest_name, segment_name(1), k_segment_stage_prefix,
       k_segments_name, k_candidate_prefix, k_epoch_prefix, k_epochs_name, k_lock_name},
      create));
  return report;
}

Result<std::unique_ptr<Appender>> open_store_appender(io::FileSystem& files,
                                                      const std::string& path,
                                                      const WriteRequest& request) {
  VARVE_ASSIGN(LogWriterOptions options, requested_options(request));
  const bool unchecked = request.options.contains("unchecked");
  VARVE_ASSIGN(Candidate candidate,
               recovered(files, path, options, unchecked ? Replayed::nothing : Replayed::jobs));
  // A store that only Tay runs gets nothing but the format. Any other writer of ours adds the note.
  options.notes_end = candidate.owner.root().identity_of(k_durable_end_name).has_value();
  VARVE_ASSIGN(JobEngine engine, activated_engine(candidate, options));
  return std::make_unique<LineAppender>(std::move(engine), options.budgets, unchecked);
}

Result<WriteReport> seal_store(io::FileSystem& files, const std::string& path,
                               const WriteRequest& request) {
  io::read_meter().expect_passes(2);  // recovery, then the segment to seal
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(Candidate candidate, recovered(files, path, options, Replayed::jobs));
  WriteReport report = report_for(request);
  const Segment highest = candidate.facts.segments.back();
  const bool exhausted = candidate.facts.exhausted();
  if (exhausted || (!highest.sealed && highest.id == k_u64_max)) {
    return fail(ErrorCode::limit, "sequence_exhausted",
                "the store has used all its sequence numbers or segment ids", path);
  }
  if (!highest.sealed && highest.records == 0) {
    report.detail.set("why", "the active segment is empty");
    return report;
  }
  if (!request.dry_run) {
    VARVE_ASSIGN(LogWriter writer, activated(candidate, options));
    if (!highest.sealed) {
      VARVE_TRY(writer.rotate());
    }
  }
  if (!highest.sealed) {
    report.actions.push_back({candidate.facts.segments_prefix + highest.name, "write footer",
                              highest.bytes(), k_footer_bytes});
  }
  report.actions.push_back(begin_segment(candidate.facts, highest.id + 1));
  return report;
}

Result<WriteReport> recover_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  io::read_meter().expect_passes(1);  // the log is checked, then replayed
  VARVE_ASSIGN(const LogWriterOptions options, requested_options(request));
  VARVE_ASSIGN(Candidate candidate, recovered(files, path, options, Replayed::jobs));
  WriteReport report = report_for(request);
  const std::uint64_t highest = candidate.facts.segments.back().id;
  report.detail.set("records", candidate.facts.totals.records);
  report.detail.set("jobs", std::uint64_t{candidate.jobs.size()});
  if (!candidate.facts.highest_sealed() || candidate.facts.exhausted()) {
    return report;
  }
  if (!request.dry_run) {
    VARVE_TRY(activated(candidate, options));
  }
  report.actions.push_back(begin_segment(candidate.facts, highest + 1));
  return report;
}

}  // namespace varve::tay
