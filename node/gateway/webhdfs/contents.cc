#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/hash.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_writer.h"
#include "node/gateway/webhdfs/operations.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::gateway::webhdfs {

namespace {

// An output stream of Hadoop is one request. It pauses while its task computes, and cannot be sent again.
constexpr Duration kStreamPauseMax = std::chrono::hours(1), kStreamMemoryTimeout = std::chrono::minutes(10);

node::StoreOptions prepare_stream(Call& call, ObjectWriter& writer, const ObjectBody& body) {
  call.http.allow_pauses(kStreamPauseMax);
  writer.wait_for_memory(kStreamMemoryTimeout);
  node::StoreOptions options = object_options(call.client, body.size());
  options.attributes.modified = 0;  // the time of the commit
  return options;
}

Task<Result<node::Inode>> stat_regular(Call& call, std::string path) {
  CO_ASSIGN_OR_RETURN(node::Inode file, co_await call.tree.stat(std::move(path), true));
  CO_RETURN_IF_ERROR(check_regular(file));
  co_return file;
}

// Reports early what the commit would refuse, as far as the key may know it, and creates the parents.
Task<Status> prepare_creation(Call& call, bool overwrite) {
  const auto present = co_await call.tree.stat(call.path, true);
  if (present.ok() && present->type == node::FileType::directory) co_return Error(Code::exists, "is a directory");
  if (present.ok() && !overwrite) co_return Code::exists;
  if (present.ok()) co_return Status();
  if (!present.is(Code::not_found) && !present.is(Code::permission_denied)) co_return present.error();
  const auto parent = co_await call.tree.stat(parent_of(call.path), true);
  if (parent.ok()) co_return Status();
  Status made = parent.error();
  if (call.parameters.createparent.value_or(true))
    made = co_await call.tree.make_directory(parent_of(call.path), true, 0755);
  co_return made.is(Code::permission_denied) ? Status() : made;
}

// Begins the ETag of a file of this size that ends with these sources, so that a repeated request adds nothing.
std::string mark_of_join(const std::vector<node::SourceRange>& ranges, std::uint64_t size) {
  Sha256 digest;
  digest.update(as_bytes(std::to_string(size)));
  for (std::size_t i = 1; i < ranges.size(); ++i)
    digest.update(as_bytes("," + std::to_string(ranges[i].version) + ranges[i].path));
  return digest.finish().hex().substr(0, 16);
}

Task<Status> join_files(Call& call, const std::vector<node::SourceRange>& ranges) {
  std::uint64_t size = 0;
  for (const node::SourceRange& range : ranges) size += range.length;
  // Like that of an upload in parts, the ETag is no MD5.
  const ContentLabels labels{.etag =
                                 mark_of_join(ranges, size) + call.client.env.random().id().hex().substr(0, 16) + "-1"};
  ObjectWriter writer(call.client, call.memory, [&labels] { return labels; });
  node::StoreOptions options = object_options(call.client, std::nullopt);
  options.change.only_if.version = ranges.front().version;
  CO_RETURN_IF_ERROR(co_await writer.join(call.path, ranges, std::move(options)));
  co_return Status();
}

}  // namespace

Status check_regular(const node::Inode& file) {
  if (file.type != node::FileType::regular) return Error(Code::not_found, "is not a regular file");
  return node::check_plaintext(file);
}

Answer open(Call& call) {
  const Parameters& given = call.parameters;
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await call.client.files.open(call.path, call.client.timeout));
  CO_RETURN_IF_ERROR(check_regular(file.inode));
  const std::uint64_t offset = given.offset.value_or(0), size = file.inode.size;
  if (offset > size) co_return Error(Code::end_of_stream, "the offset is beyond the end of the file");
  // Hadoop opens a file without a length, and would discard its content.
  if (!given.data && (given.noredirect || !given.length)) co_return call.redirect();
  const DownloadOptions options{.part = ByteRange{offset, std::min(given.length.value_or(size), size - offset)},
                                .part_as_whole = true};
  HttpResponse response;
  response.add("Content-Type", "application/octet-stream");
  Reply reply = co_await send_file(call.http, call.client, call.memory, std::move(file), std::move(response), options);
  if (reply.error) co_return Error(Code::busy, reply.message);
  co_return reply;
}

Answer create(Call& call) {
  const bool overwrite = call.parameters.overwrite || call.parameters.lists("createflag", "overwrite");
  CO_RETURN_IF_ERROR(co_await prepare_creation(call, overwrite));
  if (!call.parameters.data) co_return call.redirect();
  ObjectBody body(call.http);
  ObjectWriter writer(call.client, call.memory, [&body] { return body.labels(); });
  node::StoreOptions options = prepare_stream(call, writer, body);
  options.attributes.mode = call.parameters.permission.value_or(0644);
  options.change.only_if.absent = !overwrite;
  const auto stored = co_await writer.store(call.path, body, std::move(options));
  if (body.refused()) co_return Error(Code::invalid_argument, body.refused()->message);
  if (!stored.ok()) co_return stored.error();
  co_return Reply(201);
}

Answer append(Call& call) {
  CO_RETURN_IF_ERROR(co_await stat_regular(call, call.path));
  if (!call.parameters.data) co_return call.redirect();
  ObjectBody body(call.http);
  ObjectWriter writer(call.client, call.memory, nullptr);
  node::StoreOptions options = prepare_stream(call, writer, body);
  const auto written = co_await writer.write(call.path, node::Storer::kAtEnd, body, std::move(options));
  if (body.refused()) co_return Error(Code::invalid_argument, body.refused()->message);
  if (!written.ok()) co_return written.error();
  co_return Reply();
}

Answer truncate(Call& call) {
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await stat_regular(call, call.path));
  const node::EditRequest request{.size = call.parameters.newlength};
  if (!request.size || *request.size > file.size)
    co_return Error(Code::invalid_argument, "newlength must be from 0 to the size of the file");
  node::Change change = call.client.names.change(call.client.timeout);
  change.only_if.version = file.version;
  CO_RETURN_IF_ERROR(co_await call.tree.edit(call.path, request, change));
  co_return json_reply("boolean", true);
}

Answer concat(Call& call) {
  const std::string sources = call.parameters.text("sources");
  std::vector<std::string_view> paths = split_at(sources, ',');
  paths.insert(paths.begin(), call.path);
  std::vector<node::SourceRange> ranges;
  std::string etag;  // of the target
  for (const std::string_view text : paths) {
    CO_ASSIGN_OR_RETURN(const std::string path, normalized(text));
    if (parent_of(path) != parent_of(call.path) || std::ranges::count(ranges, path, &node::SourceRange::path) > 0)
      co_return Error(Code::invalid_argument, "the sources must be different files in the directory of the target");
    CO_RETURN_IF_ERROR(call.require(node::Permission::write, path));
    CO_ASSIGN_OR_RETURN(const node::Inode file, co_await call.tree.stat(path, false));
    CO_RETURN_IF_ERROR(check_regular(file));
    if (ranges.empty()) etag = etag_of(file);
    ranges.push_back({path, file.version, 0, file.size});
  }
  if (!etag.starts_with(mark_of_join(ranges, ranges.front().length)))
    CO_RETURN_IF_ERROR(co_await join_files(call, ranges));
  node::kill_point(call.client.env, node::kill_points::kGatewayJoined);
  for (std::size_t i = 1; i < ranges.size(); ++i) {
    node::Precondition unchanged;
    unchanged.version = ranges[i].version;
    const Status removed = co_await call.tree.remove(ranges[i].path, unchanged);
    if (!removed.ok())
      co_return Error(Code::failed, "the files were joined, but " + ranges[i].path +
                                        " stays: " + std::string(removed.error().message()));
  }
  co_return Reply();
}

}  // namespace vnetfs::gateway::webhdfs
