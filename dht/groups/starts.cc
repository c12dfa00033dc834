#include "dht/groups/starts.h"

#include <algorithm>
#include <utility>

#include "base/checked_file.h"
#include "base/log.h"

namespace vnetfs::dht::groups {

namespace {
constexpr FileFrame kStartsFrame = {"starts", 0x54535856, 1, FileFrame::Layout::sized, kStartsBlockBytes};  // "VXST"
constexpr FileFrame kMarksFrame = {"marks", 0x4b4d5856, 1, FileFrame::Layout::sized, 0};                    // "VXMK"
constexpr std::size_t kStartBytes = 24, kStartsBlockHead = 128;
static_assert(kStartsKept * kStartBytes + kStartsBlockHead <= kStartsBlockBytes);
// Number of nodes with marks. Beyond it the mark with the lowest boot epoch is dropped.
constexpr std::size_t kMarksKept = 1024;
constexpr std::size_t kMarksBytesMax = 1 * kMiB;
}  // namespace

ByteVector encode_starts(const StartsBlock& block, const Cipher* cipher) {
  return add_frame(kStartsFrame, encode(block), cipher);
}

Result<StartsBlock> decode_starts(ByteView bytes, const Cipher* cipher) {
  ASSIGN_OR_RETURN(const ByteVector body, open_frame(kStartsFrame, bytes, cipher));
  ASSIGN_OR_RETURN(StartsBlock block, decode<StartsBlock>(body));
  if (block.starts.size() > kStartsKept) return Error(Code::damaged, "too many starts");
  return block;
}

ByteVector encode_marks(const Marks& marks, const Cipher* cipher) {
  std::vector<std::pair<NodeId, net::LogMark>> list(marks.begin(), marks.end());
  return add_frame(kMarksFrame, encode(list), cipher);
}

Result<Marks> decode_marks(ByteView file, const Cipher* cipher) {
  ASSIGN_OR_RETURN(const ByteVector body, open_frame(kMarksFrame, file, cipher));
  auto list = decode<std::vector<std::pair<NodeId, net::LogMark>>>(body);
  if (!list.ok()) return Error(Code::damaged, "invalid fields");
  return Marks(list->begin(), list->end());
}

Task<Status> Starts::begin(std::uint64_t boot_epoch, wal::Lsn log_end) {
  CO_RETURN_IF_ERROR(co_await read_blocks());
  const auto file = co_await read_file(env_.disk(), directory_ + "/marks", kMarksBytesMax);
  if (!file.is(Code::not_found) && !file.is(Code::io_error)) CO_RETURN_IF_ERROR(file);
  Result<Marks> marks = file.ok() ? decode_marks(*file, cipher_) : Result<Marks>(file.error());
  if (marks.ok()) marks_ = std::move(*marks);
  if (!marks.ok() && !marks.is(Code::not_found))
    env_.log().warn("raft", "cannot read the saved log positions of other nodes", Field("error", marks.error()));
  Start start{.boot_epoch = boot_epoch, .log_end = log_end.value};
  while (start.id == 0) start.id = env_.random().next();
  // Otherwise repeated attempts to start on an old disk would displace the starts that prove its age.
  if (!std::exchange(block_.announced, false) && !block_.starts.empty()) {
    start.log_end = std::min(start.log_end, block_.starts.back().log_end);
    block_.starts.pop_back();
  }
  if (block_.starts.size() >= kStartsKept) block_.starts.erase(block_.starts.begin());
  block_.starts.push_back(start);
  co_return co_await write_block();
}

Task<Status> Starts::announce() {
  if (block_.announced) co_return Status();
  block_.announced = true;
  Status written = co_await write_block();
  if (!written.ok()) block_.announced = false;
  co_return written;
}

Task<Status> Starts::read_blocks() {
  std::string path = directory_ + "/starts";
  auto bytes = co_await read_copies(env_.disk(), path, 2 * kStartsBlockBytes);
  if (bytes.is(Code::not_found)) co_return Status();
  if (!bytes.ok()) co_return std::move(bytes).error();
  for (std::size_t from = 0; from + kStartsBlockBytes <= bytes->size(); from += kStartsBlockBytes) {
    auto block = decode_starts(ByteView(*bytes).subspan(from, kStartsBlockBytes), cipher_);
    if (block.is(Code::unsupported_version)) co_return Error(block.error()).with_context(path);
    if (block.ok() && block->turn > block_.turn) block_ = std::move(*block);
  }
  co_return Status();
}

// Both blocks get the content, so that losing one loses no start. The older one is first, so that one is always intact.
Task<Status> Starts::write_block() {
  for (int copy = 0; copy < 2; ++copy) {
    ++block_.turn;
    ByteVector block = encode_starts(block_, cipher_);
    const BlockChoice which = block_.turn % 2 == 0 ? BlockChoice::first : BlockChoice::second;
    CO_RETURN_IF_ERROR(co_await overwrite_blocks(env_.disk(), directory_ + "/starts", std::move(block), which));
  }
  co_return Status();
}

// The records of a start end where the next start found the end of the log.
bool Starts::holds(const net::LogMark& mark) const {
  if (mark.boot_epoch < block_.given_up_epoch) return true;
  const std::vector<Start>& starts = block_.starts;
  const bool before_first = starts.empty() || mark.boot_epoch < starts.front().boot_epoch;
  if (mark.start == 0) return before_first || std::ranges::count(starts, mark.boot_epoch, &Start::boot_epoch) > 0;
  auto start = std::ranges::find(starts, mark.start, &Start::id);
  if (start == starts.end()) return starts.size() == kStartsKept && before_first;
  return mark.position == 0 || ++start == starts.end() || mark.position < start->log_end;
}

Task<Status> Starts::give_up(wal::Lsn log_end) {
  block_.given_up = log_end.value;
  return forget_earlier();
}

Task<Status> Starts::note_lacking(NodeId self, net::LogMark mark) {
  marks_[self] = mark;
  marks_changed_ = true;
  return save_marks();
}

Task<Status> Starts::forget_earlier() {
  block_.given_up_epoch = block_.starts.back().boot_epoch;
  return write_block();
}

void Starts::heard(const NodeId& node, const net::LogMark& mark) {
  if (mark.start == 0) return;
  if (marks_.size() >= kMarksKept && !marks_.contains(node)) {
    auto older = [](const auto& a, const auto& b) { return a.second.boot_epoch < b.second.boot_epoch; };
    marks_.erase(std::ranges::min_element(marks_, older));
  }
  net::LogMark& known = marks_[node];
  if (mark.boot_epoch < known.boot_epoch) return;
  if (mark.start == known.start && mark.position <= known.position) return;
  known = mark;
  marks_changed_ = true;
}

net::LogMark Starts::mark_of(const NodeId& node) const {
  auto known = marks_.find(node);
  return known == marks_.end() ? net::LogMark() : known->second;
}

Task<Status> Starts::save_marks() {
  if (!std::exchange(marks_changed_, false)) co_return Status();
  Status saved = co_await replace_file(env_.disk(), directory_ + "/marks", encode_marks(marks_, cipher_));
  if (!saved.ok()) marks_changed_ = true;
  co_return saved;
}

}  // namespace vnetfs::dht::groups
