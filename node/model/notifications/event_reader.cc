#include "node/model/notifications/event_reader.h"

#include <map>

#include "net/http/uri.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/escaped_name.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::node {

namespace {

// If the feed cannot name a change, files that have changed since shortly before it get an event.
constexpr Duration kRescanLooksBack = seconds(60);

// The key is `directories` and `rest`.
struct KeyPlace {
  std::string directories, rest;
  bool noncurrent = false;
  std::string key() const { return directories + rest; }
};

// Nothing if the file is no object of this bucket.
std::optional<KeyPlace> key_place_of(const std::string& bucket, std::string_view path) {
  if (!path.starts_with(bucket + "/")) return std::nullopt;
  path.remove_prefix(bucket.size() + 1);
  KeyPlace place;
  for (;; place.directories += place.rest + "/") {
    place.rest = http::take_until(path, '/');
    if (place.rest == kUploadsDirectory) return std::nullopt;
    if (place.rest == kEscapedDirectory || place.rest == kVersionsDirectory) break;
    if (path.empty()) return place;
  }
  place.noncurrent = place.rest == kVersionsDirectory;
  if (place.noncurrent) path = path.substr(0, path.rfind('/'));
  std::string escaped;
  for (const std::string_view segment : http::split_at(path, '/'))
    if (!segment.empty()) escaped += segment.substr(1, kSegmentBytes);
  place.rest = unescape_key(escaped).value_or("");
  return escaped_path(place.rest) == path ? std::optional(place) : std::nullopt;
}

std::string_view creation_event(const FeedChange& change) {
  const std::string_view etag = change.file.object_etag;
  if (change.moved || !change.from.empty()) return kObjectPut;
  if (change.file.origin == ObjectOrigin::copy) return kObjectCopied;
  if (change.file.origin == ObjectOrigin::post) return kObjectPosted;
  return etag.find('-') == etag.npos ? kObjectPut : kUploadCompleted;
}

bool moves_directory(const FeedChange& change) {
  return change.file.type == FileType::directory && (change.moved || !change.from.empty());
}

// What a client has done to a path must not hold up all later events.
bool is_out_of_reach(const Error& error) {
  for (const Code code : {Code::not_found, Code::not_directory, Code::invalid_path, Code::permission_denied,
                          Code::too_large, Code::invalid_argument})
    if (error.is(code)) return true;
  return false;
}

}  // namespace

EventReader::EventReader(Files files, std::string bucket, std::vector<FeedChange> changes)
    : files_(std::move(files)), bucket_(std::move(bucket)) {
  std::map<Id, std::string> last_paths;
  for (const FeedChange& change : changes)
    if (moves_directory(change)) last_paths[change.file.id] = change.present_path;
  for (FeedChange& change : changes) {
    if (moves_directory(change)) change.present_path = last_paths[change.file.id];
    if (change.kind != ChangeKind::attributes) pending_.push_back({std::move(change)});
  }
}

void EventReader::translate_file(const FeedChange& change) {
  const std::optional<KeyPlace> at = key_place_of(bucket_, change.path), from = key_place_of(bucket_, change.from);
  if (at && from && at->key() == from->key()) return;
  if (from && !from->noncurrent && change.kind == ChangeKind::renamed)
    events_.push_back({kObjectDeleted, from->key(), change.time});
  if (!at) return;
  const ChangedFile& file = change.file;
  ObjectEvent event{kObjectDeleted, at->key(), change.time, file.label ? file.label->id() : std::string()};
  if (change.kind == ChangeKind::removed) {
    if (file.stays || (at->noncurrent && event.version.empty())) return;
  } else if (at->noncurrent) {
    if (change.kind != ChangeKind::created || !file.label || !file.label->marker) return;
    event.name = kMarkerCreated;
  } else {
    event.name = creation_event(change);
    event.etag = file.object_etag.empty() ? to_hex(file.etag) + "-1" : file.object_etag;
    event.size = file.size;
  }
  events_.push_back(std::move(event));
}

bool EventReader::is_inside(const std::string& path) const { return (path + "/").starts_with(bucket_ + "/"); }

// The files in a directory that was moved have new keys. They are taken from where the directory is now. Some may be
// gone from there, so the former prefix has an event, too.
Task<Status> EventReader::translate_directory(FeedChange change) {
  if (change.kind == ChangeKind::rescan) {
    if (change.path == "/" || bucket_.starts_with(change.path + "/")) change.path = change.present_path = bucket_;
    if (!is_inside(change.present_path)) co_return Status();
  } else {
    if (!moves_directory(change)) co_return Status();
    const bool removed = change.kind == ChangeKind::removed;
    const auto former = key_place_of(bucket_, removed ? change.path : change.from);
    if (former)
      events_.push_back({.name = kObjectDeleted, .key = former->key() + "/", .time = change.time, .is_prefix = true});
    if (removed || change.present_path.empty() || (!former && !is_inside(change.path))) co_return Status();
    const Result<Inode> there = co_await files_.stat(change.present_path);
    if (!there.ok() && !is_out_of_reach(there.error())) co_return there.error();
    if (!there.ok() || there->id != change.file.id) co_return Status();
  }
  pending_.push_front({std::move(change), ""});
  co_return Status();
}

Task<Status> EventReader::list_directory(const FeedChange& change, std::string after) {
  const Result<DetailedListing> page = co_await files_.list(change.present_path, std::move(after));
  if (!page.ok()) co_return is_out_of_reach(page.error()) ? Status() : page.error();
  if (page->more && !page->entries.empty()) pending_.push_front({change, page->entries.back().name});
  for (auto entry = page->entries.rbegin(); entry != page->entries.rend(); ++entry) {
    if (entry->name == kVersionsDirectory || entry->name == kUploadsDirectory) continue;
    // What has happened elsewhere since must stay unknown to the readers of this bucket.
    if (!is_inside(change.present_path) && entry->inode.attributes.changed > change.time) continue;
    FeedChange below = change;
    for (std::string* path : {&below.path, &below.from, &below.present_path})
      if (!path->empty()) *path += "/" + entry->name;
    below.file = ChangedFile::of(entry->inode);
    if (below.kind == ChangeKind::rescan && entry->inode.type != FileType::directory) {
      if (entry->inode.attributes.changed < change.time - kRescanLooksBack.count()) continue;
      below.kind = ChangeKind::created;
    }
    pending_.push_front({std::move(below)});
    if (entry->inode.type == FileType::directory) pending_.front().after.emplace();
  }
  co_return Status();
}

Task<Result<std::vector<ObjectEvent>>> EventReader::next() {
  while (!pending_.empty() && events_.size() < kPage) {
    Pending first = std::move(pending_.front());
    pending_.pop_front();
    if (first.after) {
      CO_RETURN_IF_ERROR(co_await list_directory(first.change, std::move(*first.after)));
    } else if (first.change.kind == ChangeKind::rescan || first.change.file.type == FileType::directory) {
      CO_RETURN_IF_ERROR(co_await translate_directory(std::move(first.change)));
    } else if (first.change.file.type == FileType::regular) {
      translate_file(first.change);
    }
  }
  co_return std::exchange(events_, std::vector<ObjectEvent>());
}

}  // namespace vnetfs::node
