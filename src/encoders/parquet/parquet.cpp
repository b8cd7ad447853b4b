// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/parquet/parquet.hpp"

#include <algorithm>
#include <exception>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "base/pipeline.hpp"
#include "base/start_thread.hpp"
#include "encoders/parquet/row_group_maker.hpp"

namespace varve::output {

namespace {

// Row groups of large values end here, so that several fit into memory.
constexpr std::size_t k_row_group_bytes = std::size_t{256} << 20;
// Each has a row group in memory.
constexpr unsigned k_most_makers = 8;

struct Group {
  std::vector<Batch> batches;
  Result<std::string> file;
  NumberRange numbers;
};

template <class T>
NumberRange range_of(const Batch& batch, std::size_t field) {
  const auto* const begin = static_cast<const T*>(batch.columns[field].values);
  const auto* const end = begin + batch.rows;
  const auto [lowest, highest] = std::minmax_element(begin, end);
  return {*lowest, *highest, std::is_sorted(begin, end)};
}

NumberRange numbers_of(const std::vector<Batch>& batches, int field) {
  NumberRange out;
  for (std::size_t i = 0; field >= 0 && i < batches.size(); ++i) {
    const auto at = static_cast<std::size_t>(field);
    out.add(batches[i].schema->fields[at].type == ColumnType::uint32
                ? range_of<std::uint32_t>(batches[i], at)
                : range_of<std::uint64_t>(batches[i], at));
  }
  return out;
}

}  // namespace

struct ParquetWriter::Impl {
  Impl(ParquetRequest wanted, Take taking) : request(std::move(wanted)), take(std::move(taking)) {}
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl();

  void run();
  std::optional<Group> next_group();
  bool deliver(Group& group);

  ParquetRequest request;
  Take take;
  std::vector<std::unique_ptr<RowGroupMaker>> makers;  // one a thread
  store::RowQueue queue;
  bool begun = false;
  // These two are read when the thread was joined.
  Result<void> outcome;
  std::exception_ptr thrown;
  std::jthread thread;
};

ParquetWriter::Impl::~Impl() {
  if (thread.joinable()) {
    queue.end(fail(ErrorCode::io, "scan", "unfinished"));  // short texts need no memory
    thread.join();
  }
}

// Batches up to the end of a row group; an empty one if there are no rows at all.
std::optional<Group> ParquetWriter::Impl::next_group() {
  Group group;
  std::size_t rows = 0;
  std::size_t bytes = 0;
  while (rows < request.row_group_rows && bytes < k_row_group_bytes) {
    FindingList none(0);
    auto batch = queue.next(none);
    if (!batch) {
      outcome = std::unexpected(std::move(batch).error());
      return std::nullopt;
    }
    if (!*batch) {
      break;
    }
    if ((*batch)->rows != 0) {
      rows += (*batch)->rows;
      bytes += store::value_bytes(**batch);
      group.batches.push_back(*std::move(*batch));
    }
  }
  if (rows == 0 && std::exchange(begun, true)) {
    return std::nullopt;
  }
  begun = true;
  return group;
}

bool ParquetWriter::Impl::deliver(Group& group) {
  if (!outcome) {
    return false;
  }
  auto more = group.file ? take({*group.file, group.numbers})
                         : std::unexpected(std::move(group.file).error());
  if (!more) {
    outcome = std::unexpected(std::move(more).error());
    return false;
  }
  return *more;
}

void ParquetWriter::Impl::run() {
  const auto threads = static_cast<unsigned>(makers.size());
  base::run_ordered_pipeline<Group>(
      threads, threads, [&] { return next_group(); },
      [&](Group& group, unsigned worker) {
        group.file = makers[worker]->make(group.batches);
        group.numbers = numbers_of(group.batches, request.numbered_by);
        group.batches.clear();
      },
      [&](Group& group) { return deliver(group); });
}

ParquetWriter::ParquetWriter(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

ParquetWriter::~ParquetWriter() = default;

Result<std::unique_ptr<ParquetWriter>> ParquetWriter::start(ParquetRequest request, Take take) {
  auto impl = std::make_unique<Impl>(std::move(request), std::move(take));
  const unsigned threads = std::min(base::thread_count(impl->request.threads), k_most_makers);
  for (unsigned i = 0; i < threads; ++i) {
    VARVE_ASSIGN(auto maker, RowGroupMaker::open(*impl->request.schema, impl->request.layout));
    impl->makers.push_back(std::move(maker));
  }
  VARVE_ASSIGN(impl->thread, base::start_thread([state = impl.get()] {
                 try {
                   state->run();
                 } catch (...) {
                   state->thrown = std::current_exception();
                 }
                 state->queue.stop();
               }));
  return std::unique_ptr<ParquetWriter>(new ParquetWriter(std::move(impl)));
}

Result<bool> ParquetWriter::consume(Batch batch) { return impl_->queue.consume(std::move(batch)); }

Result<void> ParquetWriter::finish() {
  impl_->queue.end(ScanSummary{});
  impl_->thread.join();
  if (impl_->thrown) {
    std::rethrow_exception(impl_->thrown);
  }
  return impl_->outcome;
}

}  // namespace varve::output
