// `vortex chunk FILE`: how a file would be stored.
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <string>
#include <unordered_set>
#include <vector>

#include "base/env.h"
#include "base/task_group.h"
#include "chunker/manifest.h"
#include "chunker/manifest_builder.h"
#include "chunker/pipeline.h"
#include "chunker/policy.h"
#include "chunker/shard.h"
#include "node/model/schema/policy.h"
#include "tools/cli/event_loop.h"
#include "tools/cli/output.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

using namespace chunker;

namespace {

struct ChunkReport {
  struct Line {
    std::uint64_t offset = 0;
    chunker::Extent extent;
    bool duplicate = false;  // of an earlier chunk of the same file
  };
  std::uint64_t size = 0;  // of the file
  std::uint64_t chunks = 0, compressed = 0;
  std::uint64_t smallest = 0, largest = 0;  // chunks, plain
  std::uint64_t stored = 0;                 // bytes of one copy of each distinct chunk, or of its shards
  std::uint64_t duplicates = 0, duplicate_bytes = 0;
  std::uint64_t manifest_nodes = 0, manifest_bytes = 0;
  std::string etag;
  std::vector<Line> lines;  // only with --list

  double mean() const { return chunks == 0 ? 0 : static_cast<double>(size) / static_cast<double>(chunks); }
  // File bytes per stored byte.
  double ratio() const { return stored == 0 ? 1 : static_cast<double>(size) / static_cast<double>(stored); }
};

Task<Status> read_into(File& file, Pipeline& pipeline) {
  std::uint64_t offset = 0;
  while (true) {
    MutableBytes space = pipeline.space().writable();
    CO_ASSIGN_OR_RETURN(std::size_t count, co_await file.read_at(offset, space));
    if (count == 0) break;
    offset += count;
    CO_RETURN_IF_ERROR(co_await pipeline.commit(count));
  }
  co_return co_await pipeline.finish();
}

class ChunkAnalysis {
 public:
  explicit ChunkAnalysis(bool lines) : with_lines_(lines) {}

  void add(const ReadyChunk& ready, CodePolicy code) {
    const StoredChunk& chunk = ready.chunk;
    Extent extent = Extent::of(chunk);
    builder_.add(extent);
    count_nodes();
    report_.smallest = report_.chunks == 0 ? extent.length : std::min(report_.smallest, extent.length);
    report_.largest = std::max(report_.largest, extent.length);
    report_.size += extent.length;
    ++report_.chunks;
    report_.compressed += extent.compressed ? 1 : 0;
    bool fresh = seen_.insert(chunk.id).second;
    const bool coded = code.coded() && chunk.stored.size() >= node::kCodedBytesMin;
    if (fresh && !coded) report_.stored += chunk.stored.size();
    for (int i = 0; fresh && coded && i < code.shards(); ++i)
      report_.stored += layout_of(code, chunk.stored).shard_size(i);
    if (!fresh) {
      ++report_.duplicates;
      report_.duplicate_bytes += extent.length;
    }
    if (with_lines_) report_.lines.push_back(ChunkReport::Line{chunk.file_offset, extent, !fresh});
  }

  ChunkReport finish() {
    Manifest manifest = builder_.finish();
    count_nodes();
    report_.manifest_bytes += encode(manifest).size();
    report_.etag = to_hex(manifest.file_etag());
    return std::move(report_);
  }

 private:
  void count_nodes() {
    for (const ManifestNode& node : builder_.take_nodes()) {
      ++report_.manifest_nodes;
      report_.manifest_bytes += node.bytes.size();
    }
  }

  bool with_lines_;
  ManifestBuilder builder_;
  std::unordered_set<ChunkId> seen_;
  ChunkReport report_;
};

Task<Status> take_all(Pipeline& pipeline, CodePolicy code, ChunkAnalysis& analysis) {
  while (true) {
    CO_ASSIGN_OR_RETURN(std::optional<ReadyChunk> next, co_await pipeline.next());
    if (!next) co_return Status();
    analysis.add(*next, code);
  }
}

// A failure of one side cancels the other.
Task<void> side(Task<Status> work, Status& first_failure, TaskGroup& group) {
  Status status = co_await std::move(work);
  if (!status.ok() && first_failure.ok()) {
    first_failure = std::move(status);
    group.cancel();
  }
}

// Reads the file once and runs it through the pipeline without storing it.
Task<Result<ChunkReport>> analyze_file(Env& env, std::string path, Policy policy, bool lines) {
  CO_RETURN_IF_ERROR(validate(policy));
  OpenOptions how;
  how.read_only = true;
  CO_ASSIGN_OR_RETURN(std::unique_ptr<File> file, co_await env.disk().open(path, how));
  Pipeline::Options options;
  Pipeline pipeline(env.loop(), env.pool(), policy, options);
  ChunkAnalysis analysis(lines);
  Status failure;
  TaskGroup group(env.loop());
  group.spawn(side(read_into(*file, pipeline), failure, group));
  group.spawn(side(take_all(pipeline, policy.code, analysis), failure, group));
  co_await group.join();
  co_await pipeline.stop();
  if (!failure.ok()) co_return std::move(failure).error();
  co_return analysis.finish();
}

constexpr const char* kSettings[] = {"cut", "chunk", "chunk-min", "chunk-max", "compression", "code"};

Result<Policy> policy_of(const cli::Invocation& invocation) {
  Policy policy;
  for (const char* name : kSettings) {
    auto value = invocation.text(std::string("--") + name);
    if (!value) continue;
    ASSIGN_OR_RETURN(policy, with_setting(policy, name, *value));
  }
  return policy;
}

template <class... Values>
std::string format(const char* pattern, Values... values) {
  char line[256];
  std::snprintf(line, sizeof line, pattern, values...);
  return line;
}

using Number = unsigned long long;

std::string form_of(const Extent& extent) { return extent.compressed ? "lz4" : "raw"; }

void print_text(const ChunkReport& report, const Policy& policy, cli::Output& out) {
  for (const ChunkReport::Line& line : report.lines)
    out.text(format("%14llu %9llu %9llu  %-10s %s%s\n", Number(line.offset), Number(line.extent.length),
                    Number(line.extent.stored_size), form_of(line.extent).c_str(), line.extent.chunk.hex().c_str(),
                    line.duplicate ? " duplicate" : ""));
  out.text("policy      " + to_string(policy) + "\n");
  out.text(format("size        %llu bytes\n", Number(report.size)));
  out.text(format("chunks      %llu (%llu compressed), %llu to %llu bytes, mean %.0f\n", Number(report.chunks),
                  Number(report.compressed), Number(report.smallest), Number(report.largest), report.mean()));
  out.text(format("duplicates  %llu chunks, %llu bytes\n", Number(report.duplicates), Number(report.duplicate_bytes)));
  out.text(format("stored      %llu bytes per copy, ratio %.3f\n", Number(report.stored), report.ratio()));
  out.text(format("manifest    %llu bytes in the inode and %llu manifest chunks\n", Number(report.manifest_bytes),
                  Number(report.manifest_nodes)));
  out.text("etag        " + report.etag + "\n");
}

void put_json(const ChunkReport& report, const Policy& policy, cli::Output& out) {
  out.put("policy", to_string(policy));
  out.put("size", report.size);
  out.put("chunks", report.chunks);
  out.put("chunks_compressed", report.compressed);
  out.put("chunk_size", {{"smallest", report.smallest}, {"mean", report.mean()}, {"largest", report.largest}});
  out.put("stored", report.stored);
  out.put("ratio", report.ratio());
  out.put("duplicates", {{"chunks", report.duplicates}, {"bytes", report.duplicate_bytes}});
  out.put("manifest", {{"bytes", report.manifest_bytes}, {"nodes", report.manifest_nodes}});
  out.put("etag", report.etag);
  if (report.lines.empty()) return;
  nlohmann::json extents = nlohmann::json::array();
  for (const ChunkReport::Line& line : report.lines)
    extents.push_back({{"offset", line.offset},
                       {"length", line.extent.length},
                       {"stored", line.extent.stored_size},
                       {"compressed", line.extent.compressed},
                       {"chunk", line.extent.chunk.hex()},
                       {"duplicate", line.duplicate}});
  out.put("extents", std::move(extents));
}

Task<Status> run_chunk(Env& env, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const Policy policy, policy_of(invocation));
  const bool lines = invocation.has("--list");
  CO_ASSIGN_OR_RETURN(const ChunkReport report, co_await analyze_file(env, invocation.arguments[0], policy, lines));
  print_text(report, policy, out);
  put_json(report, policy, out);
  co_return Status();
}

}  // namespace

cli::Command chunk_command() {
  return cli::declare("Diagnostics", "chunk", "FILE", "show how a file would be split into chunks",
                      cli::with_event_loop(run_chunk),
                      {{"--cut", "fixed|content", "split at fixed offsets or by content (default: fixed)"},
                       {"--chunk", "SIZE", "chunk size; the average with --cut content (default: 4MiB)"},
                       {"--chunk-min", "SIZE", "smallest chunk with --cut content"},
                       {"--chunk-max", "SIZE", "largest chunk with --cut content"},
                       {"--compression", "none|lz4|lz4-high", "compression of chunks (default: lz4)"},
                       {"--code", "K+M", "erasure code with K data and M parity shards, such as 4+2 (default: none)"},
                       {"--list", "", "list all chunks"}},
                      "Shows the number and sizes of chunks, the compression ratio and duplicates. Nothing is stored.");
}

}  // namespace vnetfs
