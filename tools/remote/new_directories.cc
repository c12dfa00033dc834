#include "tools/remote/new_directories.h"
#include "node/model/protocol/change_messages.h"

namespace vnetfs::remote {

namespace {
constexpr std::size_t kDirectoriesQueued = 2048;
constexpr std::size_t kDirectoriesInRequest = 256, kPathBytesInRequest = 256 * kKiB;
static_assert(kDirectoriesInRequest <= net::kBatchChangesMax);
}  // namespace

Task<Status> NewDirectories::add(std::string path, node::Attributes attributes) {
  if (queue_.size() >= kDirectoriesQueued) CO_RETURN_IF_ERROR(co_await wait_for(made_ + 1));
  CO_RETURN_IF_ERROR(status_);
  queue_.push_back(TreeDirectory{std::move(path), std::move(attributes)});
  if (queue_.size() == 1) sender_.spawn(send_all());
  co_return Status();
}

Task<Status> NewDirectories::wait_for(std::uint64_t count) {
  while (made_ < count) {
    CO_RETURN_IF_ERROR(status_);
    const bool woken = co_await changed_.wait();
    if (!woken) co_return Code::cancelled;
  }
  co_return Status();
}

Task<Result<std::size_t>> NewDirectories::send_some() {
  // They need no operation ids, since a repetition finds the directories and succeeds.
  std::vector<node::FileChange> batch;
  std::size_t count = 0, bytes = 0;
  for (; count < queue_.size() && count < kDirectoriesInRequest && bytes < kPathBytesInRequest; ++count) {
    batch.emplace_back(queue_[count].path, node::op::MakeDirectory{queue_[count].attributes, true}, node::Change());
    bytes += queue_[count].path.size();
  }
  auto all = co_await to_.files.apply_batch(std::move(batch), to_.timeout);
  // One by one, each has the whole timeout, and an error names its directory.
  for (std::size_t i = 0; i < count; ++i) {
    if (all.ok() && (*all)[i].ok()) continue;
    auto made = co_await to_.names.make_directory(queue_[i].path, true, queue_[i].attributes, to_.timeout);
    if (!made.ok()) co_return to_.failed(Attempt::create, queue_[i].path, made.error());
  }
  co_return count;
}

Task<void> NewDirectories::send_all() {
  for (bool more = true; more;) {
    auto sent = co_await send_some();
    if (sent.ok()) {
      queue_.erase(queue_.begin(), queue_.begin() + static_cast<std::ptrdiff_t>(*sent));
      made_ += *sent;
    } else {
      status_ = sent.error();
    }
    more = sent.ok() && !queue_.empty();
    changed_.notify_all();
  }
}

}  // namespace vnetfs::remote
