// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/index_walk.hpp"

#include <algorithm>
#include <memory>
#include <ranges>
#include <set>
#include <utility>

#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

// The files that a subtree depends on, with the bytes of the records that it names in each.
using ObjectBytes = std::map<ObjectKey, std::uint64_t>;

std::string index_path(const Id& epoch) {
  return epoch_path(epoch) + '/' + std::string(k_recovery_name);
}

class IndexWalk {
 public:
  IndexWalk(const Snapshot& snapshot, const IndexDescriptor& index, const IndexRefuse& refuse)
      : snapshot_(snapshot), index_(index), refuse_(refuse) {}

  Result<WalkedIndex> run() {
    // The epoch's own file has a header even if it has no page.
    VARVE_TRY(open(index_path(snapshot_.v2->current.epoch_id)));
    for (std::size_t i = 0; i < index_.roots.size(); ++i) {
      if (const auto& root = index_.roots[i]) {
        ObjectBytes objects;
        VARVE_TRY(visit(static_cast<IndexTree>(i), *root, Id{}, objects));
      }
    }
    out_.file_missing = !missing_.empty();
    return std::move(out_);
  }

 private:
  // Makes the file at `path` the open one. False if it is missing.
  Result<bool> open(const std::string& path) {
    if (path == open_path_) {
      return true;
    }
    const bool own = path == index_path(snapshot_.v2->current.epoch_id);
    const auto listed = snapshot_.v2->index_files.find(path);
    if (listed == snapshot_.v2->index_files.end()) {
      if (missing_.insert(path).second && !own) {  // the snapshot reports the epoch's own
        refuse_(epoch_refusal("missing_index_file", path,
                              "the index refers to this file, which is missing"));
      }
      return false;
    }
    VARVE_ASSIGN(file_, open_listed(*snapshot_.root, path));
    open_path_ = path;
    file_bytes_ = listed->second.size_bytes;
    if (out_.files.try_emplace(path).second) {
      std::byte header[k_index_header_bytes];
      VARVE_ASSIGN(const std::size_t got, file_->read_at(header, 0));
      const auto format = decode_index_header(ByteSpan(header, got));
      if (!format || (own && *format != index_.format)) {
        refuse_(epoch_refusal("index_header", path, "the index's header is damaged"));
      }
    }
    return true;
  }

  static Refusal page_refusal(const char* word, const PageReference& page, const char* message,
                              Verdict verdict = Verdict::damaged) {
    Refusal out = epoch_refusal(word, index_path(page.epoch.value_or(Id{})), message, verdict);
    out.offset = page.offset;
    out.length = page.bytes;
    out.unit = "page";
    return out;
  }

  // `bytes` receives the page, into which `out` points. False if the page cannot be used.
  Result<bool> read_page(IndexTree tree, const PageReference& page, Bytes& bytes, IndexPage& out) {
    const std::string path = index_path(page.epoch.value_or(Id{}));
    VARVE_ASSIGN(const bool present, open(path));
    if (!present) {
      return false;
    }
    const bool inside = page.offset + page.bytes <= file_bytes_;
    if (inside) {
      out_.files[path].try_emplace(page.offset, ReachedPage{page.bytes, tree, page.height});
      bytes.resize(static_cast<std::size_t>(page.bytes));
      VARVE_TRY(read_exactly(*file_, page.offset, bytes));
    }
    if (!inside || base::sha256(bytes) != page.digest) {
      refuse_(page_refusal("index_page_digest", page,
                           "the page does not match the SHA-256 in its reference"));
      return false;
    }
    const IndexCheck check = decode_index_page(bytes, page, out);
    if (check == IndexCheck::newer) {
      refuse_(page_refusal("index_not_understood", page,
                           "the page has a version or key that this build does not know",
                           Verdict::unknown));
    } else if (check == IndexCheck::invalid) {
      refuse_(page_refusal("invalid_index_page", page,
                           "the page breaks a format rule or contradicts its reference"));
    }
    return check == IndexCheck::valid;
  }

  // Adds the subtree's objects to `above`. False if they are not all known. A reference that is
  // stored without an epoch has its parent's, and does not list that epoch's RECOVERY for its page.
  Result<bool> visit(IndexTree tree, PageReference reference, const Id& parent_epoch,
                     ObjectBytes& above) {
    ObjectBytes objects;
    if (reference.epoch) {
      objects[index_object(*reference.epoch)] = 0;
    }
    const Id epoch = reference.epoch.value_or(parent_epoch);
    reference.epoch = epoch;
    Bytes bytes;
    IndexPage page;
    VARVE_ASSIGN(bool known, read_page(tree, reference, bytes, page));
    if (!known) {
      return false;
    }
    for (PageReference& child : page.children) {
      VARVE_ASSIGN(const bool child_known, visit(tree, std::move(child), epoch, objects));
      known = known && child_known;
    }
    const bool holds_records = tree != IndexTree::history && tree != IndexTree::stats;
    for (const IndexPage::Entry& entry : page.entries) {
      if (entry.pointer && tree != IndexTree::stats) {
        add(tree, entry.key, *entry.pointer, objects);
      } else if (holds_records) {
        refuse_(page_refusal("index_not_understood", reference,
                             "an entry of the page does not point to a record", Verdict::unknown));
        return false;
      } else {
        known = known && tree == IndexTree::stats;
      }
    }
    known = known && check_objects(reference, objects);
    for (const auto& [key, sum] : objects) {
      above[key] += sum;
    }
    return known;
  }

  void add(IndexTree tree, ByteSpan key, const RecordPointer& to, ObjectBytes& objects) {
    objects[segment_object(to.epoch, to.segment, to.segment_bytes)] += to.bytes;
    out_.records[{to.epoch, to.segment, to.segment_bytes, to.segment_digest}].push_back(
        {tree, static_cast<std::uint32_t>(to.offset), static_cast<std::uint32_t>(to.bytes),
         to.sequence, to.digest, Bytes(key.begin(), key.end())});
  }

  // The engine deletes the files that `objects` does not list.
  bool check_objects(const PageReference& reference, ObjectBytes objects) {
    if (reference.objects && !std::ranges::equal(*reference.objects, objects | std::views::keys)) {
      refuse_(page_refusal("index_objects", reference,
                           "the reference does not list the files that its pages name"));
      return false;
    }
    std::erase_if(objects, [](const auto& object) { return object.second == 0; });
    if (reference.live_bytes && *reference.live_bytes != objects) {
      refuse_(page_refusal("index_live_bytes", reference,
                           "the reference's totals differ from those of its pages"));
      return false;
    }
    return true;
  }

  const Snapshot& snapshot_;
  const IndexDescriptor& index_;
  const IndexRefuse& refuse_;
  WalkedIndex out_;
  std::set<std::string> missing_;
  std::string open_path_;
  std::unique_ptr<io::File> file_;
  std::uint64_t file_bytes_ = 0;
};

}  // namespace

Result<WalkedIndex> walk_index(const Snapshot& snapshot, const IndexDescriptor& index,
                               const IndexRefuse& refuse) {
  return IndexWalk(snapshot, index, refuse).run();
}

}  // namespace varve::tay
