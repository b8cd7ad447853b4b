// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/state/job_table.hpp"

#include <algorithm>
#include <numeric>

#include "varve/file_system.hpp"

namespace varve::tay {

namespace {

constexpr std::array<std::string_view, k_job_states> k_state_names = {
    "scheduled", "available", "executing", "retryable", "completed", "discarded", "cancelled"};

constexpr std::size_t k_chunk_bytes = std::size_t{1} << 20;

__extension__ using Wide = unsigned __int128;

std::uint64_t fold(std::uint64_t a, std::uint64_t b) {
  const auto product = static_cast<Wide>(a) * b;
  return static_cast<std::uint64_t>(product) ^ static_cast<std::uint64_t>(product >> 64);
}

std::uint64_t saturating_time(std::uint64_t at, std::uint64_t delay) {
  return std::min(k_time_max, at + delay);  // both are far below 2^64
}

}  // namespace

std::string_view to_text(JobState state) { return k_state_names[static_cast<std::size_t>(state)]; }

std::optional<JobState> job_state_of(std::string_view name) {
  const auto found = std::ranges::find(k_state_names, name);
  if (found == k_state_names.end()) {
    return std::nullopt;
  }
  return static_cast<JobState>(found - k_state_names.begin());
}

RetryInterval retry_interval(std::uint32_t attempt, std::uint64_t at) {
  const std::uint64_t delay =
      attempt >= 7 ? k_retry_cap_ms : k_retry_base_ms << (attempt == 0 ? 0 : attempt - 1);
  const std::uint64_t jitter = std::min(delay / k_retry_jitter_divisor, k_retry_cap_ms - delay);
  return {saturating_time(at, delay), saturating_time(at, delay + jitter)};
}

JobTable::JobTable(bool keep_definitions) : slots_(16), keep_definitions_(keep_definitions) {
  // Ids come from the file: without a secret, someone could choose them to collide.
  io::system_environment().random(std::as_writable_bytes(std::span(seed_)));
}

std::uint32_t JobTable::hash(const Id& id) const {
  return static_cast<std::uint32_t>(
      fold(base::u64be(id.data()) ^ seed_[0], base::u64be(id.data() + 8) ^ seed_[1]));
}

// The slot that holds the id, or the free one where it belongs.
std::size_t JobTable::slot_of(const Id& id, std::uint32_t mark) const {
  const std::size_t mask = slots_.size() - 1;
  std::size_t slot = mark & mask;
  while (slots_[slot].job != 0 &&
         (slots_[slot].mark != mark || jobs_[slots_[slot].job - 1].id != id)) {
    slot = (slot + 1) & mask;
  }
  return slot;
}

const Job* JobTable::find(const Id& id) const {
  const Slot found = slots_[slot_of(id, hash(id))];
  return found.job == 0 ? nullptr : &jobs_[found.job - 1];
}

std::optional<std::uint32_t> JobTable::index_of(const Id& id) const {
  const Slot found = slots_[slot_of(id, hash(id))];
  return found.job == 0 ? std::nullopt : std::optional(found.job - 1);
}

void JobTable::expect_job(const Id& id) const {
  const std::uint32_t mark = hash(id);
  const std::size_t mask = slots_.size() - 1;
  std::size_t slot = mark & mask;
  while (slots_[slot].job != 0 && slots_[slot].mark != mark) {
    slot = (slot + 1) & mask;
  }
  if (slots_[slot].job != 0) {
    const Job* const job = &jobs_[slots_[slot].job - 1];
    __builtin_prefetch(job, 1);
    __builtin_prefetch(&job->available_sequence, 1);
  }
}

void JobTable::grow() {
  std::vector<Slot> old(slots_.size() * 2);
  old.swap(slots_);
  const std::size_t mask = slots_.size() - 1;
  for (const Slot& entry : old) {
    if (entry.job != 0) {
      std::size_t slot = entry.mark & mask;
      while (slots_[slot].job != 0) {
        slot = (slot + 1) & mask;
      }
      slots_[slot] = entry;
    }
  }
}

void JobTable::remove(std::uint32_t index) {
  const Job job = jobs_[index];
  // Later entries move into the gap, unless that would put them before their first slot.
  const std::size_t mask = slots_.size() - 1;
  std::size_t gap = slot_of(job.id, hash(job.id));
  for (std::size_t next = (gap + 1) & mask; slots_[next].job != 0; next = (next + 1) & mask) {
    if (((next - slots_[next].mark) & mask) >= ((next - gap) & mask)) {
      slots_[gap] = slots_[next];
      gap = next;
    }
  }
  slots_[gap] = {};
  if (const Job& last = jobs_[jobs_.size() - 1]; last.id != job.id) {
    slots_[slot_of(last.id, hash(last.id))].job = index + 1;
    jobs_[index] = last;
  }
  jobs_.pop_back();
  --states_[static_cast<std::size_t>(job.state)];
  charged_bytes_ -= job.charge_bytes();
  charged_nodes_ -= job.charge_nodes();
  release_text(job.queue);
  release_text(job.worker);
  availability_keys_.erase(job.id);
  dependents_.erase(job.id);
}

void JobTable::release_text(std::uint32_t key) {
  if (--text_uses_[key] == 0) {
    text_index_.erase(text_index_.find(texts_[key]));
    texts_[key] = {};
    free_texts_.push_back(key);
  }
}

std::uint32_t JobTable::intern(std::string_view text, std::uint32_t& recent) {
  if (recent < texts_.size() && texts_[recent] == text) {
    return recent;
  }
  auto found = text_index_.find(text);
  if (found == text_index_.end()) {
    if (free_texts_.empty()) {
      free_texts_.push_back(static_cast<std::uint32_t>(texts_.size()));
      texts_.emplace_back();
      text_uses_.push_back(0);
    }
    found = text_index_.emplace(text, free_texts_.back()).first;
    free_texts_.pop_back();
    texts_[found->second] = found->first;
  }
  recent = found->second;
  return recent;
}

std::optional<std::uint32_t> JobTable::text_index(std::string_view text) const {
  const auto found = text_index_.find(text);
  return found == text_index_.end() ? std::nullopt : std::optional(found->second);
}

// Chunks never grow beyond what they reserved, so that views of them stay good.
void JobTable::keep(Job& job, ByteSpan definition) {
  if (chunks_.empty() || chunks_.back().capacity() - chunks_.back().size() < definition.size()) {
    chunks_.emplace_back().reserve(std::max(definition.size(), k_chunk_bytes));
  }
  Bytes& chunk = chunks_.back();
  job.definition_segment = static_cast<std::uint32_t>(chunks_.size() - 1);
  job.definition_offset = static_cast<std::uint32_t>(chunk.size());
  chunk.insert(chunk.end(), definition.begin(), definition.end());
}

bool JobTable::add(Job job, ByteSpan definition, std::string_view queue_key,
                   std::string_view worker_key) {
  if ((jobs_.size() + 1) * 4 > slots_.size() * 3) {
    grow();
  }
  const std::uint32_t mark = hash(job.id);
  Slot& slot = slots_[slot_of(job.id, mark)];
  if (slot.job != 0) {
    return false;
  }
  if (worker_key.starts_with(k_dependent_prefix)) {
    if (Predecessors after = predecessors_of(decode_definition(definition).value());
        !after.ids.empty()) {
      job.is_dependent = true;
      worker_key.remove_prefix(k_dependent_prefix.size());
      dependents_.emplace(job.id, std::move(after));
    }
  }
  job.queue = intern(queue_key, recent_queue_);
  job.worker = intern(worker_key, recent_worker_);
  if (keep_definitions_) {
    keep(job, definition);
  }
  if (job.has_availability_key) {
    availability_keys_.emplace(job.id, decode_definition(definition).value().availability_key);
  }
  jobs_.push_back(job);
  slot = {mark, static_cast<std::uint32_t>(jobs_.size())};
  ++states_[static_cast<std::size_t>(job.state)];
  if (!is_terminal(job.state)) {
    live_.add(job);
  }
  charged_bytes_ += job.charge_bytes();
  charged_nodes_ += job.charge_nodes();
  ++text_uses_[job.queue];
  ++text_uses_[job.worker];
  return true;
}

void JobTable::change_state(Job& job, JobState to) {
  --states_[static_cast<std::size_t>(job.state)];
  ++states_[static_cast<std::size_t>(to)];
  if (is_terminal(job.state) != is_terminal(to)) {
    is_terminal(to) ? live_.remove(job) : live_.add(job);
  }
  job.state = to;
}

std::uint64_t JobTable::unavailable_until(const Job& job) const {
  const auto gate = job.has_availability_key ? gates_.find(availability_key(job)) : gates_.end();
  return gate == gates_.end() || gate->second.is_open ? k_nil : gate->second.retry_at;
}

std::uint64_t JobTable::ready_at(const Job& job) const {
  std::uint64_t out = job.eligible_at;
  if (job.is_dependent) {
    for (const Id& id : predecessors(job).ids) {
      if (const Job* const other = find(id); other != nullptr) {
        if (!is_terminal(other->state)) {
          return k_nil;
        }
        out = std::max(out, other->terminal_at);
      }
    }
  }
  return out;
}

std::vector<std::uint32_t> JobTable::sorted() const {
  std::vector<std::uint32_t> order(jobs_.size());
  std::iota(order.begin(), order.end(), 0U);
  std::ranges::sort(order, {}, [this](std::uint32_t i) { return jobs_[i].id; });
  return order;
}

const char* exceeded_budget(const JobTable& jobs, const Budgets& budgets) {
  if (jobs.live().jobs > budgets.retained_jobs) return "retained_jobs";
  if (jobs.live().bytes > budgets.retained_bytes) return "retained_bytes";
  if (jobs.live().nodes > budgets.retained_nodes) return "retained_nodes";
  return nullptr;
}

}  // namespace varve::tay
