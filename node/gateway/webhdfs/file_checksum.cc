// The checksum of HDFS, by which distcp verifies its copies: the MD5 of the MD5s of the CRCs of each block.
#include <algorithm>
#include <bit>
#include <nlohmann/json.hpp>

#include "node/client/transfer/fetcher.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/webhdfs/operations.h"

namespace vnetfs::gateway::webhdfs {

namespace {

class BlockChecksum final : public node::ByteSink {
 public:
  Task<Status> write(std::uint64_t, Buffer bytes) override {
    add(bytes.view());
    co_return Status();
  }
  Task<Status> hole(std::uint64_t, std::uint64_t length) override {
    const ByteVector zeros(kBytesPerCrc);
    for (std::uint64_t done = 0; done < length; done += zeros.size())
      add(ByteView(zeros).first(std::min<std::uint64_t>(zeros.size(), length - done)));
    co_return Status();
  }
  ByteVector finish() {
    if (filled_ > 0) md5_->update(crc_->finish());
    return md5_->finish();
  }

 private:
  void add(ByteView bytes) {
    while (!bytes.empty()) {
      if (filled_ == 0) crc_ = make_checksum("x-amz-checksum-crc32c");
      const std::size_t count = std::min(bytes.size(), kBytesPerCrc - filled_);
      crc_->update(bytes.first(count));
      bytes = bytes.subspan(count);
      filled_ = (filled_ + count) % kBytesPerCrc;
      if (filled_ == 0) md5_->update(crc_->finish());
    }
  }

  std::unique_ptr<Digest> md5_ = make_md5(), crc_;
  std::size_t filled_ = 0;  // bytes in `crc_`
};

std::string checksum_text(std::uint64_t blocks, Digest& of_blocks) {
  // HDFS hashes its whole buffer, which begins with space for two MD5s, and grows by doubling.
  const ByteVector unused(16);
  for (std::uint64_t i = blocks; i < std::bit_ceil(std::max<std::uint64_t>(blocks, 2)); ++i) of_blocks.update(unused);
  const std::uint64_t bytes_per_crc = blocks > 0 ? kBytesPerCrc : 0, crcs = blocks > 1 ? kBlockBytes / kBytesPerCrc : 0;
  ByteVector sizes;
  for (int shift = 24; shift >= 0; shift -= 8) sizes.push_back(static_cast<std::uint8_t>(bytes_per_crc >> shift));
  for (int shift = 56; shift >= 0; shift -= 8) sizes.push_back(static_cast<std::uint8_t>(crcs >> shift));
  const std::string bytes = to_hex(sizes) + to_hex(of_blocks.finish());
  const std::string algorithm =
      "MD5-of-" + std::to_string(crcs) + "MD5-of-" + std::to_string(bytes_per_crc) + (blocks > 0 ? "CRC32C" : "CRC32");
  return json_reply("FileChecksum", {{"algorithm", algorithm}, {"bytes", bytes}, {"length", bytes.size() / 2}}).body;
}

}  // namespace

Answer get_file_checksum(Call& call) {
  constexpr std::uint64_t kStepBytes = 8 * kMiB;
  static_assert(kBlockBytes % kStepBytes == 0);
  node::ClientParts& client = call.client;
  CO_ASSIGN_OR_RETURN(const node::OpenedFile file, co_await client.files.open(call.path, client.timeout));
  CO_RETURN_IF_ERROR(check_regular(file.inode));
  if (call.parameters.noredirect && !call.parameters.data) co_return call.redirect();
  CO_ASSIGN_OR_RETURN(const KeyPermit permit, co_await call.memory.acquire(client, kStepBytes));
  HttpResponse response;
  response.add("Content-Type", "application/json");
  CO_RETURN_IF_ERROR(co_await call.http.begin_response(std::move(response), std::nullopt));
  const std::unique_ptr<Digest> of_blocks = make_md5();
  std::uint64_t blocks = 0;
  node::FetchOptions options;
  options.record_timeout = client.timeout;
  while (options.offset < file.inode.size) {
    BlockChecksum block;
    const std::uint64_t end = std::min(++blocks * kBlockBytes, file.inode.size);
    for (; options.offset < end; options.offset += kStepBytes) {
      options.length = std::min(kStepBytes, end - options.offset);
      node::Fetcher fetcher(client.env, client.files, client.holders);
      CO_RETURN_IF_ERROR(co_await fetcher.fetch(file, block, options));
      // This keeps the client waiting, and ends the work if it is gone.
      CO_RETURN_IF_ERROR(co_await call.http.write(as_bytes(" ")));
      // Holes need no request, during which other connections would be served.
      CO_RETURN_IF_ERROR(co_await sleep_for(client.env, milliseconds(1)));
    }
    of_blocks->update(block.finish());
  }
  const std::string text = checksum_text(blocks, *of_blocks);
  CO_RETURN_IF_ERROR(co_await call.http.write(as_bytes(text)));
  CO_RETURN_IF_ERROR(co_await call.http.end_body());
  co_return already_sent();
}

}  // namespace vnetfs::gateway::webhdfs
