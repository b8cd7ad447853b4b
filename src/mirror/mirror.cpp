// SPDX-License-Identifier: MIT OR Apache-2.0
#include "mirror/mirror.hpp"

#include <algorithm>
#include <cerrno>
#include <map>
#include <mutex>
#include <set>
#include <span>
#include <utility>

#include "base/pipeline.hpp"
#include "base/reasons.hpp"
#include "engine/files/safe_change.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "mirror/mirror_directory.hpp"
#include "mirror/mirror_download.hpp"
#include "mirror/mirror_lineage.hpp"
#include "mirror/mirror_parts.hpp"

namespace varve::serve {

namespace {

using SegmentFate = MirroredSegment::Fate;

// Small segments would leave the line idle one by one; parts_at_once bounds all together.
constexpr unsigned k_segments_at_once = 3;
constexpr unsigned k_most_failed_downloads = 3;
constexpr std::size_t k_most_segment_findings = 100;  // of a segment
constexpr int k_most_listings = 10;                   // until one is as new as what came

bool is_interruption(const Error& error) { return error.reason == reasons::k_interrupted; }

// A segment on its way.
struct Fetch {
  RemoteSegment segment;  // as it was listed
  bool replaces = false;
  MirroredSegment outcome = {};
  jss::Header header = {};  // of what has come
};

}  // namespace

struct Mirror::Impl {
  Impl(io::FileSystem& files_, io::Environment& environment_, MirrorOptions options_)
      : files(files_), environment(environment_), options(std::move(options_)) {}

  io::FileSystem& files;
  io::Environment& environment;
  MirrorOptions options;
  std::string path;
  std::shared_ptr<RemoteArchive> archive;
  std::unique_ptr<MirrorDirectory> directory;
  std::unique_ptr<jss::Archive> snapshot;  // of the copy, when the server was last asked

  // Of the round under way.
  MirrorReport report;
  std::map<std::string, MirroredSegment> changes;
  std::vector<RemoteSegment> listed;  // when the server was last asked
  std::optional<MirrorBreak> stop;
  bool server_has_any = false;
  std::set<std::uint64_t> lacking;  // numbers of listed segments that the copy has not in full
  bool list_is_old = false;         // the copy has got a later generation than it tells of
  unsigned failures_in_a_row = 0;
  std::mutex mutex;
  std::uint64_t bytes_arrived = 0;
  std::uint64_t bytes_to_come = 0;

  bool ended() const { return report.interrupted || report.error; }
  bool interrupted() const { return options.interrupted && options.interrupted(); }

  void arrived(std::uint64_t bytes) {
    const std::lock_guard lock(mutex);
    bytes_arrived += bytes;
    if (options.progress) {
      options.progress(bytes_arrived, std::max(bytes_arrived, bytes_to_come));
    }
  }

  void tell(MirroredSegment change);
  Result<void> find_directory();
  Result<std::vector<Fetch>> list();
  Result<std::vector<Fetch>> compare();
  Result<bool> is_whole(const RemoteSegment& segment, const MirrorDirectory::Local& local);
  Result<VerifyReport> check(const std::string& file, FindingSink& findings) const;
  Result<std::vector<Fetch>> add_what_is_new(std::vector<Fetch> fetches);
  void take_over(std::span<Fetch> fetches);
  void fetch(Fetch& fetch);
  Result<void> verify(Fetch& fetch);
  Error other_generation(const Fetch& fetch) const;
  bool is_listed(const Fetch& fetch) const;
  bool may_lose_rows(std::uint64_t number) const;
  bool settle(Fetch& fetch);
  Result<void> replace(Fetch& fetch);
  Result<void> publish(Fetch& fetch);
  Result<void> look_at_vanished();
  Result<void> follow(std::vector<Fetch> fetches);
  Result<MirrorReport> round();
};

// In place of what was told of the same segment before.
void Mirror::Impl::tell(MirroredSegment change) {
  const auto [entry, first] = changes.try_emplace(change.name);
  if (!first && entry->second.fate == SegmentFate::added && change.fate == SegmentFate::replaced) {
    change.fate = SegmentFate::added;  // the round began without it
  }
  entry->second = std::move(change);
}

// Whoever moves the copy away and makes a new directory wants it filled. Where a disk was unmounted
// nobody does: the archive would fill the disk below.
Result<void> Mirror::Impl::find_directory() {
  if (directory != nullptr) {
    VARVE_ASSIGN(const io::FileIdentity before, directory->place().identity());
    VARVE_ASSIGN(const io::FileIdentity now, files.identity_of(path));
    if (now.same_object(before)) {
      return {};
    }
    if (now.device != before.device) {
      Error error = fail_errno(EEXIST, "mirror", path).error();
      error.message =
          "the directory is now on a different disk; nothing was changed; restart the mirror to "
          "fill it";
      return std::unexpected(std::move(error));
    }
  }
  if (options.check_place) {
    VARVE_TRY(options.check_place(path));
  }
  VARVE_ASSIGN(directory, MirrorDirectory::open(files, environment, path, archive->url()));
  return {};
}

// Asks the server what it has now. Gives what is to be fetched.
Result<std::vector<Fetch>> Mirror::Impl::list() {
  VARVE_ASSIGN(listed, archive->list());
  const auto place = std::make_shared<jss::StorePlace>();
  VARVE_ASSIGN(place->directory, files.open_directory(path));
  VARVE_ASSIGN(snapshot, jss::Archive::list(files, place, snapshot.get(), /*skips_links=*/true));
  VARVE_ASSIGN(stop, first_break(*snapshot, *directory, listed, options, report.gaps));
  list_is_old = false;
  server_has_any = !listed.empty();
  std::erase_if(listed, [&](const RemoteSegment& segment) {
    return segment.index < options.first_segment || segment.index > options.last_segment;
  });
  report.segments = listed.size();
  return compare();
}

// What the copy has of the listed segments is counted or told.
Result<std::vector<Fetch>> Mirror::Impl::compare() {
  std::vector<Fetch> out;
  std::uint64_t bytes = 0;
  bool touched = false;
  report.present = 0;
  lacking.clear();
  VARVE_ASSIGN(const auto recorded, jss::read_gaps(directory->place()));
  for (const RemoteSegment& segment : listed) {
    VARVE_ASSIGN(const auto local, directory->look(segment.name));
    bool has_all = local.has_value();
    if (local && local->mark == SegmentMark{segment.checksum, segment.size_bytes}) {
      VARVE_ASSIGN(has_all, is_whole(segment, *local));
      report.present += has_all && !changes.contains(segment.name) ? 1 : 0;
      touched = touched || local->touched;
    } else if (local && !local->own) {
      has_all = is_earlier_generation(directory->place(), segment);
      tell({segment.name, SegmentFate::foreign, segment.size_bytes});
    } else if (local && (predates_loss(*snapshot, recorded, segment) ||
                         is_emptied_segment(*snapshot, segment))) {
      tell({.name = segment.name,
            .fate = SegmentFate::kept,
            .bytes = local->mark.size_bytes,
            .has_lost_rows = true});
    } else if (!stop || segment.index < stop->next_segment) {
      out.push_back({segment, has_all});
      bytes += segment.size_bytes;
    }
    if (!has_all) {
      lacking.insert(segment.index);
    }
  }
  if (touched) {
    VARVE_TRY(directory->keep_notes());
  }
  const std::lock_guard lock(mutex);
  bytes_to_come = bytes_arrived + bytes;
  return out;
}

// Whether a local copy that has the server's header and size has its bytes, too. Only one that was
// written to since it was last found whole is read for that; what is wrong with it is told.
Result<bool> Mirror::Impl::is_whole(const RemoteSegment& segment,
                                    const MirrorDirectory::Local& local) {
  if (!local.touched || interrupted()) {
    return true;  // the next round asks again
  }
  FindingList findings(k_most_segment_findings);
  const auto checked = check(directory->place().path() + "/" + segment.name, findings);
  if (checked && checked->verdict == Verdict::clean) {
    directory->note_whole(segment.name, local.modified_ns);
    return true;
  }
  MirroredSegment hurt{segment.name, SegmentFate::foreign, segment.size_bytes};
  if (!checked) {
    hurt.error = checked.error();
  }
  hurt.findings = std::move(findings.findings());
  tell(std::move(hurt));
  return false;
}

// Adds the segments that the copy does not have, and lists again until nothing that came is of a
// later generation than was listed. Gives those that are then to be replaced, the newest first.
Result<std::vector<Fetch>> Mirror::Impl::add_what_is_new(std::vector<Fetch> fetches) {
  for (int lists = 1;; ++lists) {
    const auto replacements =
        std::ranges::stable_partition(fetches, [](const Fetch& one) { return !one.replaces; });
    take_over({fetches.begin(), replacements.begin()});
    if (!list_is_old || ended()) {
      fetches.erase(fetches.begin(), replacements.begin());
      std::ranges::reverse(fetches);
      return fetches;
    }
    if (lists == k_most_listings) {
      return std::unexpected(
          archive->at(fail(ErrorCode::locked, reasons::k_changed_while_reading,
                           "the server compacts faster than the mirror can follow; try again")
                          .error(),
                      "", 0));
    }
    VARVE_ASSIGN(fetches, list());
  }
}

void Mirror::Impl::take_over(std::span<Fetch> fetches) {
  std::size_t next = 0;
  base::run_ordered_pipeline<Fetch>(
      k_segments_at_once, k_segments_at_once,
      [&]() -> std::optional<Fetch> {
        while (next < fetches.size() && !interrupted()) {
          Fetch& one = fetches[next++];
          if (!one.replaces || may_lose_rows(one.segment.index)) {
            return std::move(one);
          }
          tell({one.segment.name, SegmentFate::waiting, one.segment.size_bytes});
        }
        return std::nullopt;
      },
      [&](Fetch& one, unsigned) { fetch(one); }, [&](Fetch& one) { return settle(one); });
  report.interrupted = report.interrupted || interrupted();
}

// On a worker: downloads and verifies.
void Mirror::Impl::fetch(Fetch& fetch) {
  MirroredSegment& outcome = fetch.outcome;
  outcome.name = fetch.segment.name;
  outcome.fate = fetch.replaces ? SegmentFate::replaced : SegmentFate::added;
  DownloadOptions download;
  download.parts_at_once = options.parts_at_once;
  download.part_bytes = options.part_bytes;
  download.arrived = [this](std::uint64_t bytes) { arrived(bytes); };
  download.interrupted = options.interrupted;
  const auto earlier = fetch.replaces
                           ? directory->place().open_file(outcome.name, io::OpenMode::read)
                           : Result<std::unique_ptr<io::File>>();
  download.earlier = earlier ? earlier->get() : nullptr;
  // Bytes that an earlier run left, that were copied, or that changed in transit say nothing about
  // the server's segment. Only a second, full download can.
  for (bool first = true;; first = false, download.earlier = nullptr) {
    outcome.findings.clear();
    const auto done = download_segment(directory->work(), *archive, outcome.name, download);
    if (done) {
      outcome.bytes = done->bytes;
      outcome.bytes_before = done->bytes_before;
      outcome.bytes_reused = done->bytes_reused;
      const std::lock_guard lock(mutex);
      bytes_to_come -= std::min(bytes_to_come, done->bytes_reused);
    }
    Result<void> verified = done ? verify(fetch) : std::unexpected(done.error());
    if (verified) {
      return;
    }
    const bool again = done && discard_parts(directory->work(), outcome.name) && first &&
                       (done->bytes_before != 0 || !is_changed_generation(verified.error()));
    if (!again) {
      outcome.fate = SegmentFate::failed;
      outcome.error = std::move(verified).error();
      return;
    }
  }
}

// Everything that `varve verify` looks at.
Result<VerifyReport> Mirror::Impl::check(const std::string& file, FindingSink& findings) const {
  OpenOptions open;
  open.threads = options.threads;
  VARVE_ASSIGN(const auto view, jss::format().open(files, file, open));
  VerifyRequest request;
  request.threads = options.threads;
  return view->verify(request, findings);
}

// A segment that is not clean is not put in place. Nor is another one than was listed, or an
// earlier generation of it, which a cache may have or an earlier run has left.
Result<void> Mirror::Impl::verify(Fetch& fetch) {
  const std::string name = part_file_name(fetch.segment.name);
  VARVE_ASSIGN(fetch.header, directory->header_of_download(name));
  if (fetch.header.checksum == fetch.segment.checksum &&
      fetch.outcome.bytes != fetch.segment.size_bytes) {
    return std::unexpected(
        archive->at(invalid_reply("its size is not that of the listed segment").error(),
                    fetch.segment.name, 0));
  }
  FindingList findings(k_most_segment_findings);
  VARVE_ASSIGN(const VerifyReport verified, check(directory->work_path(name), findings));
  if (verified.verdict == Verdict::clean && fetch.header.checksum != 0) {
    return has_only_rows(fetch.header, fetch.segment) ? Result<void>()
                                                      : std::unexpected(other_generation(fetch));
  }
  for (Finding& finding : findings.findings()) {
    finding.file = fetch.segment.name;
  }
  fetch.outcome.findings = std::move(findings.findings());
  return std::unexpected(archive->at(
      fail(verified.verdict == Verdict::unknown ? ErrorCode::limit : ErrorCode::damaged,
           "not-clean", "the segment that the server sent fails verification and was discarded")
          .error(),
      fetch.segment.name, 0));
}

Error Mirror::Impl::other_generation(const Fetch& fetch) const {
  return archive->at(
      fail(ErrorCode::locked, reasons::k_changed_while_reading,
           "the server sent a different version of the segment than it lists; try again")
          .error(),
      fetch.segment.name, 0);
}

// Whether the list is as new as what came.
bool Mirror::Impl::is_listed(const Fetch& fetch) const {
  const auto now = std::ranges::find(listed, fetch.segment.index, &RemoteSegment::index);
  return now != listed.end() && has_all_rows(fetch.header, *now);
}

// A compaction drops a row only for a newer one, which stands in the same segment or in one with a
// higher number. So a segment of the copy is replaced or removed only while the copy has every
// segment with a higher number, in whatever generation, that a list names which is as new as all
// that the copy has got. In which order they are replaced does not matter.
bool Mirror::Impl::may_lose_rows(std::uint64_t number) const {
  return lacking.upper_bound(number) == lacking.end();
}

// In order, on the calling thread. False ends the round.
bool Mirror::Impl::settle(Fetch& fetch) {
  MirroredSegment& outcome = fetch.outcome;
  if (outcome.error && is_interruption(*outcome.error)) {
    report.interrupted = true;
    return false;
  }
  if (!outcome.error) {
    auto done = fetch.replaces ? replace(fetch) : publish(fetch);
    if (!done) {
      report.error = std::move(done).error();
      return false;
    }
  }
  const std::optional<Error> error = outcome.error;
  tell(std::move(outcome));
  failures_in_a_row = error ? failures_in_a_row + 1 : 0;
  if (failures_in_a_row == k_most_failed_downloads) {
    report.error = error;
    report.error->message += "; three segments in a row failed, so the rest was skipped";
  }
  return !ended();
}

// What came may have been compacted since the server was asked, for rows in segments that were not
// there yet: they come first.
Result<void> Mirror::Impl::replace(Fetch& fetch) {
  if (!is_listed(fetch)) {
    VARVE_ASSIGN(auto fetches, list());
    VARVE_TRY(add_what_is_new(std::move(fetches)));
  }
  if (ended() || !may_lose_rows(fetch.segment.index)) {
    fetch.outcome.fate = SegmentFate::waiting;
    return {};
  }
  if (!is_listed(fetch)) {
    fetch.outcome.fate = SegmentFate::failed;
    fetch.outcome.error = other_generation(fetch);
    return {};
  }
  return publish(fetch);
}

Result<void> Mirror::Impl::publish(Fetch& fetch) {
  const std::string& name = fetch.segment.name;
  VARVE_ASSIGN(
      const bool published,
      directory->publish(name, part_file_name(name), {fetch.header.checksum, fetch.outcome.bytes}));
  VARVE_TRY(discard_parts(directory->work(), name));
  if (published) {
    lacking.erase(fetch.segment.index);
    list_is_old = list_is_old || !is_listed(fetch);
  } else {
    fetch.outcome.fate = SegmentFate::foreign;
  }
  return {};
}

Result<void> Mirror::Impl::look_at_vanished() {
  model::SafeChange pruning;
  pruning.check = [this]() -> Result<std::vector<model::Removal>> {
    std::vector<model::Removal> removals;
    for (const std::string& name : directory->own_names()) {
      VARVE_ASSIGN(const auto local, directory->look(name));
      // A file that somebody else removed or changed is no longer the mirror's.
      if (local && local->own && std::ranges::count(listed, name, &RemoteSegment::name) == 0) {
        tell({name, SegmentFate::kept, local->mark.size_bytes});
        const std::uint64_t number = jss::segment_number(name).value_or(0);
        if (options.prune && server_has_any && !stop && may_lose_rows(number) &&
            !is_lost_segment(number, listed)) {
          removals.push_back({name, local->mark.size_bytes});
        }
      }
    }
    return removals;
  };
  pruning.remove = [this](const model::Removal& one) { return directory->remove(one.file); };
  VARVE_ASSIGN(const model::ChangeOutcome outcome, model::apply_change(pruning, false));
  for (const model::Removal& one : outcome.removed) {
    tell({one.file, SegmentFate::pruned, one.bytes});
  }
  return outcome.removal;
}

Mirror::Mirror(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Mirror::~Mirror() = default;

Result<std::unique_ptr<Mirror>> Mirror::open(io::FileSystem& files, io::Environment& environment,
                                             const std::string& url, const std::string& directory,
                                             RemoteOptions remote, MirrorOptions options) {
  VARVE_ASSIGN(const RemoteAddress address, RemoteAddress::parse(url));
  if (!address.segment.empty()) {
    return fail(ErrorCode::invalid_argument, "usage",
                "mirror takes the address of an archive, not of one segment", url);
  }
  auto impl = std::make_unique<Impl>(files, environment, std::move(options));
  impl->path = directory;
  remote.connections = std::max(impl->options.parts_at_once, 1U);
  remote.interrupted = impl->options.interrupted;
  VARVE_ASSIGN(impl->archive, RemoteArchive::connect(address, std::move(remote)));
  VARVE_TRY(impl->find_directory());
  return std::unique_ptr<Mirror>(new Mirror(std::move(impl)));
}

Result<void> Mirror::Impl::follow(std::vector<Fetch> fetches) {
  VARVE_ASSIGN(auto replacements, add_what_is_new(std::move(fetches)));
  if (!ended()) {
    take_over(replacements);
  }
  return ended() ? Result<void>() : look_at_vanished();
}

Result<MirrorReport> Mirror::Impl::round() {
  report = {};
  report.url = archive->url();
  report.directory = path;
  changes.clear();
  bytes_arrived = 0;
  failures_in_a_row = 0;
  VARVE_TRY(find_directory());
  VARVE_ASSIGN(std::vector<Fetch> fetches, list());
  std::vector<std::string> wanted;
  for (const Fetch& fetch : fetches) {
    wanted.push_back(fetch.segment.name);
  }
  VARVE_TRY(directory->tidy(wanted));
  if (auto followed = follow(std::move(fetches)); !followed) {
    report.error = std::move(followed).error();
  }
  if (stop && !ended()) {
    report.error = stop->how.error(report.url);
    report.error->message += "; pass --allow-gap to continue";
    report.broken = true;
  }
  report.bytes_fetched = bytes_arrived;
  report.unfinished = directory->partial_downloads();
  for (auto& [name, change] : changes) {
    report.changes.push_back(std::move(change));
  }
  return std::move(report);
}

Result<MirrorReport> Mirror::round() { return impl_->round(); }

}  // namespace varve::serve
