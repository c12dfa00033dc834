#include "net/send_queue.h"

#include <algorithm>

#include "base/check.h"
#include "base/hash.h"
#include "net/limits.h"

namespace vnetfs::net {

namespace {
constexpr std::size_t kSpareMax = 4;

FrameHeader header_at(const ByteVector& bytes, std::size_t at) {
  FrameHeader header;
  std::memcpy(&header, bytes.data() + at, kFrameHeaderSize);
  return header;
}
bool is_request(const FrameHeader& header) { return header.kind == Kind::request; }
}  // namespace

void SendQueue::Batch::skip(std::size_t bytes) {
  auto first = pieces_.begin();
  while (first != pieces_.end() && bytes >= first->size()) bytes -= (first++)->size();
  pieces_.erase(pieces_.begin(), first);
  if (bytes > 0) pieces_.front() = pieces_.front().subspan(bytes);
}

ByteVector& SendQueue::open(Priority priority) {
  auto& queue = queues_[static_cast<std::size_t>(priority)];
  if (queue.empty() || !queue.back().payload.empty() || queue.back().bytes.size() >= kSegmentSize) {
    Segment& fresh = queue.emplace_back();
    if (!spare_.empty()) {
      fresh.bytes = std::move(spare_.back());
      spare_.pop_back();
    }
  }
  return queue.back().bytes;
}

Status SendQueue::finish_frame(Priority priority, std::size_t start, FrameHeader header, std::size_t body_max,
                               Buffer payload, std::size_t frame_max) {
  Segment& segment = queues_[static_cast<std::size_t>(priority)].back();
  ByteView body = ByteView(segment.bytes).subspan(start + kFrameHeaderSize);
  if (body.size() > body_max) {
    segment.bytes.resize(start);
    return Error(Code::too_large,
                 "the body has " + std::to_string(body.size()) + " bytes, the limit is " + std::to_string(body_max));
  }
  std::size_t size = segment.bytes.size() - start + payload.size();
  if (size > frame_max) {
    segment.bytes.resize(start);
    return Code::busy;
  }
  header.version = version_;
  header.body_length = static_cast<std::uint32_t>(body.size());
  header.body_checksum = body_checksum(body);
  header.payload_length = static_cast<std::uint32_t>(payload.size());
  if (header.flags & kFlagPayloadChecksum) header.payload_checksum = payload_checksum(payload);
  store_header(header, segment.bytes.data() + start);
  bytes_ += size;
  if (!is_request(header)) {
    segment.answer_bytes += size;
  } else if (header.request_id != kNoticeId) {
    if (segment.first_request == 0) segment.first_request = header.request_id;
    segment.last_request = header.request_id;
  }
  segment.payload = std::move(payload);
  return Status();
}

void SendQueue::add(Priority priority, FrameHeader header) {
  ByteVector& bytes = open(priority);
  std::size_t start = bytes.size();
  bytes.resize(start + kFrameHeaderSize);
  Status added = finish_frame(priority, start, header, 0, Buffer(), kFrameHeaderSize);
  CHECK(added.ok());
}

void SendQueue::take(Batch& batch) {
  clear(batch);
  for (std::size_t i = 0; i < queues_.size(); ++i) take_from(static_cast<Priority>(i), batch);
  for (const Segment& segment : batch.segments_) {
    batch.pieces_.push_back(segment.bytes);
    if (!segment.payload.empty()) batch.pieces_.push_back(segment.payload);
  }
  bytes_ -= batch.bytes_;
}

void SendQueue::take_from(Priority priority, Batch& batch) {
  auto& queue = queues_[static_cast<std::size_t>(priority)];
  std::size_t taken = 0;
  while (taken < queue.size()) {
    Segment& segment = queue[taken];
    bool full = batch.bytes_ >= kWriteBatch || 2 * batch.segments_.size() + 2 > kWritePiecesMax;
    if (full && taken > 0) break;
    ++taken;
    if (segment.bytes.empty()) continue;  // its only frame was rejected
    batch.bytes_ += segment.bytes.size() + segment.payload.size();
    batch.answer_bytes_ += segment.answer_bytes;
    batch.segments_.push_back(std::move(segment));
  }
  queue.erase(queue.begin(), queue.begin() + static_cast<std::ptrdiff_t>(taken));
}

void SendQueue::clear(Batch& batch) {
  for (Segment& segment : batch.segments_) {
    // Unusually large segments are not reused.
    if (spare_.size() >= kSpareMax || segment.bytes.capacity() > 2 * kSegmentSize) continue;
    segment.bytes.clear();
    spare_.push_back(std::move(segment.bytes));
  }
  batch.segments_.clear();
  batch.pieces_.clear();
  batch.bytes_ = batch.answer_bytes_ = 0;
}

std::size_t SendQueue::spare_memory() const {
  std::size_t sum = 0;
  for (const ByteVector& spare : spare_) sum += spare.capacity();
  return sum;
}

std::vector<std::uint64_t> SendQueue::drop_requests() {
  std::vector<std::uint64_t> ids;
  for (auto& queue : queues_)
    for (Segment& segment : queue) {
      ByteVector kept;
      for (std::size_t at = 0; at < segment.bytes.size();) {
        FrameHeader header = header_at(segment.bytes, at);
        std::size_t size = kFrameHeaderSize + header.body_length;
        auto frame = segment.bytes.begin() + static_cast<std::ptrdiff_t>(at);
        at += size;
        if (!is_request(header)) {
          kept.insert(kept.end(), frame, frame + static_cast<std::ptrdiff_t>(size));
          continue;
        }
        ids.push_back(header.request_id);
        bytes_ -= size + header.payload_length;
        if (header.payload_length > 0) segment.payload = Buffer();
      }
      segment.bytes = std::move(kept);
      segment.first_request = segment.last_request = 0;
    }
  std::sort(ids.begin(), ids.end());
  return ids;
}

bool SendQueue::drop_request(Priority priority, std::uint64_t id) {
  auto& queue = queues_[static_cast<std::size_t>(priority)];
  auto holds = [id](const Segment& segment) { return segment.first_request <= id && id <= segment.last_request; };
  auto found = std::find_if(queue.begin(), queue.end(), holds);
  if (found == queue.end()) return false;
  erase_request(*found, id);
  // An empty segment would stay until the peer reads again.
  if (found->bytes.empty()) queue.erase(found);
  return true;
}

// The segment contains it: requests of one priority are sorted by id.
void SendQueue::erase_request(Segment& segment, std::uint64_t id) {
  for (std::size_t at = 0; at < segment.bytes.size();) {
    FrameHeader header = header_at(segment.bytes, at);
    std::size_t size = kFrameHeaderSize + header.body_length;
    if (!is_request(header) || header.request_id != id) {
      at += size;
      continue;
    }
    auto frame = segment.bytes.begin() + static_cast<std::ptrdiff_t>(at);
    segment.bytes.erase(frame, frame + static_cast<std::ptrdiff_t>(size));
    bytes_ -= size + header.payload_length;
    if (header.payload_length > 0) segment.payload = Buffer();
    return;
  }
  CHECK_MSG(false, "a queued request is missing");
}

}  // namespace vnetfs::net
