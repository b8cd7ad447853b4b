// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/view.hpp"

#include <utility>

#include "io/ability.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/render.hpp"
#include "jss/read/label_note.hpp"
#include "jss/state/state.hpp"

namespace varve::jss {

View::View(std::unique_ptr<Archive> archive, OpenOptions options)
    : archive_(std::move(archive)), options_(std::move(options)) {}

Result<model::Snapshot> View::pin() { return borrowed_ ? hold() : archive_->pin(); }

Result<model::Snapshot> View::hold() {
  model::Snapshot held = archive_->pins();
  if (!held) {
    VARVE_TRY(share(held));
  }
  return held;
}

Result<void> View::share(model::Snapshot& snapshot) {
  if (!snapshot) {
    if (borrowed_) {
      VARVE_ASSIGN(archive_, archive_->as_it_is_now());
      borrowed_ = false;
    }
    VARVE_ASSIGN(snapshot, Archive::pin_current(archive_));
  } else if (snapshot != archive_->pins()) {
    auto shared = archive_->pinned_by(snapshot);
    if (!shared || shared->path() != archive_->path()) {
      return fail(ErrorCode::invalid_argument, "snapshot", "the snapshot is of another store",
                  archive_->path());
    }
    archive_ = std::move(shared);
    borrowed_ = true;
  }
  return {};
}

Result<std::shared_ptr<const model::LabelSet>> View::labels() {
  const bool is_local = io::ability<UnpinnableFiles>(archive_->files()) == nullptr;
  return is_local && archive_->is_directory() ? read_label_set(*archive_->directory()) : nullptr;
}

const Schema& View::schema(Face face) const {
  return face == Face::state ? state_schema() : log_schema();
}

void View::render(Face face, const Batch& batch, const RenderOptions& options,
                  std::string& out) const {
  render_rows(face, batch, options, out);
}

}  // namespace varve::jss
