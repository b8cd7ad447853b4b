// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/process/writers.hpp"

#include <map>

#include "base/bytes.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/queue/server/job_client.hpp"
#include "tests/process/c_writers.hpp"
#include "tests/store/probe_stores.hpp"
#include "varve/arena_reader.hpp"
#include "varve/jss.hpp"
#include "varve/kladde_document.hpp"
#include "varve/log.hpp"
#include "varve/tay.hpp"

namespace varve::test {

namespace {

constexpr unsigned k_max_records = 16;

io::FileSystem& system_files() { return io::posix_file_system(); }

template <class T>
Result<void> without_value(Result<T> result) {
  VARVE_TRY(std::move(result));
  return {};
}

class FaultyClock final : public io::Environment {
 public:
  std::int64_t now_us() override { return now_ns() / 1000; }
  std::int64_t now_ns() override {
    if (std::exchange(armed, false)) {
      throw HostFault();
    }
    return io::system_environment().now_ns();
  }
  void random(std::span<std::byte> out) override { io::system_environment().random(out); }
  std::uint64_t process_id() override { return io::system_environment().process_id(); }

  static inline thread_local bool armed = false;
};

class OfAppender final : public AnyWriter {
 public:
  explicit OfAppender(const Format& format) : format_(format) {}
  Result<void> open(const std::string& path) {
    WriteRequest request;
    request.environment = &clock_;
    request.threads = 2;
    VARVE_ASSIGN(appender_, format_.open_appender(system_files(), path, request));
    return {};
  }
  Result<void> add(unsigned number) override {
    VARVE_TRY(appender_->append_line(probe_line(format_, number)));
    VARVE_TRY(appender_->end_of_input());
    return without_value(appender_->sync());
  }
  Result<void> upkeep() override { return without_value(appender_->flush()); }
  Result<void> close() override { return appender_->close(); }
  void call_throwing_callback() override {
    if (format_.name() == "jss") {  // the one whose lines get the time of day
      FaultyClock::armed = true;
      std::ignore = add(k_max_records - 1);
    }
  }

 private:
  const Format& format_;
  FaultyClock clock_;
  std::unique_ptr<Appender> appender_;
};

class OfJournal : public AnyWriter {
 public:
  Result<void> open(const std::string& path) {
    arena::JournalOptions options;
    options.zero_ahead_bytes = 16 << 10;
    options.threads = 2;
    VARVE_ASSIGN(journal_, arena::Journal::open(system_files(), path, options));
    return {};
  }
  Result<void> add(unsigned number) override {
    return without_value(journal_->append(base::as_bytes(text_of_record(number))));
  }
  Result<void> upkeep() override {
    return without_value(journal_->drop_before({journal_->end().position.generation, 0}));
  }
  Result<void> close() override { return journal_->close(); }
  void call_throwing_callback() override {
    struct Source final : arena::LiveStateSource {
      Result<void> freeze(const arena::JournalEnd&) override { return {}; }
      Result<void> write(arena::PayloadSink&) override { throw HostFault(); }
      Result<std::optional<std::string>> carry(base::ByteSpan) override { return std::nullopt; }
      Result<void> confirm(base::ByteSpan) override { return {}; }
      Result<void> confirmed() override { return {}; }
    } source;
    std::ignore = journal_->compact(source);
  }

  static RecordNumbers stored(const std::string& path) {
    const auto reader = arena::LogReader::open(system_files(), path).value();
    RecordNumbers numbers;
    arena::Position at = reader->first().value();
    while (const auto record = reader->next(at, {}).value()) {
      const auto number = static_cast<unsigned>(base::as_text(record->payload).front() - 'a');
      EXPECT_EQ(base::as_text(record->payload), text_of_record(number));
      EXPECT_TRUE(numbers.insert(number).second);
      at = record->next;
    }
    return numbers;
  }

 protected:
  arena::Journal& journal() { return *journal_; }

 private:
  std::unique_ptr<arena::Journal> journal_;
};

class OfPlainLog final : public AnyWriter {
 public:
  Result<void> open(const std::string& path) {
    VARVE_ASSIGN(log_, Log::open(path));
    return {};
  }
  Result<void> add(unsigned number) override {
    return without_value(log_->append(text_of_record(number)));
  }
  Result<void> upkeep() override {
    VARVE_TRY(log_->for_each(0, [](std::uint64_t, std::string_view) {}));
    return log_->drop_before(0);
  }
  Result<void> close() override { return log_->close(); }

 private:
  std::optional<Log> log_;
};

class OfNumberedJournal final : public OfJournal {
 public:
  Result<void> add(unsigned number) override {
    const std::string text = text_of_record(number);
    const base::ByteSpan payload = base::as_bytes(text);
    return without_value(journal().append_numbered({&payload, 1}, arena::Durability::synced));
  }
  Result<void> upkeep() override {
    VARVE_ASSIGN(const arena::RecordNumbers numbers, journal().numbers());
    VARVE_TRY(journal().drop_before_number(numbers.first));
    VARVE_TRY(add(k_truncated));
    return journal().truncate_after(numbers.end - 1);
  }

  // An upkeep that fails halfway may leave its record.
  static RecordNumbers stored_but_truncated(const std::string& path) {
    RecordNumbers numbers = stored(path);
    numbers.erase(k_truncated);
    return numbers;
  }

 private:
  static constexpr unsigned k_truncated = k_max_records - 1;
};

// A record is two allocations, written by one transaction.
class OfKladdeStore final : public AnyWriter {
 public:
  Result<void> open(const std::string& path) {
    VARVE_ASSIGN(store_, kladde::Store::open(system_files(), path));
    return {};
  }
  Result<void> add(unsigned number) override {
    kladde::Transaction transaction;
    transaction.write(2 * number + 1, 0, base::as_bytes(text_of_record(number)));
    transaction.copy(2 * number + 1, 0, 5000, 2 * number + 2, 0);
    VARVE_TRY(store_->commit(transaction));
    return store_->sync();
  }
  Result<void> upkeep() override { return store_->compact(); }
  Result<void> close() override { return store_->close(); }

  static RecordNumbers stored(const std::string& path) {
    const auto store = kladde::Store::open(system_files(), path).value();
    RecordNumbers numbers;
    for (const kladde::Id id : store->ids()) {
      std::string text(store->size(id), '?');
      EXPECT_TRUE(store->read(id, 0, std::as_writable_bytes(std::span(text))));
      EXPECT_EQ(text, text_of_record((id - 1) / 2));
      numbers.insert((id - 1) / 2);
    }
    EXPECT_EQ(store->ids().size(), 2 * numbers.size());
    return numbers;
  }

 private:
  std::unique_ptr<kladde::Store> store_;
};

// Each change adds an entry, and replaces the entry k_newest with a copy of it.
class OfDocument final : public AnyWriter {
 public:
  using Texts = kladde::Document<std::map<std::uint32_t, std::string>>;
  static constexpr std::uint32_t k_newest = 100;

  Result<void> open(const std::string& path) {
    VARVE_ASSIGN(texts_, Texts::open(system_files(), path));
    return {};
  }
  Result<void> add(unsigned number) override {
    const auto change = [&]() -> Result<void> {
      VARVE_TRY(texts_->root().erase(k_newest));
      VARVE_TRY(texts_->root().put(number, text_of_record(number)));
      return texts_->root().put(k_newest, text_of_record(number));
    };
    return texts_->transact(change);
  }
  Result<void> upkeep() override { return texts_->flush(); }
  Result<void> close() override { return texts_->close(); }
  void call_throwing_callback() override {
    std::ignore = texts_->transact([&]() -> Result<void> {
      VARVE_TRY(texts_->root().erase(k_newest));
      throw HostFault();
    });
  }

  static RecordNumbers stored(const std::string& path) {
    auto entries = Texts::open(system_files(), path).value().root().get().value();
    const auto newest = entries.extract(k_newest);
    RecordNumbers numbers;
    for (const auto& [number, text] : entries) {
      EXPECT_EQ(text, text_of_record(number));
      numbers.insert(number);
    }
    EXPECT_EQ(newest ? newest.mapped() : "", entries.empty() ? "" : entries.rbegin()->second);
    return numbers;
  }

 private:
  std::optional<Texts> texts_;
};

class OfJobStore : public AnyWriter {
 public:
  virtual Result<void> open(const std::string& path) {
    tay::JobStoreOptions options;
    options.environment = &clock_;
    VARVE_ASSIGN(jobs_, tay::JobStore::open(system_files(), path, options));
    return {};
  }
  Result<void> add(unsigned number) override {
    tay::JobDefinition definition;
    definition.worker_key = std::to_string(number);
    VARVE_TRY(jobs_->insert(jobs_->new_id(), definition));
    return without_value(jobs_->start_next("default"));
  }
  Result<void> upkeep() override { return without_value(jobs_->compact()); }
  Result<void> close() override {  // a JobStore has no close()
    jobs_.reset();
    return {};
  }
  void call_throwing_callback() override {
    FaultyClock::armed = true;
    std::ignore = jobs_->start_next("default");
  }
  bool is_open() const override { return jobs_ != nullptr; }

  static RecordNumbers stored(const std::string& path) {
    const auto all = tay::JobStore::open(system_files(), path).value()->jobs().value();
    RecordNumbers numbers;
    for (const tay::JobInfo& job : all) {
      const auto number = static_cast<unsigned>(std::stoul(job.definition.worker_key));
      EXPECT_TRUE(numbers.insert(number).second);
    }
    return numbers;
  }

 protected:
  tay::JobStore& jobs() { return *jobs_; }

 private:
  FaultyClock clock_;
  std::unique_ptr<tay::JobStore> jobs_;
};

// A JobStore that listens. Its jobs come from a client, through the socket.
class OfJobServer final : public OfJobStore {
 public:
  Result<void> open(const std::string& path) override {
    path_ = path;
    VARVE_TRY(OfJobStore::open(path));
    tay::ListenOptions options;
    options.socket_path = path + ".sock";
    return without_value(jobs().listen(options));
  }
  Result<void> add(unsigned number) override {
    VARVE_TRY(jobs().states());  // the client alone would also work in a child
    tay::JobDefinition definition;
    definition.worker_key = std::to_string(number);
    const auto reply =
        tay::ask_owner(files_, path_, "enqueue", tay::job_request_json(definition, jobs().new_id()),
                       std::chrono::minutes(2));
    if (reason_of(reply) == "no_listener" || reason_of(reply) == "unknown_outcome") {
      return fail(ErrorCode::poisoned, "poisoned", "the listener has stopped");
    }
    return without_value(reply);
  }

 private:
  io::FileSystem& files_ = system_files().anchored();
  std::string path_;
};

class OfJssWriter final : public AnyWriter {
 public:
  Result<void> open(const std::string& path) {
    jss::WriterOptions options;
    options.threads = 2;
    VARVE_ASSIGN(writer_, jss::Writer::open(system_files(), path, options));
    return {};
  }
  Result<void> add(unsigned number) override {
    const std::string key = "record-" + std::to_string(1000 + number);
    jss::Event event;
    event.witnessed_at = 1'700'000'000'000'000 + number;
    event.kind = 3;  // a deletion, which needs no payload
    event.did = "did:plc:aaaaaaaaaaaaaaaaaaaaaaaa";
    event.collection = "org.example.probe";
    event.rkey = key;
    VARVE_TRY(writer_->append(event));
    return writer_->sync();
  }
  Result<void> upkeep() override { return without_value(writer_->seal()); }
  Result<void> close() override { return writer_->close(); }

 private:
  std::unique_ptr<jss::Writer> writer_;
};

// The numbers whose mark appears in the rows.
RecordNumbers marked_records(const std::string& path, Face face,
                             const std::function<std::string(unsigned)>& mark) {
  const std::string rows = rendered_rows(*open_store(path).value(), face).value();
  RecordNumbers numbers;
  for (unsigned number = 0; number < k_max_records; ++number) {
    if (rows.contains(mark(number))) {
      numbers.insert(number);
    }
  }
  EXPECT_EQ(lines_of(rows).size(), numbers.size()) << rows;
  return numbers;
}

WriterKind appender_kind(const Format& format) {
  const auto probe = [&format](unsigned number) {
    return format.probe_record(number, std::to_string(1000 + number) + "-probe").value();
  };
  return {std::string(format.name()) + "_Appender",
          [&format](const std::string& path) {
            return without_value(format.init(system_files(), path, {}));
          },
          [&format](const std::string& path) { return open_writer<OfAppender>(path, format); },
          [probe](const std::string& path) {
            return marked_records(path, probe(0).face,
                                  [&](unsigned number) { return probe(number).shows; });
          },
          format.name() == "jss"};
}

}  // namespace

std::vector<WriterKind> writer_kinds() {
  std::vector<WriterKind> kinds = {
      {"Journal",
       [](const std::string& path) {
         return without_value(arena::create_store(system_files(), path, {.bare = true}));
       },
       open_writer<OfJournal>, OfJournal::stored, true},
      {"Log", [](const std::string& path) { return without_value(Log::open(path)); },
       open_writer<OfPlainLog>, OfJournal::stored, false},
      {"kladde_Store",
       [](const std::string& path) { return kladde::Store::create(system_files(), path); },
       open_writer<OfKladdeStore>, OfKladdeStore::stored, false},
      {"Document",
       [](const std::string& path) {
         return without_value(OfDocument::Texts::create(system_files(), path));
       },
       open_writer<OfDocument>, OfDocument::stored, true},
      {"JobStore",
       [](const std::string& path) {
         tay::JobStoreOptions options;
         options.format_version = 2;
         return without_value(tay::JobStore::create(system_files(), path, options));
       },
       open_writer<OfJobStore>, OfJobStore::stored, true},
      {"jss_Writer",
       [](const std::string& path) { return jss::Writer::create(system_files(), path); },
       open_writer<OfJssWriter>,
       [](const std::string& path) {
         return marked_records(path, Face::log, [](unsigned number) {
           return "record-" + std::to_string(1000 + number);
         });
       },
       false}};
  for (const std::string& name : k_format_names) {
    kinds.push_back(appender_kind(*find_format(name)));
  }
  // Other ways into the same stores.
  const auto add_like = [&kinds](const char* like, const char* name, auto open,
                                 bool takes_callback) -> WriterKind& {
    WriterKind kind = *std::ranges::find(kinds, like, &WriterKind::name);
    kind.name = name;
    kind.open = open;
    kind.takes_callback = takes_callback;
    return kinds.emplace_back(std::move(kind));
  };
  add_like("Journal", "Journal_numbered", open_writer<OfNumberedJournal>, true).stored =
      OfNumberedJournal::stored_but_truncated;
  add_like("JobStore", "JobStore_listening", open_writer<OfJobServer>, true).has_thread = true;
  add_like("jss_Appender", "varve_writer", open_c_writer, false);
  add_like("Log", "varve_wal", open_c_log, false);
  add_like("JobStore", "varve_job_store", open_c_job_store, true);
  return kinds;
}

Result<std::string> rendered_rows(StoreView& view, Face face, unsigned threads) {
  struct Lines final : BatchSink {
    Lines(const StoreView& of, Face shown) : view(of), face(shown) {}
    Result<bool> consume(Batch batch) override {
      view.render(face, batch, {}, text);
      return true;
    }
    const StoreView& view;
    Face face;
    std::string text;
  } lines(view, face);
  ScanRequest request;
  request.face = face;
  request.threads = threads;
  FindingList findings;
  VARVE_TRY(view.scan(request, lines, findings));
  if (findings.errors() != 0) {
    return std::unexpected(to_error(findings.findings().front()));
  }
  return std::move(lines.text);
}

Verdict verdict_of_store(const std::string& path) {
  FindingList findings;
  return open_store(path).value()->verify({}, findings).value().verdict;
}

}  // namespace varve::test
