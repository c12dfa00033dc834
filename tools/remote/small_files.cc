#include "tools/remote/small_files.h"

#include <unistd.h>

#include <cerrno>
#include <optional>

#include "node/client/remote/store_with_retries.h"
#include "tools/remote/local_attributes.h"
#include "tools/remote/local_io.h"

namespace vnetfs::remote {

namespace {

// Reads to the end, with a buffer for the expected size. Empty if the file has grown beyond the limit meanwhile.
Result<std::optional<ByteVector>> read_small(const std::string& source, std::uint64_t expected) {
  ASSIGN_OR_RETURN(Descriptor descriptor, open_to_read(source));
  ByteVector bytes(static_cast<std::size_t>(expected) + 1);
  std::size_t have = 0;
  while (true) {
    if (have == bytes.size()) bytes.resize(kInlineMax + 1);
    ssize_t got = ::read(descriptor.number(), bytes.data() + have, bytes.size() - have);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return local_error(errno, "read", descriptor.name());
    have += static_cast<std::size_t>(got);
    if (have > kInlineMax) return std::optional<ByteVector>();
    if (got == 0) break;
  }
  bytes.resize(have);
  return std::optional(std::move(bytes));
}

}  // namespace

Task<bool> SmallFiles::add(std::string source, std::string path, const struct stat& about) {
  auto xattrs = xattrs_of(source);
  if (!xattrs.ok()) {
    Status skipped = done_.unreadable(xattrs.error());
    if (!skipped.ok()) transfers_.fail(skipped.error());
    co_return skipped.ok();
  }
  bytes_ += static_cast<std::size_t>(about.st_size) + kPerFile + encode(*xattrs).size();
  pending_.push_back({std::move(source), std::move(path), about, std::move(*xattrs)});
  if (pending_.size() < kFilesInRequest && bytes_ < kBytesInRequest) co_return true;
  co_return co_await flush();
}

Task<bool> SmallFiles::flush() {
  bytes_ = 0;
  if (pending_.empty()) co_return true;
  Pending files;
  files.swap(pending_);
  auto permit = co_await requests_.acquire(1);
  if (!permit.ok()) transfers_.fail(permit.error());
  if (!permit.ok()) co_return false;
  co_return co_await transfers_.start(store(std::move(files), std::move(*permit)));
}

Task<Status> SmallFiles::store(Pending files, Permit) {
  CO_RETURN_IF_ERROR(co_await directories_.wait_for(directories_.added()));
  std::vector<node::FileChange> request;
  Pending sent, alone;
  for (File& each : files) {
    auto read = read_small(each.source, static_cast<std::uint64_t>(each.about.st_size));
    if (!read.ok()) {
      CO_RETURN_IF_ERROR(done_.unreadable(read.error()));
      continue;
    }
    std::optional<ByteVector>& content = *read;
    if (!content) {
      alone.push_back(std::move(each));
      continue;
    }
    node::op::Store operation{std::move(*content), attributes_of(each.about), {}};
    operation.attributes.xattrs = std::move(each.xattrs);
    request.emplace_back(each.path, std::move(operation), to_.names.change(to_.timeout));
    request.back().options.only_if.absent = parameters_.if_absent;
    sent.push_back(std::move(each));
  }
  CO_ASSIGN_OR_RETURN(auto results,
                      co_await node::store_with_retries(to_.env, to_.files, std::move(request), to_.timeout, moved_));
  for (std::size_t i = 0; i < results.size(); ++i) {
    Result<node::Inode>& result = results[i];
    // The policy of the directory does not allow files of this size in directory entries.
    if (result.is(Code::too_large)) {
      alone.push_back(std::move(sent[i]));
      continue;
    }
    if (!result.ok()) co_return to_.failed(Attempt::store, sent[i].path, result.error());
    if (done_.progress) done_.progress->moved(result->size);
    done_.add_file(sent[i].path, result->size);
  }
  for (File& file : alone) CO_RETURN_IF_ERROR(co_await store_file(to_, file.source, file.path, parameters_, done_));
  co_return Status();
}

}  // namespace vnetfs::remote
