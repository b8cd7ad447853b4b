// SPDX-License-Identifier: MIT OR Apache-2.0
// Composes Store v2 roots as releases 1.5 to 2.0 of the engine lay them out: no STORE, records of
// both schemas, and an index over several epochs.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/tay/v2_stores.hpp"

namespace varve::tay::test::epochs {

using Members = std::map<std::string, Bytes>;

template <class Write>
Bytes encoded(Write write) {
  Bytes out;
  ValueWriter writer(out);
  write(writer);
  return out;
}
inline Bytes nil() { return {std::byte{k_tag_nil}}; }
inline Bytes yes() { return {std::byte{k_tag_true}}; }
inline Bytes num(std::uint64_t value) {
  return encoded([&](auto& out) { out.integer(value); });
}
inline Bytes str(std::string_view value) {
  return encoded([&](auto& out) { out.text(value); });
}
inline Bytes blob(ByteSpan value) {
  return encoded([&](auto& out) { out.opaque(value); });
}
inline Bytes list_of(const std::vector<Bytes>& items) {
  Bytes out = encoded([&](auto& head) { head.list(static_cast<std::uint32_t>(items.size())); });
  for (const Bytes& item : items) {
    out.insert(out.end(), item.begin(), item.end());
  }
  return out;
}
inline Bytes map_of(const Members& members) {
  Bytes out = encoded([&](auto& head) { head.map(static_cast<std::uint32_t>(members.size())); });
  for (const auto& [key, value] : members) {
    ValueWriter(out).text(key);
    out.insert(out.end(), value.begin(), value.end());
  }
  return out;
}
inline Bytes id_bytes(std::uint8_t job) {
  const Id id = v2_id(job);
  return {id.begin(), id.end()};
}

struct Typed {
  std::uint8_t type = 0;
  std::uint8_t schema = 0;
  Bytes payload;
};

// The arguments of job n are {"n": n}. Everything happens at the time 1000.
inline Bytes job_definition(std::uint8_t job) {
  const Bytes args = map_of({{"n", num(job)}});
  DefinitionFields fields;
  fields.args = args;
  fields.worker_key = "mail";
  Bytes out;
  encode_definition(fields, out);
  return out;
}

// Available with this order number; completed if it is 0.
inline Typed job_snapshot(std::uint8_t id, std::uint64_t order) {
  Job job;
  job.id = v2_id(id);
  job.cycle = 1;
  job.inserted_at = 1000;
  job.available_sequence = order;
  if (order != 0) {
    job.state = JobState::available;
    job.revision = job.next_attempt = 1;
    job.eligible_at = 1000;
  } else {
    job.state = JobState::completed;
    job.revision = 3;
    job.attempt = 1;
    job.attempted_at = job.completed_at = job.terminal_at = 1000;
  }
  Typed out{k_type_snapshot, 1, {}};
  encode_snapshot(job, job_definition(id), out.payload);
  return out;
}

// A step of a job's first run: inserted (with an order number), started, or finished well.
inline Typed job_step(EventType type, std::uint8_t job, std::uint64_t order = 0) {
  const Bytes definition = job_definition(job);
  V2Mutation mutation;
  Event& event = mutation.event;
  event.type = type;
  event.job_id = v2_id(job);
  event.at = 1000;
  event.expected_revision = type == EventType::inserted ? 0 : type == EventType::started ? 1 : 2;
  event.token = event.expected_revision;
  event.attempt = type == EventType::started ? 1 : 0;
  event.due_at = type == EventType::inserted ? 1000 : k_nil;
  event.definition.bytes = definition;
  mutation.new_revision = event.expected_revision + 1;
  mutation.availability_order = order;
  Typed out{k_type_mutation, 1, {}};
  encode_mutation(mutation, out.payload);
  return out;
}

inline Typed second_schema(std::uint8_t type, std::uint64_t expected_revision, Members members) {
  members.emplace("at", num(1000));
  members.emplace("expected_revision", num(expected_revision));
  return {type, 2, map_of(members)};
}
inline Typed job_result(std::uint8_t job, const Bytes& value, std::uint64_t revision = 3) {
  return second_schema(10, revision, {{"job_id", blob(v2_id(job))}, {"result", value}});
}
inline Bytes every_minute() {
  return map_of({{"args", map_of({})},
                 {"catch_up", str("latest")},
                 {"expression", num(60'000)},
                 {"kind", str("every")},
                 {"options", map_of({})},
                 {"overlap", str("skip")},
                 {"task", str("mail")},
                 {"timezone", nil()}});
}
inline Typed schedule_registered(std::string_view id, std::uint64_t expected, std::uint64_t next) {
  return second_schema(
      7, expected,
      {{"definition", every_minute()}, {"next_at", num(next)}, {"schedule_id", str(id)}});
}
// Type 12, or with members type 13.
inline Typed schedule_state(std::string_view id, std::uint64_t expected, std::uint64_t revision,
                            const std::optional<std::vector<Bytes>>& members = std::nullopt) {
  Members fields = {{"active_job_id", nil()},       {"cancelled_at", nil()},
                    {"definition", every_minute()}, {"last_at", num(400)},
                    {"next_at", num(500)},          {"registered_at", num(300)},
                    {"revision", num(revision)},    {"schedule_id", str(id)}};
  if (members) {
    fields["active_job_ids"] = list_of(*members);
    fields["membership_complete"] = yes();
  }
  return second_schema(members ? 13 : 12, expected, std::move(fields));
}

// A pointer to a record, or a reference to a page, with the files that it depends on.
struct Link {
  Members fields;
  std::set<ObjectKey> objects;
  std::uint64_t count = 1;
  std::uint64_t height = 0;
};

class Builder {
 public:
  explicit Builder(fs::path root) : root_(std::move(root)) {}

  // Starts the next epoch, with one base segment unless `base` is empty.
  std::vector<Link> begin_epoch(const std::vector<Typed>& base) {
    epoch_ = v2_id(++epochs_);
    fs::create_directories(root_ / epoch_path(epoch_) / "segments");
    manifest = {};
    manifest.epoch_id = epoch_;
    manifest.store_id = v2_id(99);
    manifest.retention_hours = 24;
    manifest.tail_segment_id = base.empty() ? 1 : 2;
    manifest.tail_first_sequence = base.size() + 1;
    index_ = to_bytes("TAYI\3");
    index_.resize(k_index_header_bytes);
    if (base.empty()) {
      return {};
    }
    const Bytes bytes = write_segment(1, 1, base, true);
    manifest.base_segments = {{1, bytes.size(), 1, base.size(), base::sha256(bytes)}};
    std::vector<Link> out;
    std::uint64_t offset = k_header_bytes;
    for (const Typed& record : base) {
      const std::uint64_t size = k_record_frame_bytes + record.payload.size();
      out.push_back({{{"bytes", num(size)},
                      {"digest", blob(base::sha256(record.payload))},
                      {"epoch", blob(epoch_)},
                      {"offset", num(offset)},
                      {"segment", num(1)},
                      {"segment_bytes", num(bytes.size())},
                      {"segment_digest", blob(base::sha256(bytes))},
                      {"sequence", num(out.size() + 1)}},
                     {segment_object(epoch_, 1, bytes.size())}});
      offset += size;
    }
    return out;
  }

  Link leaf(const std::vector<std::pair<Bytes, Link>>& entries) {
    Link out{{{"first", blob(entries.front().first)}, {"last", blob(entries.back().first)}},
             {},
             entries.size()};
    std::vector<Bytes> items;
    for (const auto& [key, pointer] : entries) {
      items.push_back(list_of({blob(key), map_of(pointer.fields)}));
      out.objects.insert(pointer.objects.begin(), pointer.objects.end());
    }
    return add_page("leaf", items, std::move(out));
  }
  Link branch(const std::vector<Link>& children) {
    Link out{{{"first", children.front().fields.at("first")},
              {"last", children.back().fields.at("last")}},
             {},
             0,
             children.front().height + 1};
    std::vector<Bytes> items;
    for (const Link& child : children) {
      items.push_back(map_of(child.fields));
      out.objects.insert(child.objects.begin(), child.objects.end());
      out.count += child.count;
    }
    return add_page("children", items, std::move(out));
  }
  // Gives the epoch an index. Trees that are not named are empty.
  void set_index(const std::map<std::string, Link>& trees, std::uint64_t format = 3) {
    Members descriptor = {{"bytes", num(index_.size())}, {"format", num(format)}};
    for (const std::string_view name : k_index_tree_names) {
      const auto tree = trees.find(std::string(name));
      descriptor[std::string(name)] =
          blob(map_of({{"root", tree == trees.end() ? nil() : map_of(tree->second.fields)},
                       {"version", num(1)}}));
    }
    manifest.recovery_index = map_of(descriptor);
    put(epoch_path(epoch_) + "/RECOVERY", index_);
  }

  // Writes the tail and makes the epoch the current one. Returns the store's path.
  std::string publish(const std::vector<Typed>& tail) {
    write_segment(manifest.tail_segment_id, manifest.tail_first_sequence, tail, false);
    Bytes bytes;
    encode_manifest(manifest, bytes);
    put(epoch_path(epoch_) + "/MANIFEST", bytes);
    const Current current{manifest.store_id, epoch_, base::sha256(bytes)};
    bytes.clear();
    encode_current(current, bytes);
    put("CURRENT", bytes);
    bytes.clear();
    encode_marker(k_store_v2_magic, manifest.store_id, bytes);
    put("STORE-V2", bytes);
    put(std::string(k_lock_name), {});
    return root_.string();
  }

  Manifest manifest;

 private:
  void put(const std::string& path, const Bytes& bytes) const {
    varve::test::write_file(root_ / path, as_string(bytes));
  }

  Bytes write_segment(std::uint64_t id, std::uint64_t first, const std::vector<Typed>& records,
                      bool sealed) const {
    Bytes out;
    encode_header({id, first, manifest.store_id}, out);
    std::uint64_t next = first;
    for (const Typed& record : records) {
      EXPECT_FALSE(encode_record(record.type, record.schema, next++, record.payload, out));
    }
    if (sealed) {
      encode_footer({id, first, next - 1, records.size(), manifest.store_id, base::crc32c(out)},
                    out);
    }
    put(epoch_path(epoch_) + "/segments/" + segment_name(id), out);
    return out;
  }

  Link add_page(const char* key, const std::vector<Bytes>& items, Link link) {
    const Bytes page = map_of({{key, list_of(items)}, {"version", num(1)}});
    link.objects.insert(index_object(epoch_));
    std::vector<Bytes> objects;
    objects.reserve(link.objects.size());
    for (const ObjectKey& object : link.objects) {
      objects.push_back(blob(object));
    }
    link.fields.insert({{"bytes", num(page.size())},
                        {"count", num(link.count)},
                        {"digest", blob(base::sha256(page))},
                        {"epoch", blob(epoch_)},
                        {"height", num(link.height)},
                        {"objects", list_of(objects)},
                        {"offset", num(index_.size())}});
    index_.insert(index_.end(), page.begin(), page.end());
    return link;
  }

  fs::path root_;
  std::uint8_t epochs_ = 0;
  Id epoch_{};
  Bytes index_;
};

inline std::string file_of(std::uint8_t epoch, const std::string& name) {
  return epoch_path(v2_id(epoch)) + '/' + name;
}
inline std::string segment_of(std::uint8_t epoch, std::uint64_t id) {
  return file_of(epoch, "segments/" + segment_name(id));
}

// Two epochs. The first holds job 1 (completed, result "one"), job 2, the dead job 3, the schedule
// "s", and pages; the second holds job 4, and a tail that starts job 2 and inserts job 5. `change`
// may alter the trees before they are written.
inline std::string indexed_store(const fs::path& root,
                                 const std::function<void(Builder&, std::map<std::string, Link>&,
                                                          const std::vector<Link>&)>& change = {}) {
  Builder store(root);
  const auto old = store.begin_epoch({job_snapshot(1, 0), job_snapshot(2, 3), job_snapshot(3, 4),
                                      schedule_state("s", 0, 7, std::vector<Bytes>()),
                                      job_result(1, str("one"))});
  const Link left = store.leaf({{id_bytes(1), old[0]}, {id_bytes(2), old[1]}});
  std::map<std::string, Link> trees = {{"schedules", store.leaf({{to_bytes("s"), old[3]}})},
                                       {"results", store.leaf({{id_bytes(1), old[4]}})}};
  store.set_index(trees);
  const auto now = store.begin_epoch({job_snapshot(4, 6)});
  trees["root"] = store.branch({left, store.leaf({{id_bytes(4), now[0]}})});
  trees["work"] = store.leaf({{id_bytes(2), old[1]}, {id_bytes(4), now[0]}});
  Bytes ended;
  base::ByteWriter key(ended);
  key.u64be(1000);
  key.bytes(v2_id(1));
  trees["expiry"] = store.leaf({{ended, old[0]}});
  if (change) {
    change(store, trees, old);
  }
  store.set_index(trees);
  store.manifest.availability_frontier = 8;
  return store.publish({job_step(EventType::started, 2), job_step(EventType::inserted, 5, 9)});
}

inline void flip_byte(const fs::path& file, std::size_t offset) {
  std::string bytes = varve::test::read_file(file);
  bytes.at(offset) = static_cast<char>(bytes.at(offset) ^ 1);
  varve::test::write_file(file, bytes);
}

}  // namespace varve::tay::test::epochs
