#include "tools/salvage/backup_output.h"

#include <algorithm>

#include "base/hash.h"
#include "chunker/salt.h"
#include "node/model/access/saved_access.h"
#include "tools/remote/file_text.h"

namespace vnetfs::salvage {

Task<Status> BackupSlot::write_small(ByteView bytes) {
  if (bytes.size() != entry_.inode.size) co_return Error(Code::damaged, "its content does not match its recorded size");
  if (bytes.empty()) co_return Status();
  entry_.inode.etag = chunker::etag_of_inline(bytes);
  co_return co_await objects_.add(backup::key_of_small_file(entry_.inode.etag), bytes);
}

Task<Status> BackupSlot::add_hole_to(std::uint64_t offset) {
  if (offset <= end_) co_return Status();
  const backup::Extent hole{.length = offset - std::exchange(end_, offset)};
  co_return co_await objects_.add_extent(hole, entry_);
}

Task<Status> BackupSlot::add_extents(const Extents& extents) {
  for (const chunker::FileExtent& placed : extents) {
    if (placed.extent.is_hole()) continue;
    CO_RETURN_IF_ERROR(co_await add_hole_to(placed.offset));
    backup::Extent extent{placed.extent.chunk, placed.extent.chunk_offset, placed.extent.length};
    if (const auto remains = remains_.find(extent.chunk); remains != remains_.end()) extent.chunk = remains->second;
    CO_RETURN_IF_ERROR(co_await objects_.add_extent(extent, entry_));
    end_ += extent.length;
  }
  co_return Status();
}

Task<bool> BackupSlot::has(ChunkId chunk) { return objects_.has({backup::ObjectKind::chunk, chunk}); }

Task<Status> BackupSlot::write_chunk(const Extents& extents, const ChunkContent& content) {
  auto hash = [&content] { return content_hash(content.bytes); };
  const Id found = co_await env_.pool().run(hash);
  const ChunkId& chunk = extents.front().extent.chunk;
  const backup::ObjectKey key{backup::ObjectKind::chunk, content.missing.empty() ? chunk : found};
  if (key.hash != chunk && remains_.emplace(chunk, found).first->second != found)
    co_return Error(Code::damaged, "a damaged chunk reads differently each time");
  co_return co_await objects_.add(key, content.bytes, chunker::salt_of(key.hash, found));
}

// A backup has no write log: its extents are in their places.
Status BackupSlot::write_patches(const node::Patches& patches) {
  node::Patches without_log = patches;
  without_log.log.reset();
  if (!patches.empty()) entry_.patches = without_log.encode();
  return Status();
}

BackupOutput::BackupOutput(Env& env, const backup::Repository& repository, const ClusterId& cluster)
    : env_(env),
      summary_{.number = 1, .time = env.clock().wall_now().time_since_epoch().count(), .cluster = cluster, .path = "/"},
      objects_(env, repository) {}

std::vector<Error> BackupOutput::read_settings(Metadata& metadata) {
  std::vector<Error> lost;
  node::AccessRecords access;
  metadata.records().visit(dht::Key(), [&](const dht::PackedRecord& record) {
    if (!is_setting(record.key())) return true;
    const Status taken = take_setting(metadata, record.key().copy(), access);
    if (!taken.ok()) lost.push_back(taken.error());
    return true;
  });
  const dht::PartitionNumber home = dht::partition_of(access.key_of_counter().partition_key, metadata.partitions());
  summary_.administration.access_unknown = std::ranges::binary_search(metadata.missing(), home);
  summary_.administration.access = node::encode_saved_access(node::portable_access(std::move(access), "/"));
  return lost;
}

Status BackupOutput::take_setting(Metadata& metadata, const dht::Key& key, node::AccessRecords& access) {
  const Result<ByteVector> value = metadata.value(key);
  if (key.partition_key == access.key_of_counter().partition_key) {
    const Status added = value.ok() ? access.add({.key = key, .value = *value}) : value.error();
    const auto stored = node::TenantRecordName::parse(key.name);
    return added.ok() ? added : remote::about(std::string(stored ? stored->name : as_text(key.name)), added.error());
  }
  if (key == node::NotificationTable::key()) {
    auto table = metadata.decoded<node::NotificationTable>(key);
    if (!table.ok()) return remote::about("the notification rules", table.error());
    subscriptions_ = std::move(table->subscriptions);
    return Status();
  }
  if (!value.ok()) return remote::about("the policy of a directory", value.error());
  ASSIGN_OR_RETURN(auto settings, node::decode_record<node::DirectorySettings>(*value));
  policies_[leading_id(ByteView(key.name).subspan(1))] = std::move(settings);
  return Status();
}

void BackupOutput::add_settings(const std::string& path, const Id& directory) {
  if (const auto own = policies_.extract(directory)) summary_.policies[path] = own.mapped();
  net::BucketNotifications bucket{path};
  for (const node::Subscription& each : subscriptions_)
    if (each.belongs_to(directory, path)) std::ranges::copy(each.rules, std::back_inserter(bucket.rules));
  if (!bucket.rules.empty()) summary_.administration.notifications.push_back(std::move(bucket));
}

Task<Result<BackupSlot*>> BackupOutput::add(std::string path, node::Inode inode) {
  if (slots_.size() == kSlotsMax) CO_RETURN_IF_ERROR(co_await write_first());
  if (path == "/") path.clear();
  if (inode.type == node::FileType::directory) add_settings(path, inode.id);
  backup::Entry entry{static_cast<std::uint32_t>(std::ranges::count(path, '/')), path.substr(path.rfind('/') + 1),
                      std::move(inode)};
  co_return &slots_.emplace_back(env_, objects_, std::move(path), std::move(entry));
}

Task<Status> BackupOutput::write_first() {
  BackupSlot& slot = slots_.front();
  CO_ASSIGN_OR_RETURN(const bool whole, co_await slot.whole_.wait());
  if (whole) {
    node::Inode& inode = slot.entry_.inode;
    if (inode.manifest) CO_RETURN_IF_ERROR(co_await slot.add_hole_to(inode.size));
    inode = backup::portable(std::move(inode));
    if (pages_.append(slot.path_, slot.entry_)) CO_RETURN_IF_ERROR(co_await pages_.end_page());
  }
  slots_.pop_front();
  co_return objects_.status();
}

Task<Status> BackupOutput::finish(std::uint64_t left_out) {
  while (!slots_.empty()) CO_RETURN_IF_ERROR(co_await write_first());
  CO_RETURN_IF_ERROR(co_await pages_.end_page());
  CO_RETURN_IF_ERROR(co_await objects_.finish());
  summary_.left_out = left_out;
  co_return objects_.repository().add(summary_, env_.random().id());
}

}  // namespace vnetfs::salvage
