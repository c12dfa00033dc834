#include "node/gateway/http/aws_chunks.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kLineMax = 4096;
constexpr std::size_t kTrailersMax = 16, kSignatureDigits = 64;
constexpr std::uint64_t kChunkMax = std::uint64_t(1) << 40;
constexpr std::string_view kSignature = ";chunk-signature=";
constexpr std::string_view kTrailerSignature = "x-amz-trailer-signature";

Error bad_chunks(const std::string& what) { return Error(Code::bad_message, "malformed aws-chunked body: " + what); }

}  // namespace

Result<AwsChunks::Step> AwsChunks::decode(ByteView bytes) {
  Step step;
  if (state_ == State::data) {
    step.used = static_cast<std::size_t>(std::min<std::uint64_t>(left_, bytes.size()));
    step.data = bytes.first(step.used);
    left_ -= step.used;
    if (left_ == 0) state_ = State::data_end;
    return step;
  }
  const std::string_view text = as_text(bytes);
  const std::size_t end = text.substr(0, kLineMax).find('\n');
  if (end == std::string_view::npos) {
    if (text.size() >= kLineMax) return bad_chunks("a line is too long");
    return step;
  }
  std::string_view line = text.substr(0, end);
  step.used = end + 1;
  // minio-go ends each trailer with LF, and then all of them with CR LF.
  const bool continues_trailer = std::exchange(bare_line_feed_, !line.ends_with('\r'));
  if (bare_line_feed_ && (state_ != State::trailers || line.empty()))
    return bad_chunks("a line does not end with CR LF");
  if (!bare_line_feed_) line.remove_suffix(1);
  if (continues_trailer && line.empty()) return step;
  switch (state_) {
    case State::size:
      RETURN_IF_ERROR(read_size(line));
      break;
    case State::data_end:
      if (!line.empty()) return bad_chunks("a chunk is longer than its size");
      state_ = State::size;
      break;
    case State::trailers:
      RETURN_IF_ERROR(read_trailer(line));
      break;
    default:
      return bad_chunks("there are bytes behind the end");
  }
  return step;
}

Status AwsChunks::read_size(std::string_view line) {
  const std::size_t digits = std::min(line.find(';'), line.size());
  auto [end, failure] = std::from_chars(line.data(), line.data() + digits, left_, 16);
  if (failure != std::errc() || end != line.data() + digits || left_ > kChunkMax)
    return bad_chunks("invalid chunk size");
  state_ = left_ > 0 ? State::data : State::trailers;
  if (!signatures_) return Status();
  const std::string_view extension = line.substr(digits);
  if (!extension.starts_with(kSignature) || extension.size() != kSignature.size() + kSignatureDigits)
    return Error(Code::unauthenticated, "a chunk is not signed");
  signatures_->previous = extension.substr(kSignature.size());
  signed_.push_back({left_, signatures_->previous});
  return Status();
}

Status AwsChunks::read_trailer(std::string_view line) {
  if (line.empty()) {
    if (signatures_ && signed_trailers_ < trailers_.size())
      return Error(Code::unauthenticated, "a trailer is not signed");
    state_ = State::ended;
    return Status();
  }
  const std::size_t colon = line.find(':');
  if (colon == std::string_view::npos) return bad_chunks("a trailer has no colon");
  std::string_view value = line.substr(colon + 1);
  value.remove_prefix(std::min(value.find_first_not_of(' '), value.size()));
  HttpField field{lower_case(line.substr(0, colon)), std::string(value)};
  if (field.name == kTrailerSignature) {
    if (!signatures_) return Status();
    signed_trailers_ = trailers_.size();
    std::string signed_fields;
    for (const HttpField& one : trailers_) signed_fields.append(one.name).append(":").append(one.value).append("\n");
    if (signatures_->match(field.value, "TRAILER", to_hex(sha256(as_bytes(signed_fields)).bytes))) return Status();
    return Error(Code::unauthenticated, "the signature of the trailers does not match");
  }
  if (trailers_.size() >= kTrailersMax) return bad_chunks("too many trailers");
  trailers_.push_back(std::move(field));
  return Status();
}

}  // namespace vnetfs::gateway
