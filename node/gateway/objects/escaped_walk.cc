#include "node/gateway/objects/escaped_walk.h"

#include <utility>

#include "node/gateway/objects/escaped_name.h"

namespace vnetfs::gateway {

namespace {

// A text just before this name, after which a listing begins that includes the name.
std::string before_name(std::string name) {
  --name.back();
  return name.append(4, '\xff');
}

}  // namespace

EscapedWalk::EscapedWalk(BucketDirectories& directories, std::string directory, std::string from, std::uint32_t page)
    : directories_(directories), from_(std::move(from)), page_(page) {
  const std::string escaped = escape_key(from_);
  std::size_t at = 0;
  for (; escaped.size() - at > kSegmentBytes; at += kSegmentBytes) {
    const std::string name = kSegmentBegins + escaped.substr(at, kSegmentBytes) + kSegmentContinues;
    enter(directory, escaped.substr(0, at), name);
    directory.append(name).append("/");
  }
  enter(std::move(directory), escaped.substr(0, at), before_name(kSegmentBegins + escaped.substr(at)));
}

void EscapedWalk::enter(std::string path, std::string escaped, std::string after) {
  frames_.push_back({.path = std::move(path), .escaped = std::move(escaped), .after = std::move(after)});
}

// Other interfaces can create any name here; what escaped_path() cannot have returned is left out.
void EscapedWalk::visit(node::ListedInode named) {
  const Frame& frame = frames_.back();
  const std::string_view segment = std::string_view(named.name).substr(1);
  if (named.name.front() != kSegmentBegins || (segment.empty() && !frame.escaped.empty())) return;
  if (segment.size() > kSegmentBytes) {
    const bool continues = segment.size() == kSegmentBytes + 1 && segment.back() == kSegmentContinues;
    if (continues && named.inode.type == node::FileType::directory)
      enter(frame.path + named.name + "/", frame.escaped + std::string(segment.substr(0, kSegmentBytes)), "");
    return;
  }
  auto text = unescape_key(frame.escaped + std::string(segment));
  if (!text || *text < from_) return;
  head_ = Entry{std::move(*text), std::move(named.inode)};
}

Task<Status> EscapedWalk::fill() {
  while (!head_ && !frames_.empty()) {
    Frame& frame = frames_.back();
    if (frame.at < frame.page.size()) {
      visit(std::move(frame.page[frame.at++]));
      continue;
    }
    if (!frame.more) {
      frames_.pop_back();
      continue;
    }
    auto listing = co_await directories_.list(frame.path, frame.after, page_);
    if (!listing.ok() && !is_absent(listing.error())) co_return listing.error();
    frame.at = 0;
    frame.page.clear();
    if (listing.ok()) frame.page = std::move(listing->entries);
    frame.more = !frame.page.empty() && listing->more;
    if (frame.more) frame.after = frame.page.back().name;
  }
  co_return Status();
}

EscapedWalk::Entry EscapedWalk::take() { return *std::exchange(head_, std::nullopt); }

}  // namespace vnetfs::gateway
