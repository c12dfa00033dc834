// The requests of a mount for small files.
#include "node/client/mount/mount_client.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/schema/path.h"

namespace vnetfs::node {

Task<Result<ChangeResult>> MountClient::change_in(MountedInode& directory, FileChange change) {
  std::string name = change.path;
  CO_RETURN_IF_ERROR(check_name(name));
  change.return_directory = true;
  Request<ChangeResult> send = [&](std::string path) {
    change.path = std::move(path);
    return files_for(directory).apply(change);
  };
  co_return co_await in(directory, std::move(name), std::move(send));
}

Task<Result<ChangeResult>> MountClient::create(MountedInode& directory, std::string name, Attributes attributes) {
  FileChange change(std::move(name), op::Store{{}, std::move(attributes), {}}, names_.change(timeout_));
  change.options.only_if.absent = true;
  return change_in(directory, std::move(change));
}

Task<Result<ChangeResult>> MountClient::unlink(MountedInode& directory, std::string name) {
  return change_in(directory, FileChange(std::move(name), op::Remove(), names_.change(timeout_)));
}

Task<Result<Inode>> MountClient::replace_small(MountedInode& file, std::string path, ByteVector content,
                                               AttributeChange attributes, Change change) {
  op::Store store{std::move(content), {}, std::move(attributes)};
  return files_for(file).apply_for_inode(std::move(path), std::move(store), std::move(change));
}

Task<Result<AddedEntries>> MountClient::add_entries(MountedInode& directory, const op::AddEntries& entries,
                                                    Change change) {
  Request<ChangeResult> send = [&](std::string path) {
    return files_for(directory).apply(FileChange(std::move(path), entries, change));
  };
  CO_ASSIGN_OR_RETURN(ChangeResult result, co_await at(directory, std::move(send)));
  co_return std::move(result.added);
}

Task<Result<MountClient::SmallFiles>> MountClient::read_small_files(MountedInode& directory,
                                                                    std::vector<std::string> names) {
  net::ReadSmallFilesRequest request;
  request.names = std::move(names);
  Request<net::ReadSmallFilesResponse> send = [&](std::string path) {
    request.directory = std::move(path);
    return files_for(directory).call<net::ReadSmallFiles>(request, true, timeout_);
  };
  CO_ASSIGN_OR_RETURN(auto response, co_await at(directory, std::move(send)));
  SmallFiles files;
  for (net::ReadSmallFile& file : response.files) {
    LookedUp found;
    found.inode = std::move(file.inode);
    if (!found.inode.small() || found.inode.size != file.content.size()) continue;
    found.content = std::move(file.content);
    files.emplace_back(std::move(file.name), std::move(found));
  }
  co_return files;
}

}  // namespace vnetfs::node
