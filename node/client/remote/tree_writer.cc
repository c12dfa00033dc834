#include "node/client/remote/tree_writer.h"

#include <utility>

#include "base/bounded_tasks.h"
#include "node/client/remote/temporary_name.h"

namespace vnetfs::node {

AttributeChange change_to_attributes(Attributes attributes) {
  AttributeChange change;
  change.mode = attributes.mode;
  change.uid = attributes.uid;
  change.gid = attributes.gid;
  change.accessed = attributes.accessed;
  change.modified = attributes.modified;
  change.xattrs = std::move(attributes.xattrs);
  return change;
}

Task<Result<std::optional<Inode>>> TreeWriter::existing_file(std::string path) {
  auto there = co_await names_.stat(std::move(path), false, options_.timeout);
  if (there.is(Code::not_found) || there.is(Code::permission_denied)) co_return std::optional<Inode>();
  if (!there.ok()) co_return there.error();
  if (there->type == FileType::directory) co_return Code::is_directory;
  co_return std::optional(std::move(*there));
}

Task<Status> TreeWriter::create_special(Inode inode, std::string path) {
  if (inode.type == FileType::symlink)
    return without_response(names_.make_symlink(inode.target, std::move(path), inode.attributes, options_.timeout));
  return without_response(
      names_.make_special(std::move(path), inode.type, inode.device, inode.attributes, options_.timeout));
}

Task<Status> TreeWriter::replace(std::string path, Create create) {
  const std::string temporary = temporary_beside(env_.random(), path);
  CO_RETURN_IF_ERROR(co_await create(temporary));
  co_return co_await names_.rename_temporary(temporary, std::move(path), options_.timeout);
}

bool TreeWriter::postpone_link(const Id& source, const std::string& path, OnResult on_result) {
  if (first_names_.try_emplace(source, path).second) return false;
  links_[source].push_back({path, std::move(on_result)});
  ++link_count_;
  return true;
}

void TreeWriter::omit_links(const Id& source) {
  if (const auto first = first_names_.find(source); first != first_names_.end()) first->second.reset();
}

void TreeWriter::postpone_attributes(std::string directory, AttributeChange change, OnResult on_result) {
  directories_.push_back({std::move(directory), std::move(change), std::move(on_result)});
}

Task<Status> TreeWriter::link(std::string first, std::string path) {
  const Create create = [this, &first](std::string at) {
    return without_response(names_.link_or_copy(first, std::move(at), options_.timeout));
  };
  CO_ASSIGN_OR_RETURN(const std::optional<Inode> there, co_await existing_file(path));
  if (!there) co_return co_await create(std::move(path));
  if (!options_.links_replace) co_return Code::exists;
  // A rename between two names of one file would leave both.
  CO_ASSIGN_OR_RETURN(const std::optional<Inode> file, co_await existing_file(first));
  if (file && file->id == there->id) co_return Status();
  co_return co_await replace(std::move(path), create);
}

// One after another, since they all change the same inode.
Task<Status> TreeWriter::link_all(std::string first, std::vector<Link> links) {
  for (const Link& each : links) {
    const Status linked = co_await link(first, each.path);
    CO_RETURN_IF_ERROR(each.on_result(each.path, linked));
  }
  co_return Status();
}

Task<Status> TreeWriter::set_attributes(Directory directory) {
  const auto set = co_await names_.set(directory.path, false, std::move(directory.change), options_.timeout);
  co_return directory.on_result(directory.path, set.ok() ? Status() : Status(set.error()));
}

Task<Status> TreeWriter::finish() {
  auto links = std::exchange(links_, {});
  auto directories = std::exchange(directories_, {});
  link_count_ = 0;
  BoundedTasks tasks(env_.loop(), options_.at_once);
  for (auto& file : links) {
    const std::optional<std::string>& first = first_names_.at(file.first);
    if (first) co_await tasks.start(link_all(*first, std::move(file.second)));
  }
  CO_RETURN_IF_ERROR(co_await tasks.join());
  for (Directory& directory : directories) co_await tasks.start(set_attributes(std::move(directory)));
  co_return co_await tasks.join();
}

}  // namespace vnetfs::node
