#include "tests/scenarios/features_mount.h"

#include "node/model/schema/path.h"

namespace vnetfs::sim::features {

namespace {

node::MountOptions options_to_mount(std::string root) {
  node::MountOptions options;
  options.path = std::move(root);
  options.timeout = kActorTimeout;
  options.entries.lease_after = 1;
  options.files.lock_lease_after = 1;
  options.files.upload_step = 16 * kKiB;
  return options;
}

}  // namespace

MountActor::MountActor(Env& env, const ClusterPlan& plan, Key key, const node::AccessKeyText& text, std::string root)
    : Actor("the mount " + root, key,
            {Operation::read, Operation::make_symlink, Operation::link, Operation::rename, Operation::remove}),
      root_(std::move(root)),
      mount_(env, plan, text, options_to_mount(root_)) {
  caller_.follows_links = false;
  caller_.writes_in_place = true;
}

Task<Result<MountActor::Name>> MountActor::look_up(std::string path) {
  CO_ASSIGN_OR_RETURN(const node::Path below, node::Path::parse(root_ == "/" ? path : path.substr(root_.size())));
  Name found;
  found.inode = &mount_.names().root();
  for (const std::string& name : below.names) {
    if (!found.inode) co_return Code::not_found;
    found.directory = found.inode;
    found.name = name;
    auto entry = co_await mount_.names().look_up(*found.directory, name);
    if (!entry.ok() && !entry.is(Code::not_found)) co_return entry.error();
    found.inode = entry.ok() ? entry->inode : nullptr;
    if (entry.ok()) found.type = entry->status.type;
  }
  co_return found;
}

Task<Result<MountActor::Name>> MountActor::look_up_existing(std::string path) {
  CO_ASSIGN_OR_RETURN(Name found, co_await look_up(std::move(path)));
  if (!found.inode) co_return Code::not_found;
  co_return found;
}

// For the root, that includes all open files. Their errors concern the programs that use them, which get them, too.
Task<Status> MountActor::sync(node::MountedInode& directory) {
  // The changes of a file that is gone are given up at the second attempt, and each loss is reported once.
  bool files_done = &directory != &mount_.names().root();
  for (unsigned tries = 0; tries < 5 && !files_done; ++tries)
    files_done = (co_await mount_.files().write_back().sync_all()).ok();
  co_return co_await mount_.names().sync(directory);
}

Task<Result<Found>> MountActor::read(std::string path) {
  CO_ASSIGN_OR_RETURN(const Name name, co_await look_up_existing(std::move(path)));
  Found found;
  if (name.type == node::FileType::symlink) {
    CO_ASSIGN_OR_RETURN(found.target, co_await mount_.names().read_link(*name.inode));
    co_return found;
  }
  CO_ASSIGN_OR_RETURN(const SimulatedMount::Descriptor file, co_await mount_.open(*name.inode));
  CO_ASSIGN_OR_RETURN(const ByteVector bytes, co_await mount_.read(*file));
  found.content = as_text(bytes);
  co_return found;
}

Task<Status> MountActor::make_symlink(std::string target, std::string path) {
  CO_ASSIGN_OR_RETURN(const Name name, co_await look_up(std::move(path)));
  if (name.inode) co_return Code::exists;
  node::NewInode link;
  link.type = node::FileType::symlink;
  link.target = std::move(target);
  CO_RETURN_IF_ERROR(co_await mount_.names().make(*name.directory, name.name, link));
  co_return co_await sync(*name.directory);
}

Task<Status> MountActor::link(std::string from, std::string to) {
  CO_ASSIGN_OR_RETURN(const Name source, co_await look_up_existing(std::move(from)));
  CO_ASSIGN_OR_RETURN(const Name name, co_await look_up(std::move(to)));
  if (name.inode) co_return Code::exists;
  co_return co_await without_value(mount_.names().link(*source.inode, *name.directory, name.name));
}

Task<Status> MountActor::rename(std::string from, std::string to) {
  CO_ASSIGN_OR_RETURN(const Name source, co_await look_up_existing(std::move(from)));
  CO_ASSIGN_OR_RETURN(const Name name, co_await look_up(std::move(to)));
  CO_RETURN_IF_ERROR(co_await mount_.names().rename(*source.directory, source.name, *name.directory, name.name,
                                                    node::RenameMode::replace));
  co_return co_await sync(*name.directory);
}

Task<Status> MountActor::remove(std::string path) {
  CO_ASSIGN_OR_RETURN(const Name name, co_await look_up_existing(std::move(path)));
  CO_RETURN_IF_ERROR(co_await mount_.names().remove(*name.directory, name.name, node::RemoveWhat::file));
  co_return co_await sync(*name.directory);
}

Task<Status> MountActor::open(std::string path, SimulatedMount::Descriptor& opened) {
  CO_ASSIGN_OR_RETURN(const Name name, co_await look_up_existing(std::move(path)));
  CO_ASSIGN_OR_RETURN(opened, co_await mount_.open(*name.inode));
  co_return Status();
}

Task<Status> MountActor::create(std::string path, SimulatedMount::Descriptor& opened) {
  CO_ASSIGN_OR_RETURN(const Name name, co_await look_up(std::move(path)));
  const node::NewInode empty;
  CO_ASSIGN_OR_RETURN(auto created, co_await mount_.names().create(*name.directory, name.name, empty));
  CO_RETURN_IF_ERROR(co_await sync(*name.directory));
  mount_.files().watched().watch(*created.descriptor);
  opened = std::move(created.descriptor);
  co_return Status();
}

}  // namespace vnetfs::sim::features
