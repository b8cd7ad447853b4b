// SPDX-License-Identifier: MIT OR Apache-2.0
// The jobs that a log adds up to (section 15): every legal transition, and nothing else.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "tay/payload/event.hpp"
#include "tay/payload/predecessors.hpp"
#include "tay/payload/schema2.hpp"
#include "varve/tay_job.hpp"
#include "varve/tay_options.hpp"

namespace varve::tay {

std::optional<JobState> job_state_of(std::string_view name);
inline bool is_terminal(JobState state) { return state >= JobState::completed; }

// One job. Times that are absent are k_nil; tokens, sequences and attempts that are absent are 0.
// Events are judged by the first cache line alone, and most change little of the second.
struct Job {
  Id id{};
  std::uint64_t revision = 0;
  std::uint64_t cycle = 0;
  std::uint64_t execution = 0;
  std::uint64_t eligible_at = k_nil;
  std::uint32_t attempt = 0;
  std::uint32_t next_attempt = 0;
  std::uint32_t max_attempts = 0;
  JobState state = JobState::scheduled;
  std::uint8_t diagnostic = 0;    // its code; 0 for nil
  bool may_reuse_id : 1 = false;  // not stored: see JobEngine::run_name()
  bool retries_forever : 1 = false;
  bool has_availability_key : 1 = false;  // see JobTable::availability_key()
  bool is_dependent : 1 = false;          // see JobTable::predecessors()

  std::uint64_t available_sequence = 0;
  std::uint64_t attempted_at = k_nil;
  std::uint64_t completed_at = k_nil;
  std::uint64_t terminal_at = k_nil;  // Store v2: when the job ended
  std::uint64_t inserted_at = 0;
  // Where the canonical definition stands: segment index, offset and length in its file; or chunk
  // and offset in the table's own memory, if it keeps them.
  std::uint32_t definition_segment = 0;
  std::uint32_t definition_offset = 0;
  std::uint32_t definition_length = 0;
  std::uint32_t definition_nodes = 0;
  std::uint32_t queue = 0;   // see JobTable::text
  std::uint32_t worker = 0;  // the task, which for a dependent is not its `worker_key`

  void take_from(const DefinitionView& definition) {
    max_attempts = definition.max_attempts;
    retries_forever = definition.retries_forever;
    has_availability_key = !definition.availability_key.empty();
    definition_length = static_cast<std::uint32_t>(definition.bytes.size());
    definition_nodes = static_cast<std::uint32_t>(definition.nodes);
  }
  std::uint64_t charge_bytes() const {
    return 2 * std::uint64_t{definition_length} + 64 * std::uint64_t{definition_nodes} + 2048;
  }
  std::uint64_t charge_nodes() const { return std::uint64_t{definition_nodes} + 64; }
};
static_assert(sizeof(Job) == 128 && alignof(Job) == 8);  // see JobList

// Whether it has not ended, or can be retried.
inline bool may_still_run(const Job& job) {
  return !is_terminal(job.state) || job.state == JobState::discarded;
}

// Grows by pieces, so that no job ever moves and no memory is needed for a second copy of them.
class JobList {
  // Only these jobs are aligned. glibc cannot reuse a freed aligned block for the next one of the
  // same size, so a temporary vector of aligned jobs would grow the heap with each use.
  struct alignas(64) Aligned : Job {};

 public:
  std::size_t size() const { return size_; }
  const Job& operator[](std::size_t i) const { return pieces_[i / k_piece][i % k_piece]; }
  Job& operator[](std::size_t i) { return pieces_[i / k_piece][i % k_piece]; }
  void pop_back() {
    pieces_.back().pop_back();
    if (--size_ % k_piece == 0) {
      pieces_.pop_back();
    }
  }
  void push_back(const Job& job) {
    if (size_ % k_piece == 0) {
      pieces_.emplace_back().reserve(k_piece);
    }
    pieces_.back().push_back({job});
    ++size_;
  }

  // The ids of the present jobs. Another thread may read them while jobs are added and changed,
  // until one is removed.
  struct Ids {
    std::vector<const Aligned*> pieces;
    const Id& operator[](std::size_t i) const { return pieces[i / k_piece][i % k_piece].id; }
  };
  Ids ids() const {
    Ids out;
    for (const std::vector<Aligned>& piece : pieces_) {
      out.pieces.push_back(piece.data());
    }
    return out;
  }

 private:
  static constexpr std::size_t k_piece = 4096;
  std::vector<std::vector<Aligned>> pieces_;
  std::size_t size_ = 0;
};

// When a retry of attempt `attempt`, finished at `at`, may be due: both ends included.
struct RetryInterval {
  std::uint64_t low = 0;
  std::uint64_t high = 0;
};
RetryInterval retry_interval(std::uint32_t attempt, std::uint64_t at);

// The attempt that follows when the job's current run ends in this way; 0 if the job ends too.
std::uint32_t attempt_after(const Job& job, Outcome outcome);

// Where an event stands. In v1 revision and order both are the record's sequence; in Store v2 they
// are the logical revision and the availability order.
struct EventPlace {
  std::uint64_t revision = 0;
  std::uint64_t order = 0;
  std::uint32_t segment = 0;            // index of the segment
  std::uint32_t definition_offset = 0;  // inserted: of the definition in that file
};

// What the jobs that have not ended are charged. Only these count against the budgets.
struct LiveCharge {
  std::uint64_t jobs = 0;
  std::uint64_t bytes = 0;
  std::uint64_t nodes = 0;
  std::uint64_t definition_bytes = 0;

  void add(const Job& job) {
    ++jobs;
    definition_bytes += job.definition_length;
    bytes += job.charge_bytes();
    nodes += job.charge_nodes();
  }
  void remove(const Job& job) {
    --jobs;
    definition_bytes -= job.definition_length;
    bytes -= job.charge_bytes();
    nodes -= job.charge_nodes();
  }
};

// The jobs by id. Not thread-safe. Uses about 150 bytes a job, and the distinct queue and worker
// keys; definitions stay on disk unless they are to be kept.
class JobTable {
 public:
  explicit JobTable(bool keep_definitions = false);

  // Applies one event. False if the state machine forbids it: nothing has changed then.
  bool apply(const Event& event, const EventPlace& place);

  std::size_t size() const { return jobs_.size(); }
  // In order of insertion. Pointers and the order stay valid until remove().
  const JobList& jobs() const { return jobs_; }
  const Job* find(const Id& id) const;
  // Its place in jobs().
  std::optional<std::uint32_t> index_of(const Id& id) const;
  // Begin to load what finding the id will look at, so that other work hides the wait: first its
  // place in the index, a little later the job itself.
  void expect(const Id& id) const { __builtin_prefetch(&slots_[hash(id) & (slots_.size() - 1)]); }
  void expect_job(const Id& id) const;
  std::string_view text(std::uint32_t key) const { return texts_[key]; }
  // The number that stands for a queue's or worker's key, if any job has it.
  std::optional<std::uint32_t> text_index(std::string_view text) const;
  // The canonical definition, if the table keeps them. Good as long as the table lives.
  ByteSpan definition(const Job& job) const {
    return ByteSpan(chunks_[job.definition_segment])
        .subspan(job.definition_offset, job.definition_length);
  }
  // Of a job that has one. Valid until the job is removed.
  const std::string& availability_key(const Job& job) const {
    return availability_keys_.at(job.id);
  }
  // Of a dependent. Valid until the job is removed.
  const Predecessors& predecessors(const Job& job) const { return dependents_.at(job.id); }
  const std::map<Id, Predecessors>& dependents() const { return dependents_; }
  // Since when a waiting job has been due with all its predecessors ended; k_nil if one has not.
  std::uint64_t ready_at(const Job& job) const;
  // A job that waits for a predecessor is `available` in the log, and `scheduled` for its users.
  JobState shown_state(const Job& job) const {
    const bool waits =
        job.is_dependent && job.state == JobState::available && ready_at(job) == k_nil;
    return waits ? JobState::scheduled : job.state;
  }
  // apply() keeps them up to date. A key may lack its gate, which then counts as open.
  const AvailabilityGates& gates() const { return gates_; }
  // When the closed gate of the job's key admits the next run; k_nil if it has no closed gate.
  std::uint64_t unavailable_until(const Job& job) const;
  // As a gate's record does; false if the key has a gate already.
  bool add_gate(std::string_view key, const AvailabilityGate& gate) {
    return gates_.try_emplace(std::string(key), gate).second;
  }
  // The indexes of all jobs, sorted by id.
  std::vector<std::uint32_t> sorted() const;

  const std::array<std::uint64_t, k_job_states>& states() const { return states_; }
  const LiveCharge& live() const { return live_; }
  // Of all jobs, ended ones included, as an inspection reports it.
  std::uint64_t charged_bytes() const { return charged_bytes_; }
  std::uint64_t charged_nodes() const { return charged_nodes_; }

  // Adds a job in any state, as a snapshot does; false if the id is there already.
  bool add(Job job, ByteSpan definition, std::string_view queue_key, std::string_view worker_key);
  // Removes a job that has ended. The last job takes its index.
  void remove(std::uint32_t index);
  void move_definition(std::uint32_t index, std::uint32_t segment, std::uint32_t offset) {
    jobs_[index].definition_segment = segment;
    jobs_[index].definition_offset = offset;
  }
  void mark_id_as_reusable(std::uint32_t index) { jobs_[index].may_reuse_id = true; }

 private:
  // A place in the index. The mark is a part of the id's hash, which tells nearly all other jobs
  // apart without a look at them.
  struct Slot {
    std::uint32_t mark = 0;
    std::uint32_t job = 0;  // its index + 1; 0: free
  };
  // The keys of queues and workers, each once.
  struct TextHash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const {
      return std::hash<std::string_view>()(text);
    }
  };

  bool insert(const Event& event, const EventPlace& place);
  std::uint32_t hash(const Id& id) const;
  std::size_t slot_of(const Id& id, std::uint32_t mark) const;
  void keep(Job& job, ByteSpan definition);
  void grow();
  // `recent`: the last one asked for in the same place, which most often is the same again.
  std::uint32_t intern(std::string_view text, std::uint32_t& recent);
  void release_text(std::uint32_t key);
  void change_state(Job& job, JobState to);
  void update_gate(const Job& job, const Event& event);

  JobList jobs_;
  std::vector<Slot> slots_;  // a power of two of them
  std::array<std::uint64_t, 2> seed_;
  std::array<std::uint64_t, k_job_states> states_{};
  LiveCharge live_;
  std::uint64_t charged_bytes_ = 0;
  std::uint64_t charged_nodes_ = 0;
  bool keep_definitions_;
  std::vector<Bytes> chunks_;            // kept definitions, one behind the other
  std::vector<std::string_view> texts_;  // views of the keys below
  std::unordered_map<std::string, std::uint32_t, TextHash, std::equal_to<>> text_index_;
  std::vector<std::uint32_t> text_uses_;
  std::vector<std::uint32_t> free_texts_;
  std::map<Id, std::string> availability_keys_;
  std::map<Id, Predecessors> dependents_;
  AvailabilityGates gates_;
  std::uint32_t recent_queue_ = 0;
  std::uint32_t recent_worker_ = 0;
};

// What section 16 says after an event that was applied: the limit that is now exceeded, or nullptr.
const char* exceeded_budget(const JobTable& jobs, const Budgets& budgets);

}  // namespace varve::tay
