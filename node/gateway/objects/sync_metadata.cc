#include "node/gateway/objects/sync_metadata.h"

#include <algorithm>

#include "node/client/transfer/file_reader.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/objects/object_metadata.h"

namespace vnetfs::gateway {

namespace {

// Both clients wait five minutes for a response.
constexpr std::uint64_t kHashedFileMax = 4 * kGiB;
constexpr std::uint64_t kReadForMd5 = 8 * kMiB;
// Before the thread does other work again: holes arrive without any wait.
constexpr std::size_t kHashedAtOnce = 256 * kKiB;

bool is_rclone(const HttpRequest& request) { return request.header("user-agent").starts_with("rclone/"); }

Task<Result<ByteVector>> compute_md5(node::ClientParts& client, const node::OpenedFile& file) {
  node::FileReader reader(client.env, client.files, client.holders, file);
  const auto md5 = make_md5();
  for (std::uint64_t offset = 0; offset < file.inode.size; offset += kReadForMd5) {
    CO_ASSIGN_OR_RETURN(const Buffer bytes, co_await reader.read(offset, kReadForMd5));
    for (std::size_t done = 0; done < bytes.size(); done += kHashedAtOnce) {
      auto hash = [&md5, &bytes, done] {
        md5->update(bytes.view().subspan(done, std::min(kHashedAtOnce, bytes.size() - done)));
        return true;
      };
      co_await client.env.pool().run(hash);
    }
  }
  co_return md5->finish();
}

}  // namespace

Task<Result<ByteVector>> SyncMetadata::find_md5(node::ClientParts& client, RequestMemory memory,
                                                const node::OpenedFile& file) {
  if (file.inode.size <= kInlineMax) co_return co_await compute_md5(client, file);
  const auto content = std::pair(file.inode.id, file.inode.etag);
  if (const ByteVector* known = known_.find(content)) co_return *known;
  CO_ASSIGN_OR_RETURN(const auto permit, co_await memory.acquire(client, kReadForMd5));
  CO_ASSIGN_OR_RETURN(ByteVector md5, co_await compute_md5(client, file));
  known_[content] = md5;
  co_return md5;
}

bool SyncMetadata::is_wanted(const HttpRequest& request, const node::Inode& file) {
  // s3cmd does not name itself.
  if (request.method != "HEAD" || (!is_rclone(request) && !request.header("user-agent").empty())) return false;
  // Reading all other files would make each synchronization of a tree as slow as its transfer.
  const std::uint64_t size_max = was_object(file) ? kHashedFileMax : kInlineMax;
  return has_derived_etag(file) && file.size > 0 && file.size <= size_max;
}

Task<Status> SyncMetadata::add(const HttpRequest& request, node::ClientParts& client, RequestMemory memory,
                               const node::OpenedFile& file, HttpResponse& response) {
  if (!is_wanted(request, file.inode)) co_return Status();
  const bool rclone = is_rclone(request);
  const std::string name = rclone ? "x-amz-meta-md5chksum" : "x-amz-meta-s3cmd-attrs";
  if (std::ranges::count(response.headers, name, &HttpField::name) > 0) co_return Status();
  auto md5 = co_await find_md5(client, memory, file);
  if (md5.is(Code::not_found) || md5.is(Code::stale))
    co_return Error(Code::busy, "the object was replaced while it was read; try again");
  if (!md5.ok()) co_return md5.error();
  response.add(name, rclone ? to_base64(*md5) : "md5:" + to_hex(*md5));
  co_return Status();
}

}  // namespace vnetfs::gateway
