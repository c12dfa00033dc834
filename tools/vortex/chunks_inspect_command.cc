#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>

#include "base/real/key_sources.h"
#include "node/model/schema/value_form.h"
#include "tools/cli/event_loop.h"
#include "tools/cli/output.h"
#include "tools/commands/json_list.h"
#include "tools/vortex/commands.h"
#include "wal/device/binding.h"
#include "wal/value_store/inspect.h"

namespace vnetfs {

namespace {

nlohmann::json segment_json(const wal::values::SegmentInspection& segment) {
  return {{"segment", segment.number},
          {"epoch", segment.epoch},
          {"bytes", segment.bytes},
          {"values", segment.values},
          {"touches", segment.touches},
          {"tombstones", segment.tombstones},
          {"quarantines", segment.quarantines},
          {"value_bytes", segment.value_bytes},
          {"live_chunks", segment.live_values},
          {"live_bytes", segment.live_bytes}};
}

nlohmann::json chunk_json(const wal::values::ValueInspection& chunk) {
  nlohmann::json out = {{"chunk", node::chunk_of(chunk.id, chunk.form).hex()},
                        {"number", chunk.number},
                        {"length", chunk.length},
                        {"form", chunk.form},
                        {"segment", chunk.segment},
                        {"offset", chunk.offset}};
  if (node::is_shard(chunk.form)) out["shard"] = node::shard_index(chunk.form);
  return out;
}

nlohmann::json damage_json(const wal::values::Damage& damage) {
  nlohmann::json out = {
      {"segment", damage.segment}, {"offset", damage.offset}, {"length", damage.length}, {"what", damage.what}};
  if (damage.id) out["chunk"] = damage.id->hex();
  return out;
}

void put(const wal::values::StoreInspection& store, bool chunks, cli::Output& out) {
  out.put("store", store.store);
  out.put("epoch", store.epoch);
  out.put("version", store.version);
  out.put("segments", json_list(store.segments, segment_json));
  out.put("chunks_total", store.values.size());
  out.put("shards_total", std::ranges::count_if(store.values, node::is_shard, &wal::values::ValueInspection::form));
  if (chunks) out.put("chunks", json_list(store.values, chunk_json));
  out.put("index", {{"number", store.index_number}, {"entries", store.index_entries}});
  out.put("quarantined_files", store.quarantined_files);
  out.put("damages", json_list(store.findings, damage_json));
}

Task<Status> inspect_chunks(Env& env, const cli::Invocation& invocation, cli::Output& out) {
  const bool chunks = invocation.has("--chunks");
  const std::string& directory = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(const UserKeys keys, read_key_files(invocation.texts("--encryption-key")));
  CO_ASSIGN_OR_RETURN(const auto cipher, cipher_of_directory(directory + "/..", keys));
  const std::string path = invocation.arguments.size() > 1 ? invocation.arguments[1] : std::string();
  const auto access = wal::device::DeviceDisk::Access::read_only;
  CO_ASSIGN_OR_RETURN(auto device, co_await wal::device::attach_to_store(env, path, directory, access));
  Env& store_env = device ? device->env() : env;
  CO_ASSIGN_OR_RETURN(wal::values::StoreInspection store,
                      co_await wal::values::inspect(store_env, directory, cipher.get()));
  if (device && device->table().lost_pages() > 0) store.findings.push_back({.what = "the slot table is damaged"});
  if (chunks) {
    for (const wal::values::ValueInspection& chunk : store.values) {
      std::string line = node::chunk_of(chunk.id, chunk.form).hex();
      if (node::is_shard(chunk.form)) line += "#" + std::to_string(node::shard_index(chunk.form));
      line += " " + std::to_string(chunk.length) + " bytes in segment ";
      out.text(line + std::to_string(chunk.segment) + " at " + std::to_string(chunk.offset) + "\n");
    }
  }
  out.text(wal::values::to_text(store));
  put(store, chunks, out);
  if (store.findings.empty()) co_return Status();
  out.hint("a node that uses this store replaces damaged chunks with copies from other nodes");
  co_return Error(Code::damaged, "the chunk store is damaged");
}

}  // namespace

cli::Command chunks_inspect_command() {
  return cli::declare("Diagnostics", "chunks inspect", "DIR [DEVICE]", "verify a chunk store",
                      cli::with_event_loop(inspect_chunks),
                      {{"--chunks", "", "list all chunks; ID#2 is shard 2 of a chunk"},
                       {"--encryption-key", "FILE", "decrypt with this key; can be repeated"}},
                      "DIR is the directory of the store. Stop the node that uses it first. Nothing is modified.\n"
                      "DEVICE is its raw device, if it has one. The exit status is 7 if the store is damaged.");
}

}  // namespace vnetfs
