#include "tools/salvage/output_tree.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>

#include "node/model/schema/content_attributes.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/special_file.h"

namespace vnetfs::salvage {

namespace {

using remote::local_error;

// Below `partial`, which has no symbolic links.
void make_parents(const std::string& path) {
  std::error_code found_later;
  std::filesystem::create_directories(std::filesystem::path(path).parent_path(), found_later);
}

}  // namespace

Task<Status> LocalContent::write_chunk(const Extents& extents, const ChunkContent& content) {
  auto write = [&]() -> Status {
    for (const auto& [offset, extent] : extents)
      RETURN_IF_ERROR(
          remote::write_all_at(file_, offset, content.bytes.view().subspan(extent.chunk_offset, extent.length)));
    return Status();
  };
  co_return co_await env_.pool().run(write);
}

Status LocalContent::write_patches(const node::Patches& patches) {
  for (const auto& [offset, bytes] : patches.all()) RETURN_IF_ERROR(remote::write_all_at(file_, offset, bytes));
  return Status();
}

std::string OutputTree::local(const std::string& path, State state) const {
  return top_ + (state == State::partial ? "/partial" : "") + (path.starts_with('/') ? "/files" : "/") + path;
}

Status OutputTree::make_directory(const std::string& path, std::optional<node::Attributes> attributes) {
  if (::mkdir(local(path).c_str(), 0700) != 0) return local_error(errno, "create", local(path));
  if (attributes) directories_.put(ordered_key(~directory_count_++), encode(std::pair(local(path), *attributes)));
  return Status();
}

Result<remote::Descriptor> OutputTree::create_file(const std::string& path, State expected) const {
  const std::string here = local(path, expected);
  if (expected == State::partial) make_parents(here);
  const int number = ::open(here.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (number < 0) return local_error(errno, "create", here);
  return remote::Descriptor(number, true, here);
}

void OutputTree::set_attributes(const std::string& local_path, const node::Attributes& attributes) {
  std::uint64_t incomplete = 0;
  if (!remote::set_attributes(local_path, attributes, incomplete).ok() || incomplete > 0) ++report_.attributes_lost;
}

Status OutputTree::finish_file(const std::string& path, const remote::Descriptor& file, const node::Inode& inode,
                               State state) {
  const std::string created = file.name(), final = local(path, state);
  if (state == State::lost) return ::unlink(created.c_str()) == 0 ? Status() : local_error(errno, "remove", created);
  if (::ftruncate(file.number(), static_cast<off_t>(inode.size)) != 0) {
    const Error error = local_error(errno, "write", created);
    ::unlink(created.c_str());
    return error;
  }
  // Its description may be needed to decrypt it.
  node::Attributes attributes =
      remote::exported_attributes(inode, state == State::whole || node::needs_customer_key(inode));
  if (!privileged_ && remote::drop_set_id_bits(attributes)) ++report_.attributes_lost;
  set_attributes(created, attributes);
  if (state == State::whole) return Status();
  make_parents(final);
  if (::rename(created.c_str(), final.c_str()) == 0) return Status();
  const Error error = local_error(errno, "create", final);
  ::unlink(created.c_str());
  return error;
}

Status OutputTree::make_other(const std::string& path, const node::Inode& inode) {
  const std::string here = local(path);
  if (remote::is_device(inode.type) && !privileged_) return remote::untrusted_device(here);
  if (inode.type != node::FileType::symlink) {
    if (::mknod(here.c_str(), remote::format_of(inode.type) | 0600, inode.device.value_or(0)) != 0)
      return local_error(errno, "create", here);
    set_attributes(here, inode.attributes);
    return Status();
  }
  if (::symlink(inode.target.c_str(), here.c_str()) != 0) return local_error(errno, "create", here);
  const std::array times{remote::time_spec(inode.attributes.accessed), remote::time_spec(inode.attributes.modified)};
  const bool timed = ::utimensat(AT_FDCWD, here.c_str(), times.data(), AT_SYMLINK_NOFOLLOW) == 0;
  if (!remote::set_owner(here, inode.attributes).ok() || !timed) ++report_.attributes_lost;
  return Status();
}

Status OutputTree::link(const std::string& existing, const std::string& path, State state) {
  if (state == State::partial) make_parents(local(path, state));
  if (::link(local(existing, state).c_str(), local(path, state).c_str()) == 0) return Status();
  return local_error(errno, "create", local(path, state));
}

void OutputTree::finish() {
  for (auto item = directories_.first(); item; item = directories_.after(item->key)) {
    const auto [path, attributes] = decode<std::pair<std::string, node::Attributes>>(item->value).value();
    set_attributes(path, attributes);
  }
}

}  // namespace vnetfs::salvage
