// Reading and changing the contents of files. Nothing is received faster than it is stored, or fetched faster than it
// is sent.
#include <google/protobuf/io/coded_stream.h>

#include <cstring>

#include "node/api/operations.h"
#include "node/client/transfer/fetcher.h"
#include "node/gateway/objects/object_writer.h"
#include "tools/grpc/methods.h"

namespace vnetfs::rpc {

namespace {

// What the slowest client takes within its timeout.
constexpr std::size_t kSentAtOnce = 240 * kKiB;
constexpr std::size_t kFetchWindow = 16 * kMiB;

class ResponseSink final : public node::ByteSink {
 public:
  explicit ResponseSink(Call& call) : call_(call), begun_(call.env().now()) {}

  Task<Status> write(std::uint64_t, Buffer bytes) override {
    const std::size_t piece = is_fast() ? kMessageDataMax : kSentAtOnce;
    for (std::size_t at = 0; at < bytes.size(); at += piece)
      CO_RETURN_IF_ERROR(co_await call_.send(serialize(bytes.slice(at, std::min(piece, bytes.size() - at)))));
    co_return Status();
  }

  Task<Status> hole(std::uint64_t, std::uint64_t length) override {
    Buffer zeros = Buffer::allocate(kSentAtOnce);
    std::memset(zeros.writable().data(), 0, zeros.size());
    for (std::uint64_t at = 0; at < length; at += kSentAtOnce)
      CO_RETURN_IF_ERROR(co_await call_.send(serialize(zeros.slice(0, std::min(kSentAtOnce, length - at)))));
    co_return Status();
  }

 private:
  // The first bytes only fill buffers, and say nothing about the client.
  bool is_fast() const {
    return std::cmp_greater(call_.sent() / kFetchWindow, 1 + (call_.env().now() - begun_) / seconds(1));
  }

  // A ReadResponse that refers to the data. The generated code would copy them twice.
  static grpc::ByteBuffer serialize(Buffer data) {
    constexpr int kLengthDelimited = 2;
    std::uint8_t head[11] = {pb::ReadResponse::kDataFieldNumber << 3 | kLengthDelimited};
    const std::uint8_t* end = google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(data.size(), head + 1);
    auto release = [](void* kept) { delete static_cast<Buffer*>(kept); };
    const grpc::Slice parts[] = {grpc::Slice(head, static_cast<std::size_t>(end - head)),
                                 grpc::Slice(data.writable().data(), data.size(), release, new Buffer(data))};
    return grpc::ByteBuffer(parts, std::size(parts));
  }

  Call& call_;
  const Instant begun_;
};

class RequestSource final : public node::ByteSource {
 public:
  RequestSource(Context& context, pb::WriteRequest& first)
      : context_(context), message_(first), begun_(context.call.env().now()) {}

  Task<Result<node::Piece>> read(MutableBytes into) override {
    Call& call = context_.call;
    while (used_ == message_.data().size() && !message_.commit()) {
      used_ = 0;
      const Status received = co_await call.receive(message_);
      if (received.is(Code::end_of_stream))
        co_return Error(Code::invalid_argument, "nothing was written: the last message must have `commit`");
      CO_RETURN_IF_ERROR(received);
    }
    // Members keep the records of operations for a limited time only.
    if (call.is_retry() && call.env().now() - begun_ > node::kRetryTimeMax) co_return Code::outcome_unknown;
    const node::Piece piece{.bytes = message_.data().copy(reinterpret_cast<char*>(into.data()), into.size(), used_)};
    used_ += piece.bytes;
    co_return piece;
  }

 private:
  Context& context_;
  pb::WriteRequest& message_;
  std::size_t used_ = 0;  // of its data
  const Instant begun_;
};

Task<Status> read_content(Context& context) {
  node::ClientParts& client = context.client;
  pb::ReadRequest request;
  CO_RETURN_IF_ERROR(co_await context.call.receive(request));
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await client.files.open(from_utf8(request.path()), client.timeout));
  if (file.inode.type == node::FileType::directory) co_return Code::is_directory;
  pb::ReadResponse first;
  describe(file.inode, *first.mutable_info());
  if (!request.if_etag().empty() && request.if_etag() != first.info().etag())
    co_return Error(Code::precondition_failed, "the content of the file has changed");
  node::FetchOptions options;
  options.offset = std::min(request.range().offset(), file.inode.size);
  options.length = std::min(length_of(request.range()), file.inode.size - options.offset);
  options.window_bytes = kFetchWindow;
  gateway::SharedTransferMemory memory(context.memory, client);
  options.memory = &memory;
  if (file.inode.manifest) CO_RETURN_IF_ERROR(co_await memory.reserve(node::FetchOptions::kNarrowWindow));
  CO_RETURN_IF_ERROR(co_await context.call.send(first));
  ResponseSink sink(context.call);
  node::Fetcher fetcher(client.env, client.files, client.holders);
  co_return co_await fetcher.fetch(std::move(file), sink, options);
}

Task<Status> write_content(Context& context) {
  node::ClientParts& client = context.client;
  pb::WriteRequest request;
  CO_RETURN_IF_ERROR(co_await context.call.receive(request));
  if (!request.has_target()) co_return Error(Code::invalid_argument, "the first message must have `target`");
  const pb::WriteTarget target = request.target();
  if (target.offset() > chunker::kFileSizeMax) co_return Error(Code::too_large, "`offset` is beyond the largest file");
  auto options = gateway::object_options(client, request.commit() ? request.data().size() : UINT64_MAX);
  CO_ASSIGN_OR_RETURN(options.attributes, attributes_of(client.env, target.attributes(), 0644));
  options.change = context.change_if(target);
  options.change.only_if.absent = target.if_absent();
  gateway::SharedTransferMemory memory(context.memory, client);
  memory.add_overhead(kMessageDataMax);
  options.memory = &memory;
  RequestSource source(context, request);
  node::Storer storer(client.env, client.files, client.holders);
  const std::string path = from_utf8(target.path());
  const std::uint64_t offset = target.append() ? node::Storer::kAtEnd : target.offset();
  const bool in_place = target.append() || target.has_offset();
  auto writing = in_place ? storer.write(path, offset, source, options) : storer.store(path, source, options);
  pb::FileInfo written;
  CO_RETURN_IF_ERROR(co_await describe(std::move(writing), written));
  co_return co_await context.call.send(written);
}

Task<Status> resize(Context& context, const pb::ResizeRequest& request, pb::FileInfo& response) {
  node::EditRequest edit{.size_min = request.size()};
  if (!request.only_extend()) edit.size = request.size();
  return describe(context.client.files.edit(from_utf8(request.path()), edit, context.change_if(request)), response);
}

Task<Status> punch_hole(Context& context, const pb::PunchHoleRequest& request, pb::FileInfo& response) {
  node::EditRequest edit;
  if (request.length() > 0) edit.holes.push_back({request.offset(), request.length()});
  return describe(context.client.files.edit(from_utf8(request.path()), edit, context.change_if(request)), response);
}

Task<Status> seek(Context& context, const pb::SeekRequest& request, pb::SeekResponse& response) {
  const vortex::Seek what = request.hole() ? vortex::Seek::hole : vortex::Seek::data;
  CO_ASSIGN_OR_RETURN(const auto found,
                      co_await vortex::seek_in(context.client, from_utf8(request.path()), request.offset(), what));
  if (found) response.set_offset(*found);
  co_return Status();
}

}  // namespace

Methods content_methods() {
  return {{"Files/Read", read_content},    {"Files/Write", write_content},         {"Files/Open", serve_open_file},
          {"Files/Resize", unary(resize)}, {"Files/PunchHole", unary(punch_hole)}, {"Files/Seek", unary(seek)}};
}

}  // namespace vnetfs::rpc
