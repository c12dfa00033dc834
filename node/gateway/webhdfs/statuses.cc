#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "node/client/remote/remote_quotas.h"
#include "node/client/remote/space_left.h"
#include "node/gateway/webhdfs/operations.h"

namespace vnetfs::gateway::webhdfs {

namespace {

using nlohmann::json;

// The limit for blocks in one response. The last one has the rest of a larger file.
constexpr std::size_t kBlocksMax = 4096;

json file_status(const Call& call, const node::BucketPolicies& users, const std::string& name,
                 const node::Inode& inode) {
  const node::Attributes& attributes = inode.attributes;
  const bool directory = inode.type == node::FileType::directory, link = inode.type == node::FileType::symlink;
  const bool file = !directory && !link;
  const std::string user = users.user_with(attributes.uid, call.rights.tenant());
  auto numbered = [](std::uint32_t id) { return id == 0 ? "root" : std::to_string(id); };
  char mode[4];
  json status = {{"pathSuffix", name},
                 {"type", file   ? "FILE"
                          : link ? "SYMLINK"
                                 : "DIRECTORY"},
                 {"length", file ? inode.size : 0},
                 {"owner", user.empty() ? numbered(attributes.uid) : user},
                 {"group", numbered(attributes.gid)},
                 {"permission", std::string(mode, std::to_chars(mode, std::end(mode), attributes.mode & 01777, 8).ptr)},
                 {"accessTime", Duration(attributes.accessed) / milliseconds(1)},
                 {"modificationTime", Duration(attributes.modified) / milliseconds(1)},
                 {"blockSize", file ? kBlockBytes : 0},
                 {"replication", file ? 1 : 0}};
  if (link) status["symlink"] = inode.target;
  return status;
}

Answer send_status(Call& call, bool follow) {
  CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await call.tree.stat(call.path, follow));
  CO_ASSIGN_OR_RETURN(const auto users, co_await call.buckets.policies());
  co_return json_reply("FileStatus", file_status(call, *users, std::string(), inode));
}

// A batch is one page. A file is listed as itself, without a name.
Answer send_statuses(Call& call, bool batch) {
  CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await call.tree.stat(call.path, true));
  CO_ASSIGN_OR_RETURN(const auto users, co_await call.buckets.policies());
  node::DirectoryCursor cursor(call.client.names, call.path, call.client.timeout, call.parameters.text("startafter"));
  std::string text = batch ? R"({"DirectoryListing":{"partialListing":)" : "";
  text += R"({"FileStatuses":{"FileStatus":[)";
  bool more = inode.type == node::FileType::directory;
  if (!more) text += json_text(file_status(call, *users, std::string(), inode));
  Reply reply;
  reply.head.add("Content-Type", "application/json");
  for (const char* separator = ""; more;) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await call.tree.next_page(cursor, call.path));
    for (const node::ListedInode& entry : page)
      text.append(std::exchange(separator, ",\n"))
          .append(json_text(file_status(call, *users, entry.name, entry.inode)));
    more = cursor.more();
    if (more && batch) {
      // Hadoop fails if it is promised more entries, and gets none.
      CO_ASSIGN_OR_RETURN(const auto next, co_await call.tree.next_page(cursor, call.path));
      more = !next.empty();
    }
    if (batch || !more) break;
    if (!std::exchange(reply.sent, true))
      CO_RETURN_IF_ERROR(co_await call.http.begin_response(reply.head, std::nullopt));
    CO_RETURN_IF_ERROR(co_await call.http.write(as_bytes(text)));
    text.clear();
  }
  reply.body = text + "]}}" + (batch ? R"(,"remainingEntries":)" + std::to_string(more ? 1 : 0) + "}}\n" : "\n");
  if (!reply.sent) co_return reply;
  CO_RETURN_IF_ERROR(co_await call.http.write(as_bytes(reply.body)));
  CO_RETURN_IF_ERROR(co_await call.http.end_body());
  co_return reply;
}

// Every node serves every block. For Hadoop, "localhost" means that no machine is to be preferred.
json block_location(std::uint64_t offset, std::uint64_t length) {
  return {{"offset", offset},
          {"length", length},
          {"corrupt", false},
          {"hosts", {"localhost"}},
          {"names", {"localhost:9866"}},
          {"topologyPaths", {"/default/localhost"}},
          {"cachedHosts", json::array()},
          {"storageTypes", {"DISK"}}};
}

// Describes a block in the form that clients before Hadoop 3.4 expect.
json located_block(std::uint64_t offset, std::uint64_t length) {
  const json host = {
      {"ipAddr", "127.0.0.1"}, {"hostName", "localhost"},      {"storageID", ""}, {"xferPort", 9866}, {"infoPort", 0},
      {"ipcPort", 0},          {"networkLocation", "/default"}};
  return {{"startOffset", offset},
          {"isCorrupt", false},
          {"locations", json::array({host})},
          {"cachedLocations", json::array()},
          {"block",
           {{"blockPoolId", ""}, {"blockId", offset / kBlockBytes}, {"numBytes", length}, {"generationStamp", 0}}}};
}

json blocks_of(const node::Inode& file, const Parameters& given, json (*describe_block)(std::uint64_t, std::uint64_t)) {
  const std::uint64_t size = file.type == node::FileType::regular ? file.size : 0, first = given.offset.value_or(0);
  json blocks = json::array();
  if (first >= size) return blocks;
  const std::uint64_t end = first + std::clamp<std::uint64_t>(given.length.value_or(size), 1, size - first);
  for (std::uint64_t at = first - first % kBlockBytes; at < end && blocks.size() < kBlocksMax; at += kBlockBytes)
    blocks.push_back(describe_block(at, blocks.size() + 1 < kBlocksMax ? std::min(kBlockBytes, size - at) : size - at));
  return blocks;
}

// Hadoop counts the directory itself, too.
Answer send_usage(Call& call, const char* name) {
  node::ClientParts& client = call.client;
  CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await call.tree.stat(call.path, true));
  net::MeasureTreeResponse size{inode.size, 1, 0};
  net::QuotaReport quota{.bytes_max = node::kUnlimited, .files_max = node::kUnlimited};
  if (inode.type == node::FileType::directory) {
    const net::MeasureTreeRequest request{call.path};
    CO_ASSIGN_OR_RETURN(size, co_await client.files.call<net::MeasureTree>(request, true, client.timeout));
    ++size.directories;
    CO_ASSIGN_OR_RETURN(const auto quotas, co_await node::get_quotas(client.files, call.path, true, client.timeout));
    if (!quotas.empty() && quotas.front().path == call.path) quota = quotas.front();
  }
  const json usage = {
      {"length", size.bytes},
      {"spaceConsumed", size.bytes},
      {"fileCount", size.files},
      {"directoryCount", size.directories},
      {"fileAndDirectoryCount", size.files + size.directories},
      {"quota", quota.files_max == node::kUnlimited ? -1 : static_cast<std::int64_t>(quota.files_max + 1)},
      {"spaceQuota", static_cast<std::int64_t>(quota.bytes_max)}};
  co_return json_reply(name, usage);
}

// That of the user, or else the first directory that the key may write to.
std::string home_of(const node::Rights& rights) {
  if (!rights.identity().home.empty()) return rights.identity().home;
  for (const node::AccessRule& rule : rights.rules())
    if (rule.grants(node::Permission::write)) return rule.prefix;
  return "/";
}

}  // namespace

Answer get_file_status(Call& call) { return send_status(call, true); }
Answer get_link_status(Call& call) { return send_status(call, false); }
Answer list_status(Call& call) { return send_statuses(call, false); }
Answer list_status_batch(Call& call) { return send_statuses(call, true); }
Answer get_content_summary(Call& call) { return send_usage(call, "ContentSummary"); }
Answer get_quota_usage(Call& call) { return send_usage(call, "QuotaUsage"); }
Answer get_home_directory(Call& call) { co_return json_reply("Path", home_of(call.rights)); }

Answer get_trash_root(Call& call) {
  const std::string home = home_of(call.rights);
  co_return json_reply("Path", home + (home.ends_with('/') ? ".Trash" : "/.Trash"));
}

Answer get_block_locations(Call& call) {
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await call.tree.stat(call.path, true));
  const json blocks = {{"BlockLocation", blocks_of(file, call.parameters, block_location)}};
  co_return json_reply("BlockLocations", blocks);
}

Answer get_located_blocks(Call& call) {
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await call.tree.stat(call.path, true));
  const json blocks = {{"fileLength", file.size},
                       {"isUnderConstruction", false},
                       {"isLastBlockComplete", true},
                       {"locatedBlocks", blocks_of(file, call.parameters, located_block)}};
  co_return json_reply("LocatedBlocks", blocks);
}

Answer get_space(Call& call) {
  node::ClientParts& client = call.client;
  CO_ASSIGN_OR_RETURN(const auto quotas, co_await node::get_quotas(client.files, call.path, true, client.timeout));
  const node::QuotaHeadroom headroom = node::headroom_under(quotas);
  std::uint64_t capacity = headroom.limit.bytes, left = headroom.left.bytes;
  if (capacity == node::kUnlimited) {
    CO_ASSIGN_OR_RETURN(const node::Inode inode, co_await call.tree.stat(call.path, true));
    CO_ASSIGN_OR_RETURN(const auto report, co_await client.session.report(net::status::kNodes, client.timeout));
    const node::ClusterSpace space(node::ring_of(client.session.members()), report.nodes);
    const node::FilePolicy policy = inode.policy.value_or(node::FilePolicy());
    capacity = space.capacity(policy).for_files;
    left = std::min(capacity, space.left(policy).for_files);
  }
  const json status = {{"capacity", capacity}, {"used", capacity - left}, {"remaining", left}};
  co_return json_reply("FsStatus", status);
}

Answer get_server_defaults(Call&) {
  constexpr int kCrc32cType = 2;
  const json defaults = {{"blockSize", kBlockBytes},    {"bytesPerChecksum", kBytesPerCrc},
                         {"checksumType", kCrc32cType}, {"writePacketSize", 64 * kKiB},
                         {"fileBufferSize", 64 * kKiB}, {"replication", 1},
                         {"trashInterval", 0},          {"keyProviderUri", ""}};
  co_return json_reply("FsServerDefaults", defaults);
}

}  // namespace vnetfs::gateway::webhdfs
