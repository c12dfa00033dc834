#include "tools/backup/object_writer.h"

#include <utility>

namespace vnetfs::backup {

Task<bool> ObjectWriter::has(ObjectKey key) {
  const Id name = repository_.name_of(key);
  if (pending_.contains(name)) co_return true;
  auto look = [this, &name] { return repository_.has(name); };
  co_return co_await env_.pool().run(look);
}

Task<Status> ObjectWriter::add(ObjectKey key, ByteView content) {
  const Id name = repository_.name_of(key), salt = env_.random().id();
  if (!status_.ok() || !pending_.insert(name).second) co_return status_;
  auto stage = [&]() -> Result<std::uint64_t> {
    if (repository_.has(name)) return std::uint64_t(0);
    return repository_.stage(name, key.kind, content, salt);
  };
  auto size = co_await env_.pool().run(stage);
  if (!size.ok() && status_.ok()) status_ = size.error();
  if (!size.ok() || *size == 0) {
    pending_.erase(name);
    co_return status_;
  }
  staged_.push_back(name);
  staged_bytes_ += *size;
  bytes_written_ += *size;
  if (staged_.size() < kBatchObjects && staged_bytes_ < kBatchBytes) co_return status_;
  co_return co_await finish();
}

Task<Status> ObjectWriter::finish() {
  const std::vector<Id> names = std::exchange(staged_, std::vector<Id>());
  staged_bytes_ = 0;
  CO_ASSIGN_OR_RETURN(const Permit lock, co_await syncing_.acquire(1));
  auto publish = [this, &names] { return repository_.publish(names); };
  const Status published = co_await env_.pool().run(publish);
  if (status_.ok()) status_ = published;
  for (const Id& name : names) pending_.erase(name);
  co_return status_;
}

}  // namespace vnetfs::backup
