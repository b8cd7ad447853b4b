// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/end_note.hpp"

#include <cerrno>
#include <tuple>
#include <utility>

#include "base/interrupt.hpp"
#include "io/take_after.hpp"
#include "tay/codec/layout.hpp"

namespace varve::tay {

namespace {

Result<std::unique_ptr<io::File>> create_note_file(io::Directory& root) {
  VARVE_ASSIGN(auto file, root.open_file(k_durable_end_name, io::OpenMode::create_exclusive));
  const auto shared = io::take_after(
      *file, root, io::replaced_or(root, k_store_v2_name, k_store_name), io::MadeFor::writing);
  if (!shared) {  // the store's owner could never replace its contents
    std::ignore = root.remove_file(k_durable_end_name);
    return std::unexpected(shared.error());
  }
  return file;
}

}  // namespace

EndNote::~EndNote() {
  if (file_) {
    base::best_effort([this] { write(0); });
  }
}

Result<void> EndNote::open(io::Directory& root) {
  auto file = root.open_file(k_durable_end_name, io::OpenMode::read_write);
  if (!file && file.error().system_errno == ENOENT) {
    file = create_note_file(root);
  }
  VARVE_TRY(file);
  VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
  inode_ = identity.inode;
  file_ = *std::move(file);
  return {};
}

void EndNote::write(std::uint64_t inode) {
  encode_durable_end(end_, inode, bytes_);
  if (!file_->write_at(bytes_, 0)) {
    file_.reset();  // the handle is poisoned
  }
}

void EndNote::update(io::Directory& root, const DurableEnd& end) {
  if (end.sequence != 0 && (file_ || open(root))) {
    end_ = end;
    write(inode_);
  }
}

Result<void> create_end_note(io::Directory& root, const DurableEnd& end) {
  if (end.sequence == 0) {
    return {};
  }
  Bytes bytes;
  encode_durable_end(end, 0, bytes);
  VARVE_ASSIGN(const auto file, create_note_file(root));
  VARVE_TRY(file->write_at(bytes, 0));
  VARVE_TRY(file->sync());
  return root.sync();
}

}  // namespace varve::tay
