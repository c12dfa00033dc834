#include "node/model/notifications/event_reader.h"

#include "node/http/uri.h"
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
    place.rest = gateway::take_until(path, '/');
    if (place.rest == kUploadsDirectory) return std::nullopt;
    if (place.rest == kEscapedDirectory || place.rest == kVersionsDirectory) break;
    if (path.empty()) return place;
  }
  place.noncurrent = place.rest == kVersionsDirectory;
  if (place.noncurrent) path = path.substr(0, path.rfind('/'));
  std::string escaped;
  for (const std::string_view segment : gateway::split_at(path, '/'))
    if (!segment.empty()) escaped += segment.substr(1, kSegmentBytes);
  place.rest = unescape_key(escaped).value_or("");
  return escaped_path(place.rest) == path ? std::optional(place) : std::nullopt;
}

std::string version_id_in(const std::string& label) {
  if (const std::size_t mark = label.find(kImportedIdMark); mark != label.npos)
    return label.substr(mark + kImportedIdMark.size());
  const std::string name = label.substr(0, label.find(' '));
  return name.ends_with("-null") ? "null" : name;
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
  bool rescans = false;
  for (FeedChange& change : changes) {
    const bool repeated = change.kind == ChangeKind::rescan && std::exchange(rescans, true);
    if (change.kind != ChangeKind::attributes && !repeated) pending_.push_back({std::move(change)});
  }
}

// A version is copied before its file is removed, and a surplus copy may be removed, too.
Task<Result<bool>> EventReader::still_has_version(const FeedChange& removal) {
  const std::string &label = removal.file.version_label, name = label.substr(0, label.find(' '));
  if (name.empty() || name.find('/') != name.npos) co_return false;
  const KeyPlace place = *key_place_of(bucket_, removal.path);
  const std::string directory = bucket_ + "/" + place.directories, escaped = "/" + escaped_path(place.rest);
  const std::vector<std::string> paths = {directory + std::string(kVersionsDirectory) + escaped + "/" + name,
                                          directory + place.rest, directory + std::string(kEscapedDirectory) + escaped};
  for (const std::string& path : paths) {
    const Result<Inode> file = co_await files_.stat(path);
    if (!file.ok() && !is_out_of_reach(file.error())) co_return file.error();
    if (file.ok() && version_name_of(*file) == name) co_return true;
  }
  co_return false;
}

Task<Status> EventReader::translate_file(const FeedChange& change) {
  const std::optional<KeyPlace> at = key_place_of(bucket_, change.path), from = key_place_of(bucket_, change.from);
  if (at && from && at->key() == from->key()) co_return Status();
  if (from && !from->noncurrent && change.kind == ChangeKind::renamed)
    events_.push_back({kObjectDeleted, from->key(), change.time});
  if (!at) co_return Status();
  const ChangedFile& file = change.file;
  ObjectEvent event{kObjectDeleted, at->key(), change.time, version_id_in(file.version_label)};
  if (change.kind == ChangeKind::removed) {
    CO_ASSIGN_OR_RETURN(const bool stays, co_await still_has_version(change));
    if (stays || (at->noncurrent && event.version.empty())) co_return Status();
  } else if (at->noncurrent) {
    if (change.kind != ChangeKind::created || file.version_label.find(" marker") == std::string::npos)
      co_return Status();
    event.name = kMarkerCreated;
  } else {
    event.name = file.object_etag.find('-') == std::string::npos ? kObjectPut : kUploadCompleted;
    event.etag = file.object_etag.empty() ? to_hex(file.etag) + "-1" : file.object_etag;
    event.size = file.size;
  }
  events_.push_back(std::move(event));
  co_return Status();
}

// The files in a directory that was moved have new keys. They are taken from where the directory is now.
Task<Status> EventReader::translate_directory(Pending directory) {
  FeedChange& change = directory.change;
  if (change.kind == ChangeKind::rescan) {
    if (change.path == "/" || bucket_.starts_with(change.path + "/")) change.path = change.present_path = bucket_;
  } else if (change.from.empty() && !change.moved) {
    co_return Status();
  }
  const bool removed = change.kind == ChangeKind::removed;
  auto is_inside = [this](const std::string& path) { return (path + "/").starts_with(bucket_ + "/"); };
  if (removed || !is_inside(change.path) || !is_inside(change.present_path)) {
    if (const auto former = key_place_of(bucket_, removed ? change.path : change.from))
      events_.push_back({kObjectDeleted, former->key() + "/", change.time});
    co_return Status();
  }
  const Result<DetailedListing> page = co_await files_.list(change.present_path, directory.after);
  if (!page.ok()) co_return is_out_of_reach(page.error()) ? Status() : page.error();
  if (page->more && !page->entries.empty()) pending_.push_front({change, page->entries.back().name});
  for (auto entry = page->entries.rbegin(); entry != page->entries.rend(); ++entry) {
    if (entry->name == kVersionsDirectory || entry->name == kUploadsDirectory) continue;
    FeedChange below = change;
    for (std::string* path : {&below.path, &below.from, &below.present_path})
      if (!path->empty()) *path += "/" + entry->name;
    below.file = ChangedFile::of(entry->inode);
    if (below.kind == ChangeKind::rescan && entry->inode.type != FileType::directory) {
      if (entry->inode.attributes.changed < change.time - kRescanLooksBack.count()) continue;
      below.kind = ChangeKind::created;
    }
    pending_.push_front({std::move(below)});
  }
  co_return Status();
}

Task<Result<std::vector<ObjectEvent>>> EventReader::next() {
  while (!pending_.empty() && events_.size() < kPage) {
    Pending first = std::move(pending_.front());
    pending_.pop_front();
    if (first.change.kind == ChangeKind::rescan || first.change.file.type == FileType::directory) {
      CO_RETURN_IF_ERROR(co_await translate_directory(std::move(first)));
    } else if (first.change.file.type == FileType::regular) {
      CO_RETURN_IF_ERROR(co_await translate_file(first.change));
    }
  }
  co_return std::exchange(events_, std::vector<ObjectEvent>());
}

}  // namespace vnetfs::node
