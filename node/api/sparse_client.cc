// The calls of the public API that change the size of a file, and make and find holes.
#include "node/api/core.h"
#include "node/api/operations.h"
#include "node/client/transfer/file_editor.h"
#include "node/client/transfer/file_reader.h"

namespace vortex {

namespace {

Task<vnetfs::Result<node::Inode>> apply_edit(node::ClientParts& parts, std::string path, node::FileEdit edit) {
  node::FileEditor editor(parts.env, parts.files, parts.holders);
  const node::StoreSettings settings;
  co_return co_await editor.apply(std::move(path), std::move(edit), node::store_options(parts, settings));
}
node::Engine::Make<node::Inode> to_edit(std::string path, node::FileEdit edit) {
  return [path = std::move(path), edit = std::move(edit)](node::ClientParts& parts) {
    return apply_edit(parts, path, edit);
  };
}
node::FileEdit resizing(std::uint64_t size, bool only_extend) {
  node::FileEdit edit;
  edit.size_min = size;
  if (!only_extend) edit.size = size;
  return edit;
}
node::FileEdit punching(std::uint64_t offset, std::uint64_t length) {
  node::FileEdit edit;
  if (length > 0) edit.holes.push_back({offset, length});
  return edit;
}

using Offset = std::optional<std::uint64_t>;
Task<vnetfs::Result<Offset>> seek_in(node::ClientParts& parts, std::string path, std::uint64_t offset, Seek what) {
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await parts.files.open(std::move(path), parts.timeout));
  if (file.inode.type == node::FileType::directory) co_return vnetfs::Code::is_directory;
  node::FileReader reader(parts.env, parts.files, parts.holders, std::move(file));
  auto seeking = what == Seek::hole ? reader.find_hole(offset) : reader.find_data(offset);
  auto found = co_await std::move(seeking);
  if (found.is(vnetfs::Code::not_found)) co_return Offset();
  if (!found.ok()) co_return found.error();
  co_return Offset(*found);
}
node::Engine::Make<Offset> to_seek(std::string path, std::uint64_t offset, Seek what) {
  return
      [path = std::move(path), offset, what](node::ClientParts& parts) { return seek_in(parts, path, offset, what); };
}
Offset same_offset(Offset offset) { return offset; }

}  // namespace

Result<Version> Client::resize(std::string path, std::uint64_t size, bool only_extend) {
  return core_->run<Version>(to_edit(std::move(path), resizing(size, only_extend)), version_of);
}
void Client::resize_async(std::string path, std::uint64_t size, bool only_extend, Done<Version> done) {
  core_->engine->start<node::Inode>(to_edit(std::move(path), resizing(size, only_extend)),
                                    answer_to<Version, node::Inode>(std::move(done), version_of));
}
Result<Version> Client::punch_hole(std::string path, std::uint64_t offset, std::uint64_t length) {
  return core_->run<Version>(to_edit(std::move(path), punching(offset, length)), version_of);
}
void Client::punch_hole_async(std::string path, std::uint64_t offset, std::uint64_t length, Done<Version> done) {
  core_->engine->start<node::Inode>(to_edit(std::move(path), punching(offset, length)),
                                    answer_to<Version, node::Inode>(std::move(done), version_of));
}
Result<Offset> Client::seek(std::string path, std::uint64_t offset, Seek what) {
  return core_->run<Offset>(to_seek(std::move(path), offset, what), same_offset);
}
void Client::seek_async(std::string path, std::uint64_t offset, Seek what, Done<Offset> done) {
  core_->engine->start<Offset>(to_seek(std::move(path), offset, what),
                               answer_to<Offset, Offset>(std::move(done), same_offset));
}

}  // namespace vortex
