#include "node/managers/maintenance/tree_uploads.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "base/decrease.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kTreeReadsAtOnce = 16;
constexpr Duration kTreeReadTimeout = seconds(60);
// After each round of reads, the walk pauses for as long as that took, within these limits.
constexpr Duration kTreePauseMin = milliseconds(1), kTreePauseMax = milliseconds(200);

class UploadFinder {
 public:
  UploadFinder(Env& env, dht::Records& records, std::size_t first_shard, std::size_t uploads_max)
      : env_(env),
        records_(records),
        first_shard_(first_shard),
        uploads_max_(uploads_max),
        shards_(kIndexShards - first_shard) {}

  Task<Result<std::vector<std::vector<UploadPrefix>>>> run(Id directory) {
    unread_.push_back({.id = directory});
    while (!unread_.empty()) {
      const Instant begun = env_.now();
      BoundedTasks tasks(env_.loop(), kTreeReadsAtOnce);
      for (std::size_t i = 0; i < kTreeReadsAtOnce && !unread_.empty(); ++i) {
        Task<Status> read = unread_.back().is_file ? read_file(unread_.back().id) : read_page(unread_.back());
        unread_.pop_back();
        co_await tasks.start(std::move(read));
      }
      CO_RETURN_IF_ERROR(co_await tasks.join());
      const Duration pause = std::clamp<Duration>(env_.now() - begun, kTreePauseMin, kTreePauseMax);
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
    }
    auto sort = [this] {
      for (std::vector<UploadPrefix>& uploads : shards_) {
        std::ranges::sort(uploads);
        uploads.erase(std::unique(uploads.begin(), uploads.end()), uploads.end());
      }
      return std::move(shards_);
    };
    co_return co_await env_.pool().run(sort);
  }

 private:
  // A file with an inode record of its own, or the rest of a directory part.
  struct Unread {
    Id id;
    bool is_file = false;
    Part part;
    ByteVector from = begin_of(RecordKind::part);
  };

  Task<Status> read_file(Id file) {
    CO_ASSIGN_OR_RETURN(const auto inode,
                        co_await read_stored<Inode>(records_, key_of(file, RecordKind::header), kTreeReadTimeout));
    if (!inode.exists()) co_return Code::not_found;
    add(inode.value, file);
    co_return Status();
  }

  Task<Status> read_page(Unread at) {
    const dht::ScanLimits limits;
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(partition_key_of(at.id, at.part), at.from,
                                                               end_of(RecordKind::entry), limits, kTreeReadTimeout));
    // A part has a header or a fork. Without them, it is unknown whether it was split.
    const bool has_marker = !page.records.empty() && page.records.front().key.name < end_of(RecordKind::fork);
    if (at.from == begin_of(RecordKind::part) && !has_marker) co_return Code::not_found;
    if (!page.next.empty()) unread_.push_back({.id = at.id, .part = at.part, .from = std::move(page.next)});
    for (const dht::Record& record : page.records) {
      if (name_in(record.key, RecordKind::fork))
        for (int side = 0; side < 2; ++side) unread_.push_back({.id = at.id, .part = at.part.child_of(side)});
      if (!name_in(record.key, RecordKind::entry)) continue;
      CO_ASSIGN_OR_RETURN(const Entry entry, decode_entry(record.value));
      if (entry.inode) {
        add(*entry.inode, record.key.partition_key);
      } else {
        unread_.push_back({.id = entry.id, .is_file = entry.kind == EntryKind::linked});
      }
    }
    co_return Status();
  }

  // `place`: the partition key of its record, and so of its content record.
  void add(const Inode& file, const Id& place) {
    for (const Id& upload : file.uploads) add(upload.prefix());
    if (file.has_content_record()) add(place.prefix());
  }

  void add(UploadPrefix upload) {
    const std::size_t shard = index_shard_of(upload);
    if (shard < first_shard_ || shard >= first_shard_ + shards_.size()) return;
    std::vector<UploadPrefix>& uploads = shards_[shard - first_shard_];
    if (!uploads.empty() && uploads.back() == upload) return;
    uploads.push_back(upload);
    ++uploads_;
    for (; uploads_ > uploads_max_ && shards_.size() > 1; shards_.pop_back()) decrease(uploads_, shards_.back().size());
  }

  Env& env_;
  dht::Records& records_;
  const std::size_t first_shard_, uploads_max_;
  std::vector<std::vector<UploadPrefix>> shards_;
  std::size_t uploads_ = 0;     // in all shards
  std::vector<Unread> unread_;  // a stack, which grows with the depth of the tree and not with its size
};

}  // namespace

Task<Result<std::vector<std::vector<UploadPrefix>>>> find_tree_uploads(Env& env, dht::Records& records, Id directory,
                                                                       std::size_t first_shard,
                                                                       std::size_t uploads_max) {
  UploadFinder finder(env, records, first_shard, uploads_max);
  co_return co_await finder.run(directory);
}

}  // namespace vnetfs::node
