// The requests of a mount for small files.
#include "net/messages/small_files.h"
#include "node/client/mount/mount_client.h"
#include "node/model/protocol/wire.h"

namespace vnetfs::node {

namespace {

std::optional<Inode> directory_in(const ByteVector& record) {
  auto inode = decode_record<Inode>(record);
  if (!inode.ok()) return std::nullopt;
  return std::move(*inode);
}

}  // namespace

template <class Method>
Task<Result<typename Method::Response>> MountClient::call_in(MountedInode& directory,
                                                             typename Method::Request request) {
  Request<typename Method::Response> send = [&](std::string path) {
    request.directory = std::move(path);
    return files_for(directory).template call<Method>(request, true, timeout_);
  };
  co_return co_await at(directory, std::move(send));
}

Task<Result<MountClient::Changed>> MountClient::create(MountedInode& directory, std::string name,
                                                       Attributes attributes) {
  net::CreateFileRequest request;
  request.name = std::move(name);
  request.attributes = encode(attributes);
  request.conditions = terms_of(names_.change(timeout_));
  CO_ASSIGN_OR_RETURN(const auto response, co_await call_in<net::CreateFile>(directory, std::move(request)));
  Changed changed;
  CO_ASSIGN_OR_RETURN(changed.file, decode_record<Inode>(response.inode));
  changed.directory = directory_in(response.directory);
  co_return changed;
}

Task<Result<std::optional<Inode>>> MountClient::unlink(MountedInode& directory, std::string name) {
  net::UnlinkFileRequest request;
  request.name = std::move(name);
  request.conditions = terms_of(names_.change(timeout_));
  CO_ASSIGN_OR_RETURN(const auto response, co_await call_in<net::UnlinkFile>(directory, std::move(request)));
  co_return directory_in(response.directory);
}

Task<Result<Inode>> MountClient::replace_small(MountedInode& file, std::string path, ByteVector content,
                                               AttributeChange attributes, Change change) {
  net::ReplaceSmallFileRequest request;
  request.path = std::move(path);
  request.content = std::move(content);
  request.change = encode(attributes);
  request.conditions = terms_of(change);
  const bool repeatable = change.operation.has_value();
  CO_ASSIGN_OR_RETURN(const auto response, co_await files_for(file).call<net::ReplaceSmallFile>(
                                               std::move(request), repeatable, change.timeout));
  co_return decode_record<Inode>(response.inode);
}

Task<Result<net::AddEntriesResponse>> MountClient::add_entries(MountedInode& directory,
                                                               net::AddEntriesRequest request) {
  return call_in<net::AddEntries>(directory, std::move(request));
}

Task<Result<MountClient::SmallFiles>> MountClient::read_small_files(MountedInode& directory,
                                                                    std::vector<std::string> names) {
  net::ReadSmallFilesRequest request;
  request.names = std::move(names);
  CO_ASSIGN_OR_RETURN(auto response, co_await call_in<net::ReadSmallFiles>(directory, std::move(request)));
  SmallFiles files;
  for (net::ReadSmallFile& file : response.files) {
    LookedUp found;
    CO_ASSIGN_OR_RETURN(found.inode, decode_record<Inode>(file.inode));
    if (!found.inode.small() || found.inode.size != file.content.size()) continue;
    found.content = std::move(file.content);
    files.emplace_back(std::move(file.name), std::move(found));
  }
  co_return files;
}

}  // namespace vnetfs::node
