// SPDX-License-Identifier: MIT OR Apache-2.0
#include "encoders/arrow/arrow_stream.hpp"

#include <cerrno>
#include <exception>
#include <memory>
#include <optional>
#include <utility>

#include "base/interrupt.hpp"
#include "store/damage_advice.hpp"
#include "store/row_stream.hpp"

namespace varve {

namespace {

class ScanStream {
 public:
  ScanStream(std::shared_ptr<StoreView> view, ScanRequest request,
             std::shared_ptr<FindingSink> findings, output::ArrowNode layout,
             output::ArrowStreamOptions options)
      : view_(view),
        face_(request.face),
        layout_(std::move(layout)),
        findings_(std::move(findings)),
        options_(std::move(options)) {
    if (!options_.schema_only) {
      scan_.emplace([view = std::move(view), request = std::move(request), path = options_.path,
                     names = options_.option_names](BatchSink& sink, FindingSink& met) {
        return store::with_option_names(store::scan_completely(*view, path, request, sink, met),
                                        names);
      });
    }
  }

  void schema(ArrowSchema* out) const {
    output::export_arrow_schema(view_->schema(face_), layout_, out);
  }
  int next(ArrowArray* out) {
    *out = {};
    if (!scan_ || failed_ != 0) {
      return failed_;
    }
    const base::InterruptScope scope(
        [this] { return options_.interrupted && options_.interrupted(); });
    auto batch = scan_->next(*findings_);
    if (batch && options_.after_findings) {
      if (auto checked = options_.after_findings(); !checked) {
        batch = std::unexpected(std::move(checked).error());
      }
    }
    if (!batch) {
      return end_with(EIO, store::text_with_advice(batch.error()).c_str());
    }
    if (!*batch) {
      return 0;
    }
    if (auto done = output::export_arrow_array(**std::move(batch), layout_, out); !done) {
      return end_with(EIO, done.error().text().c_str());
    }
    return 0;
  }
  // Every later get_next fails too, since a batch may have been dropped.
  int end_with(int code, const char* message) noexcept {
    failed_ = code;
    base::best_effort([&] { error_ = message; });
    if (scan_) {
      scan_->stop();
    }
    return code;
  }
  const char* error() const {
    if (failed_ == 0) {
      return nullptr;
    }
    return error_.empty() ? "out of memory" : error_.c_str();
  }

 private:
  std::shared_ptr<StoreView> view_;
  Face face_;
  output::ArrowNode layout_;
  int failed_ = 0;
  std::string error_;
  std::shared_ptr<FindingSink> findings_;
  output::ArrowStreamOptions options_;
  std::optional<store::RowStream> scan_;
};

ScanStream& of(ArrowArrayStream* stream) { return *static_cast<ScanStream*>(stream->private_data); }

template <class Call>
int without_exceptions(ArrowArrayStream* stream, Call call) noexcept {
  try {
    return call(of(stream));
  } catch (const base::Interrupted& e) {
    return of(stream).end_with(EINTR, e.what());
  } catch (const std::bad_alloc&) {
    return of(stream).end_with(ENOMEM, "out of memory");
  } catch (const std::exception& e) {
    return of(stream).end_with(EIO, e.what());
  } catch (...) {
    return of(stream).end_with(EIO, "unknown exception");
  }
}

int get_schema(ArrowArrayStream* stream, ArrowSchema* out) {
  return without_exceptions(stream, [out](const ScanStream& scan) {
    scan.schema(out);
    return 0;
  });
}

int get_next(ArrowArrayStream* stream, ArrowArray* out) {
  return without_exceptions(stream, [out](ScanStream& scan) { return scan.next(out); });
}

const char* get_last_error(ArrowArrayStream* stream) { return of(stream).error(); }

void release_stream(ArrowArrayStream* stream) {
  const std::unique_ptr<ScanStream> owned(&of(stream));
  stream->release = nullptr;
}

}  // namespace

Result<void> export_arrow_stream(std::shared_ptr<StoreView> view, ScanRequest request,
                                 std::shared_ptr<FindingSink> findings, ArrowArrayStream* out) {
  return output::make_arrow_stream(std::move(view), std::move(request), std::move(findings), {},
                                   out);
}

Result<void> output::make_arrow_stream(std::shared_ptr<StoreView> view, ScanRequest request,
                                       std::shared_ptr<FindingSink> findings,
                                       ArrowStreamOptions options, ArrowArrayStream* out) {
  auto layout = arrow_layout(view->schema(request.face), request.columns, options.text);
  if (!layout) {
    return std::unexpected(std::move(layout).error());
  }
  request.mapper = nullptr;
  auto stream =
      std::make_unique<ScanStream>(std::move(view), std::move(request), std::move(findings),
                                   std::move(*layout), std::move(options));
  *out = {get_schema, get_next, get_last_error, release_stream, stream.release()};
  return {};
}

}  // namespace varve
