// `vortex where`: the partition of a file's directory entry, and the holders and owners of its chunks.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "chunker/manifest_reader.h"
#include "chunker/salt.h"
#include "dht/partition/key_space.h"
#include "node/client/health/node_names.h"
#include "node/client/transfer/chunk_reader.h"
#include "node/model/schema/patches.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/json_list.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using nlohmann::json;
using remote::Remote;

// Chunks with the same content differ only in their salts, so that part of the id is shown too.
std::string abbreviated(const ChunkId& chunk) {
  return chunk.short_hex() + "-" + to_hex(ByteView(chunk.bytes).subspan(chunker::kSaltOffset, 2));
}

// Chunks per request.
constexpr std::size_t kExtentsAtOnce = 128;

Task<Status> show_partition(Remote& from, Id partition_key, cli::Output& out) {
  const std::uint32_t partitions = from.session.members().settings.partitions;
  if (!dht::valid_partition_count(partitions))
    co_return Error(Code::bad_message, "the cluster reports an invalid number of partitions");
  const std::uint32_t partition = dht::partition_of(partition_key, partitions);
  CO_ASSIGN_OR_RETURN(net::StatusReport all, co_await from.session.report(net::status::kPartitions, from.timeout));
  const auto report = std::ranges::find(all.partitions, partition, &net::PartitionReport::id);
  const node::NodeNames names(from.session.members().members);
  json leader, members = json::array();
  std::string text = "partition  " + std::to_string(partition);
  if (report != all.partitions.end()) {
    leader = report->leader.hex();
    text += "  leader " + names(report->leader) + "  replicas";
    for (const net::PartitionReplica& replica : report->members) {
      members.push_back(replica.node.hex());
      text += " " + names(replica.node);
    }
  } else {
    text += "  (no leader responds)";
  }
  out.put("partition", {{"id", partition}, {"leader", leader}, {"members", members}});
  out.text(text + "\n");
  co_return Status();
}

std::string name_list(const std::vector<NodeId>& nodes, const node::NodeNames& names) {
  return nodes.empty() ? "-" : cli::joined(nodes, " ", std::cref(names));
}

// Adds the holders to `entry`, first those of copies and then those of shards by index, and returns them as text.
std::string describe_holders(node::ChunkRecord record, const std::vector<net::Member>& members,
                             const node::NodeNames& names, json& entry) {
  if (record.stripe) std::ranges::stable_sort(record.stripe->shards, {}, &node::Holder::shard);
  std::vector<NodeId> holders, dead;
  json shards = json::array();
  std::string text;
  for (const node::Holder& holder : record.all_holders()) {
    holders.push_back(holder.node);
    text += " " + names(holder.node);
    if (node::is_shard(holder.shard)) {
      const int index = node::shard_index(holder.shard);
      shards.push_back({{"index", index}, {"node", holder.node.hex()}, {"name", names(holder.node)}});
      text += "#" + std::to_string(index);
    }
    const auto member = std::ranges::find(members, holder.node, &net::Member::id);
    if (member == members.end() || member->health == net::Health::dead) {
      dead.push_back(holder.node);
      text += "(dead)";
    }
  }
  const std::string code = chunker::to_string(record.stripe ? record.stripe->layout.code : chunker::CodePolicy());
  entry["holders"] = json_list(holders, &NodeId::hex);
  entry["holder_names"] = json_list(holders, std::cref(names));
  entry["dead_holders"] = json_list(dead, &NodeId::hex);
  entry["copies"] = record.holders.size();
  entry["shards"] = shards;
  entry["code"] = code;
  entry["class"] = record.storage_class;
  entry["tier"] = record.object_is(node::ObjectState::verified) ? json(record.object->tier) : json();
  if (record.has_object()) text += " tier:" + record.object->tier + (entry["tier"].is_null() ? "(unverified)" : "");
  if (record.stripe) return code + ":" + text;
  return text.empty() ? "-" : text.substr(1);
}

// Nodes give a limited key only what it needs for reading. Even that depends on other files with the same content.
bool is_only_for_reading(const node::ChunkRecord& record) { return record.held() && record.stored_size == 0; }

std::size_t owners_wanted(const node::ChunkRecord& record) {
  if (record.has_object() && record.object->tier == record.storage_class) return 0;
  return record.stripe ? static_cast<std::size_t>(record.stripe->layout.code.shards()) : record.replicas;
}

Task<Status> show_extents(Remote& from, chunker::Manifest manifest, std::uint64_t count, cli::Output& out) {
  const std::uint64_t size = manifest.size;
  node::ChunkReader reader(from.env, from.files, from.holders);
  chunker::ManifestReader finder(reader, std::move(manifest));
  const node::NodeNames names(from.session.members().members);
  json list = json::array();
  TextTable table{">OFFSET", ">LENGTH", "CHUNK", "HOLDERS", "OWNERS"};
  for (std::uint64_t at = 0; at < size && list.size() < count;) {
    const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(kExtentsAtOnce, count - list.size()));
    CO_ASSIGN_OR_RETURN(chunker::ExtentLookup found, co_await finder.find(at, size - at, wanted));
    if (found.covered_to <= at) co_return Error(Code::damaged, "the chunk list of the file is incomplete");
    at = found.covered_to;
    std::vector<ChunkId> chunks;
    for (const chunker::FileExtent& placed : found.extents)
      if (!placed.extent.is_hole()) chunks.push_back(placed.extent.chunk);
    CO_ASSIGN_OR_RETURN(auto records, co_await from.files.find_chunks(chunks, from.timeout));
    std::size_t next = 0;
    for (const chunker::FileExtent& placed : found.extents) {
      json entry = {{"offset", placed.offset}, {"length", placed.extent.length}};
      std::vector<std::string> cells = {std::to_string(placed.offset), std::to_string(placed.extent.length)};
      if (placed.extent.is_hole()) {
        entry["hole"] = true;
        cells.insert(cells.end(), {"hole", "-", "-"});
        table.row(std::move(cells));
        list.push_back(entry);
        continue;
      }
      const node::ChunkRecord record = records[next++].value_or(node::ChunkRecord());
      entry["chunk"] = placed.extent.chunk.hex();
      if (is_only_for_reading(record)) {
        cells.insert(cells.end(), {abbreviated(placed.extent.chunk), "(hidden)", "(hidden)"});
        table.row(std::move(cells));
        list.push_back(entry);
        continue;
      }
      const std::string holders = describe_holders(record, from.session.members().members, names, entry);
      std::vector<NodeId> owners =
          from.session.ring().owners_in(record.storage_class, placed.extent.chunk, owners_wanted(record));
      owners.resize(std::min(owners.size(), owners_wanted(record)));
      entry["owner_names"] = json_list(owners, std::cref(names));
      entry["owners"] = json_list(owners, &NodeId::hex);
      list.push_back(entry);
      cells.insert(cells.end(), {abbreviated(placed.extent.chunk), holders, name_list(owners, names)});
      table.row(std::move(cells));
    }
  }
  out.text(table.to_text());
  out.put("extents", list);
  co_return Status();
}

Task<Status> where(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(const auto count, invocation.whole_number("--count"));
  auto located = co_await from.files.locate(path, from.timeout);
  if (!located.ok()) co_return from.failed(remote::Attempt::read, path, located.error());
  node::Inode inode = located->inode;
  CO_RETURN_IF_ERROR(co_await show_partition(from, located->partition_key, out));
  out.put("path", path);
  if (inode.manifest) {
    // Opening the file gives the permission to read its chunks.
    auto opened = co_await from.files.open(path, from.timeout);
    if (!opened.ok()) co_return from.failed(remote::Attempt::read, path, opened.error());
    if (!opened->inode.manifest) co_return Error(Code::busy, path + " is being changed; try again");
    node::Patches patches;
    if (opened->inode.patched && opened->content) {
      CO_ASSIGN_OR_RETURN(patches, node::Patches::decode(*opened->content));
    }
    out.put("small_changes", !patches.empty());
    out.put("write_log_from", patches.has_logged() ? json(patches.log->base) : json());
    CO_RETURN_IF_ERROR(
        co_await show_extents(from, std::move(*opened->inode.manifest), count.value_or(UINT64_MAX), out));
    if (patches.has_logged())
      out.text("the extents from offset " + std::to_string(patches.log->base) +
               " on are the write log: changes that are not in their places yet\n");
    if (!patches.empty()) out.text("small changes that are not in chunks yet are stored with the metadata\n");
    co_return Status();
  }
  out.put("inline", true);
  if (inode.type == node::FileType::directory) {
    out.text("directory: its entries are stored in this partition\n");
  } else {
    out.text("inline: " + std::to_string(inode.size) + " bytes are stored in the directory entry\n");
  }
  co_return Status();
}

}  // namespace

cli::Command where_command() {
  return cli::declare(
      "Monitoring", "where", "PATH", "show where a file is stored", remote::with_cluster(where),
      {{"--count", "N", "show only the first N chunks"}},
      "Shows the metadata partition of the directory entry and, for each chunk, the nodes that have a copy (holders)\n"
      "and those that should have one (owners). NODE#2 holds shard 2 of an erasure-coded chunk. A holder that is down\n"
      "is marked with (dead). Only keys that may read everything see holders and owners.");
}

}  // namespace vnetfs
