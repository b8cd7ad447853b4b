// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/reach.hpp"

#include <set>

#include "base/text_coding.hpp"
#include "kladde/payload/value.hpp"
#include "kladde/read/newer.hpp"
#include "kladde/read/policy.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t k_shown = 10;  // ids that a message lists
constexpr std::size_t k_hole_bytes = 8;

class ReachCheck {
 public:
  ReachCheck(CheckedPages& pages, const World& world, const State& state, std::uint64_t max_bytes,
             FindingSink& findings)
      : pages_(pages), header_(world.header), state_(state), max_(max_bytes), findings_(findings) {}

  Result<void> run() {
    if (header_.schema_table == 0) {
      return {};
    }
    const bool typed = is_typed(header_);
    for (const Id id : {header_.root_allocation, header_.schema_table}) {
      if (typed && id != 0 && !state_.exists(id)) {
        lost(word::dangling, id == header_.root_allocation ? "the root value does not exist"
                                                           : "the schema table does not exist");
        return {};
      }
    }
    VARVE_ASSIGN(const auto bytes, contents(header_.schema_table));
    if (!bytes) {
      return {};
    }
    const auto table = decode_type_table(base::as_bytes(*bytes));
    // Types that this build does not know are not damage, but the zeros that salvage leaves are.
    if (typed && !table &&
        (bytes->empty() || bytes->front() == '\0' ||
         bytes->contains(std::string(k_hole_bytes, '\0')))) {
      error(word::value,
            "the schema table has been overwritten with zeros; if the program can still open the "
            "file, Document::purge restores it");
      return {};
    }
    if (typed && !table && has_newer_version(header_)) {
      Finding finding;
      finding.unit = "types";
      findings_.add(as_newer(std::move(finding), "the schema table has a descriptor"));
      return {};
    }
    if (!table) {
      note(word::type_table, "the schema table, allocation " +
                                 std::to_string(header_.schema_table) +
                                 ", is not a descriptor table: " + table.error().message);
      return {};
    }
    const Fingerprint fingerprint = type_fingerprint(*table);
    types_verified_ = fingerprint == header_.root_fingerprint;
    if (!types_verified_) {
      note(word::fingerprint, "the header's root fingerprint is not that of the schema table, " +
                                  base::to_hex(fingerprint));
    }
    if (!state_.exists(header_.root_allocation)) {
      return {};
    }
    VARVE_TRY(walk(*table));
    compare();
    return {};
  }

 private:
  struct Target {
    Id id;
    std::uint32_t type;
    bool root;
    bool leaving = false;  // everything below it has been visited
  };

  // nullopt if it does not exist or is too large to be looked into.
  Result<std::optional<std::string>> contents(Id id) {
    if (!state_.exists(id) || state_.size(id) > max_) {
      return std::nullopt;
    }
    std::string out;
    VARVE_TRY(append_contents(pages_, state_, id, 0, state_.size(id), out));
    return out;
  }

  void note(const char* code, std::string message) {
    Finding finding = aside(Severity::note, code, 0, std::move(message));
    finding.unit = "types";
    findings_.add(std::move(finding));
  }

  // Document::open refuses such a value. Under types that are unverified or partly opaque, the walk
  // itself may be wrong.
  void fault(const char* code, std::string message) {
    if (!types_verified_ || opaque_) {
      note(code, std::move(message));
      return;
    }
    error(code, message +
                    "; the pages are intact, `varve get --root` shows what can be read, and "
                    "`varve repair` keeps that");
  }
  void lost(const char* code, const std::string& message) {
    error(code, message + "; only a backup helps");
  }
  void error(const char* code, std::string message) {
    Finding finding;
    finding.code = code;
    finding.unit = "types";
    finding.message = std::move(message);
    findings_.add(std::move(finding));
  }

  Result<void> walk(const TypeTable& table) {
    const ValueReader reader(table);
    reached_.insert(header_.schema_table);
    std::vector<Target> waiting{{header_.root_allocation, 0, true}};
    std::set<Id> ancestors;
    while (!waiting.empty()) {
      const Target target = waiting.back();
      waiting.pop_back();
      if (target.leaving) {
        ancestors.erase(target.id);
        continue;
      }
      if (!reached_.insert(target.id).second) {
        if (!dangling_.contains(target.id)) {
          (ancestors.contains(target.id) ? cyclic_ : shared_).insert(target.id);
        }
        continue;
      }
      if (!state_.exists(target.id)) {
        dangling_.insert(target.id);
        continue;
      }
      VARVE_ASSIGN(const auto bytes, contents(target.id));
      if (!bytes) {
        too_large_ = true;
        continue;
      }
      const auto read = target.root
                            ? reader.read_root(base::as_bytes(*bytes), false)
                            : reader.read_target(target.type, base::as_bytes(*bytes), false);
      if (!read || (reader.is_packed_text(target.type) && !base::is_utf8(*bytes))) {
        invalid_.insert(target.id);
        continue;
      }
      opaque_ = opaque_ || read->opaque;
      ancestors.insert(target.id);
      waiting.push_back({target.id, 0, false, true});
      for (const PointerUse& pointer : read->pointers) {
        waiting.push_back({pointer.target, pointer.type, false});
      }
    }
    return {};
  }

  void compare() {
    reached_.insert({header_.schema_table, header_.consolidator_state});
    std::vector<Id> leaked;
    for (const Id id : state_.ids()) {
      if (!reached_.contains(id)) {
        leaked.push_back(id);
      }
    }
    const auto report = [this](const char* code, const std::set<Id>& ids, const char* what) {
      if (!ids.empty()) {
        fault(code, what + list({ids.begin(), ids.end()}));
      }
    };
    report(word::dangling, dangling_, "pointers lead to allocations that do not exist: ");
    report(word::cycle, cyclic_, "pointers lead in a cycle back to these allocations: ");
    report(word::shared, shared_, "these allocations have more than one owner: ");
    report(word::value, invalid_, "these allocations do not match their type descriptors: ");
    if (too_large_) {
      note(word::limit, "an allocation exceeds --max-memory, so its value was not checked");
    } else if (!leaked.empty() && !opaque_ && invalid_.empty()) {
      note(word::leak, std::to_string(leaked.size()) +
                           " allocations are neither reached from the root nor named by the "
                           "header: " +
                           list(leaked));
    }
  }

  static std::string list(const std::vector<Id>& ids) {
    std::string out;
    for (std::size_t i = 0; i < ids.size() && i < k_shown; ++i) {
      out += (i == 0 ? "" : ", ") + std::to_string(ids[i]);
    }
    return ids.size() > k_shown ? out + " and more" : out;
  }

  CheckedPages& pages_;
  const Header& header_;
  const State& state_;
  std::uint64_t max_;
  FindingSink& findings_;
  std::set<Id> reached_;
  std::set<Id> dangling_;
  std::set<Id> cyclic_;
  std::set<Id> shared_;
  std::set<Id> invalid_;
  bool too_large_ = false;
  bool types_verified_ = false;
  bool opaque_ = false;
};

}  // namespace

std::vector<Finding> dangling_roots(const World& world, const State& state) {
  std::vector<Finding> out;
  const auto check = [&](Id id, std::size_t field, const char* what) {
    if (id != 0 && !state.exists(id)) {
      out.push_back(aside(Severity::warning, word::dangling_root, world.slot * k_page_bytes + field,
                          "the header names allocation " + std::to_string(id) + " as " + what +
                              ", but it does not exist; an interrupted copy can cause this"));
      out.back().unit = "header";
    }
  };
  check(world.header.root_allocation, k_root_allocation_offset, "the root");
  check(world.header.schema_table, k_schema_table_offset, "the schema table");
  return out;
}

Result<void> check_reach(CheckedPages& pages, const World& world, const State& state,
                         std::uint64_t max_memory_bytes, FindingSink& findings) {
  return ReachCheck(pages, world, state, max_memory_bytes, findings).run();
}

}  // namespace varve::kladde
