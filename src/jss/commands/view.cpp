// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/view.hpp"

#include <utility>

#include "jss/payload/log_schema.hpp"
#include "jss/payload/render.hpp"
#include "jss/state/state.hpp"

namespace varve::jss {

View::View(std::unique_ptr<Archive> archive, OpenOptions options)
    : archive_(std::move(archive)), options_(std::move(options)) {}

const Schema& View::schema(Face face) const {
  return face == Face::state ? state_schema() : log_schema();
}

void View::render(Face face, const Batch& batch, const RenderOptions& options,
                  std::string& out) const {
  render_rows(face, batch, options, out);
}

}  // namespace varve::jss
