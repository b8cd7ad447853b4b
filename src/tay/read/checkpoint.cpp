// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/checkpoint.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "tay/payload/v2_records.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/window.hpp"
#include "tay/state/v2_judge.hpp"

namespace varve::tay {

namespace {

class CheckpointLoader {
 public:
  CheckpointLoader(const Snapshot& snapshot, const ExamineRequest& request,
                   const std::function<void(Refusal)>& refuse, Examination& out)
      : snapshot_(snapshot), request_(request), out_(out) {
    refuse_ = [this, &refuse](Refusal refusal) {
      complete_ = false;
      refuse(std::move(refusal));
    };
  }

  Result<bool> run(const IndexDescriptor& index) {
    VARVE_ASSIGN(WalkedIndex walked, walk_index(snapshot_, index, refuse_));
    out_.index_files = std::move(walked.files);
    complete_ = complete_ && !walked.file_missing;
    count_index(index);
    for (auto& [segment, records] : walked.records) {
      std::ranges::sort(records, {}, [](const IndexedRecord& record) {
        return std::tuple(record.offset, record.tree);
      });
      VARVE_TRY(add_source(segment, std::move(records)));
    }
    for (const bool primary : {true, false}) {
      for (const Source& source : sources_) {
        VARVE_TRY(read_source(source, primary));
      }
    }
    const auto& root = index.roots[static_cast<std::size_t>(IndexTree::root)];
    const std::uint64_t expected = root ? root->count : 0;
    const bool is_only_newer = out_.newer && !out_.first_fault;
    (is_only_newer ? out_.totals.unknown : out_.totals.lost) +=
        expected - std::min<std::uint64_t>(expected, out_.jobs.size());
    return complete_;
  }

 private:
  struct Source {
    std::uint32_t index = 0;  // see open_segment()
    std::string path;
    bool verified = false;  // else its damage has been reported
    std::vector<IndexedRecord> records;
  };

  void count_index(const IndexDescriptor& index) {
    for (const auto& [path, pages] : out_.index_files) {
      out_.totals.units += 1 + pages.size();
      out_.totals.bytes += k_index_header_bytes;
      for (const auto& [offset, page] : pages) {
        out_.totals.bytes += page.bytes;
      }
    }
    const auto count = [&index](IndexTree tree) {
      const auto& root = index.roots[static_cast<std::size_t>(tree)];
      return root ? root->count : 0;
    };
    if (count(IndexTree::root) != count(IndexTree::work) + count(IndexTree::expiry)) {
      refuse_(
          epoch_refusal("index_counts", epoch_path(snapshot_.v2->current.epoch_id) + "/MANIFEST",
                        "the live and the ended jobs of the index do not add up to all its jobs"));
    }
  }

  Result<void> add_source(const IndexedSegment& segment, std::vector<IndexedRecord> records) {
    Source source;
    source.path = epoch_path(segment.epoch) + "/segments/" + segment_name(segment.id);
    source.records = std::move(records);
    const bool own = segment.epoch == snapshot_.v2->current.epoch_id;
    const auto in_epoch = std::ranges::find(out_.segments, segment.id, &Segment::id);
    const auto listed = snapshot_.v2->index_files.find(source.path);
    if (own ? in_epoch == out_.segments.end() : listed == snapshot_.v2->index_files.end()) {
      refuse_(epoch_refusal("missing_index_file", source.path,
                            "the index refers to this file, which is missing"));
      return {};
    }
    bool matches = false;
    if (own) {
      // The file itself has been compared with the manifest.
      const auto bases = snapshot_.v2->base_segments();
      const auto base = std::ranges::find(bases, segment.id, &BaseSegment::id);
      matches =
          base != bases.end() && base->bytes == segment.bytes && base->digest == segment.digest;
      source.index = static_cast<std::uint32_t>(in_epoch - out_.segments.begin());
      source.verified = matches && !in_epoch->hurt;
    } else {
      source.index = static_cast<std::uint32_t>(out_.segments.size() + out_.older.size());
      VARVE_ASSIGN(matches, check_older(segment, source.path, listed->second));
      source.verified = matches && !out_.older.back().hurt;
    }
    if (!matches) {
      Refusal refusal =
          epoch_refusal("index_segment_digest", source.path,
                        "the segment does not match the size and SHA-256 in the index");
      refusal.unit = "segment";
      refusal.length = segment.bytes;
      refuse_(std::move(refusal));
    }
    sources_.push_back(std::move(source));
    return {};
  }

  // Walks a segment of an older epoch. Returns whether it is the one that the index describes.
  Result<bool> check_older(const IndexedSegment& wanted, const std::string& path,
                           const io::FileIdentity& identity) {
    std::vector<Segment> one(1);
    one[0].id = wanted.id;
    one[0].name = path;
    one[0].identity = identity;
    LogPassOptions options = reading_options(snapshot_, request_.budgets, request_.threads);
    options.from_start = options.has_highest = false;
    options.file_prefix.clear();
    options.refused = refuse_;
    VARVE_ASSIGN(const LogPassResult walked, run_log_pass(*snapshot_.root, one, options));
    out_.totals.units += walked.totals.units;
    out_.totals.bytes += walked.totals.bytes;
    out_.older.push_back(std::move(one[0]));
    if (identity.size_bytes != wanted.bytes) {
      return false;
    }
    VARVE_ASSIGN(const auto file, open_listed(*snapshot_.root, path));
    VARVE_ASSIGN(const base::Sha256 digest, sha256_of(*file, wanted.bytes));
    return digest == wanted.digest;
  }

  Result<void> read_source(const Source& source, bool primary) {
    VARVE_ASSIGN(const auto file, open_listed(*snapshot_.root, source.path));
    window_.open(*file, segment_at(out_, source.index).bytes());
    const IndexedRecord* in_root = nullptr;  // the last record of `root` that was passed
    for (const IndexedRecord& record : source.records) {
      in_root = record.tree == IndexTree::root ? &record : in_root;
      if (primary != (record.tree <= IndexTree::schedules)) {
        continue;
      }
      const Job* const job = record.tree >= IndexTree::work ? same_job(record, in_root) : nullptr;
      if (job == nullptr) {
        VARVE_TRY(read_record(source, record));
      } else if (!belongs_in_tree(*job, record)) {
        refuse_record(source, record, contradiction());
      }
    }
    return {};
  }

  // The job that `root` has loaded through an identical pointer.
  const Job* same_job(const IndexedRecord& record, const IndexedRecord* in_root) const {
    const auto pointer = [](const IndexedRecord& one) {
      return std::tie(one.offset, one.bytes, one.sequence, one.digest);
    };
    return in_root != nullptr && pointer(*in_root) == pointer(record) &&
                   in_root->key.size() == k_id_bytes
               ? out_.jobs.find(load_id(in_root->key.data()))
               : nullptr;
  }

  Result<void> read_record(const Source& source, const IndexedRecord& record) {
    VARVE_ASSIGN(const ByteSpan view, window_.view(record.offset, record.bytes));
    const DecodedRecord found =
        decode_record(view.first(std::min<std::size_t>(view.size(), record.bytes)),
                      request_.budgets.payload_bytes);
    if (found.status != RecordStatus::record || found.header.frame_bytes() != record.bytes ||
        found.header.sequence != record.sequence || base::sha256(found.payload) != record.digest) {
      complete_ = false;
      if (source.verified) {
        refuse_record(source, record,
                      epoch_refusal("index_record", {}, "the index expects another record here"));
      }
      return {};
    }
    const SegmentPlace place{source.index, record.offset};
    const bool is_job = record.tree != IndexTree::schedules && record.tree != IndexTree::results;
    if (auto refusal = is_job ? take_job(record, found, place) : take_other(record, found, place)) {
      refuse_record(source, record, std::move(*refusal));
    }
    return {};
  }

  std::optional<Refusal> take_job(const IndexedRecord& record, const DecodedRecord& found,
                                  SegmentPlace place) {
    if (found.header.type != k_type_snapshot || found.header.schema != k_event_schema) {
      return unexpected_type();
    }
    V2Snapshot snapshot;
    if (const auto fault = decode_snapshot(found.payload, request_.budgets.event, snapshot)) {
      return epoch_payload_refusal(*fault, found.header, found.payload);
    }
    if (!belongs_in_tree(snapshot.job, record)) {
      return contradiction();
    }
    if (const Job* const known = out_.jobs.find(snapshot.job.id)) {
      return known->revision == snapshot.job.revision ? std::nullopt
                                                      : std::optional(contradiction());
    }
    add_snapshot(snapshot, place, out_.jobs);
    note_applied(place);
    return record.tree != IndexTree::root && complete_ ? std::optional(contradiction())
                                                       : std::nullopt;
  }

  std::optional<Refusal> take_other(const IndexedRecord& record, const DecodedRecord& found,
                                    SegmentPlace place) {
    const bool is_result = record.tree == IndexTree::results;
    const bool is_gate = !is_result && base::as_text(record.key).starts_with(k_gate_key_prefix);
    const Schema2Type type = is_result ? Schema2Type::result
                             : is_gate ? Schema2Type::gate
                                       : Schema2Type::schedule_membership;
    if (Schema2Type{found.header.type} != type || found.header.schema != k_schema2) {
      return unexpected_type();
    }
    Schema2Record decoded;
    if (const auto fault = decode_schema2(type, found.payload, request_.budgets.event, decoded)) {
      return epoch_payload_refusal(*fault, found.header, found.payload);
    }
    const ByteSpan key = ByteSpan(record.key).subspan(is_gate ? k_gate_key_prefix.size() : 0);
    const std::string_view name = is_gate ? decoded.availability_key : decoded.schedule_id;
    if (!std::ranges::equal(key, is_result ? ByteSpan(decoded.job_id) : base::as_bytes(name))) {
      return contradiction();
    }
    if (type == Schema2Type::schedule_membership) {
      out_.epoch.restore(decoded.schedule_id, decoded.schedule);
    } else if (!out_.epoch.apply(decoded, record.sequence, place, found.payload, out_.jobs)) {
      return complete_ ? std::optional(contradiction()) : std::nullopt;
    }
    note_applied(place);
    return std::nullopt;
  }

  static bool belongs_in_tree(const Job& job, const IndexedRecord& record) {
    const ByteSpan key = record.key;
    switch (record.tree) {
      case IndexTree::root:
        return std::ranges::equal(key, job.id);
      case IndexTree::work:
        return std::ranges::equal(key, job.id) && !is_terminal(job.state);
      case IndexTree::expiry:
        return key.size() == 8 + k_id_bytes && base::u64be(key.data()) == job.terminal_at &&
               std::ranges::equal(key.subspan(8), job.id) && is_terminal(job.state);
      default:
        return true;
    }
  }

  static Refusal contradiction() {
    return epoch_refusal("index_entry", {},
                         "the record contradicts its key or the other trees of the index");
  }
  static Refusal unexpected_type() {
    return epoch_refusal("index_not_understood", {},
                         "the index points to a record of a type or schema that this build does "
                         "not expect there",
                         Verdict::unknown);
  }

  void refuse_record(const Source& source, const IndexedRecord& record, Refusal refusal) {
    refusal.file = source.path;
    refusal.offset = record.offset;
    refusal.length = record.bytes;
    refusal.sequence = record.sequence;
    refusal.unit = "record";
    refuse_(std::move(refusal));
  }

  void note_applied(SegmentPlace place) const {
    if (request_.applied) {
      request_.applied(place.segment, place.offset);
    }
  }

  const Snapshot& snapshot_;
  const ExamineRequest& request_;
  Examination& out_;
  IndexRefuse refuse_;
  std::vector<Source> sources_;
  Window window_;
  bool complete_ = true;
};

}  // namespace

Result<bool> load_checkpoint(const Snapshot& snapshot, const IndexDescriptor& index,
                             const ExamineRequest& request,
                             const std::function<void(Refusal)>& refuse, Examination& out) {
  return CheckpointLoader(snapshot, request, refuse, out).run(index);
}

}  // namespace varve::tay
