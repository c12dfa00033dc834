// Listing objects and versions.
#include <algorithm>

#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/key_walk.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_rows.h"
#include "node/gateway/objects/object_versions.h"
#include "node/gateway/s3/s3_request.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::gateway {

namespace {

constexpr std::uint32_t kListedMax = 1000;
// After so many keys with the same common prefix, it costs less to continue behind all of them.
constexpr unsigned kSkippedMax = 200;
// Reads for one listing of a client without credentials. One with a directory for each key needs fewer.
constexpr std::size_t kAnonymousReadsMax = 4 * kListedMax;

struct ListQuery {
  bool second = false;    // ListObjectsV2
  bool versions = false;  // ListObjectVersions
  std::string prefix, delimiter, start, after, after_version, token;
  std::uint32_t max = kListedMax;
  bool encoded = false;
  bool continued = false;  // the client has sent a token, which may be empty
  bool owner = true;
};

// Keys as they are written: encoded if the client asked for it, since XML cannot contain all characters.
std::string written(const ListQuery& query, const std::string& key) {
  return query.encoded ? uri_encode(key, Slashes::keep) : key;
}

// Of the clients of ListObjects, some decode the prefix and others do not. Both understand one that stays as it is and
// has nothing to decode.
std::string written_prefix(const ListQuery& query) {
  auto plain = [](char c) { return c == '\n' || c == '\t' || (c >= ' ' && c <= '~' && c != '%' && c != '+'); };
  const bool stays = !query.second && !query.versions && std::ranges::all_of(query.prefix, plain);
  return stays ? query.prefix : written(query, query.prefix);
}

Result<ListQuery> read_list_query(const HttpRequest& request) {
  ListQuery query{.second = request.parameter_text("list-type") == "2",
                  .prefix = request.parameter_text("prefix"),
                  .delimiter = request.parameter_text("delimiter")};
  // An extension of Ceph. The keys are in order nevertheless.
  if (request.parameter_text("allow-unordered") == "true" && !query.delimiter.empty())
    return Error(Code::invalid_argument, "allow-unordered cannot be combined with a delimiter");
  query.versions = request.parameter("versions") != nullptr;
  query.after = request.parameter_text(query.second ? "start-after" : query.versions ? "key-marker" : "marker");
  query.after_version = request.parameter_text("version-id-marker");
  if (!query.after_version.empty() && (query.after.empty() || !is_version_id(query.after_version)))
    return Error(Code::invalid_argument, "version-id-marker must be the id of a version, and needs key-marker");
  query.start = query.after;
  query.token = request.parameter_text("continuation-token");
  query.continued = request.parameter("continuation-token") != nullptr;
  query.owner = !query.second || request.parameter_text("fetch-owner") == "true";
  const std::string encoding = request.parameter_text("encoding-type");
  if (!encoding.empty() && encoding != "url") return Error(Code::invalid_argument, "the only encoding-type is url");
  query.encoded = !encoding.empty();
  if (const std::string max = request.parameter_text("max-keys"); !max.empty()) {
    const auto number = parse_number(max);
    if (!number || *number > UINT32_MAX) return Error(Code::invalid_argument, "max-keys must be a number");
    query.max = std::min(static_cast<std::uint32_t>(*number), kListedMax);
  }
  if (!query.token.empty()) {
    ByteVector key(query.token.size() / 2);
    if (!from_hex(query.token, key)) return Error(Code::invalid_argument, "the continuation-token is invalid");
    query.after = std::string(as_text(key));
  }
  return query;
}

// A key, a version of it, or a common prefix.
struct ListedKey : WalkedKey {
  bool latest = true;
};

// Collects one more than the page has, which shows that it is truncated.
class KeyPage {
 public:
  KeyPage(S3Request& request, BucketDirectories& directories, const ListQuery& query)
      : request_(request), directories_(directories), query_(query) {}
  Task<Status> collect();

  std::vector<ListedKey> keys;

 private:
  bool full() const { return keys.size() > query_.max; }
  std::unique_ptr<KeyWalk> walk_after(std::string after) const;
  void group(WalkedKey& found) const;
  Task<Status> add_versions(WalkedKey found, std::string after, bool with_current);
  Task<Status> resume_versions();

  S3Request& request_;
  BucketDirectories& directories_;
  const ListQuery& query_;
};

std::unique_ptr<KeyWalk> KeyPage::walk_after(std::string after) const {
  KeyWalk::Query walk_query{.prefix = query_.prefix,
                            .after = std::move(after),
                            .group = query_.delimiter == "/",
                            .versions = query_.versions,
                            .page = query_.max + 1};
  return std::make_unique<KeyWalk>(directories_, std::move(walk_query));
}

// Replaces the key by a common prefix if it has the delimiter behind the prefix. The walk does that for directories.
void KeyPage::group(WalkedKey& found) const {
  if (found.prefix || query_.delimiter.empty()) return;
  const std::size_t at = found.key.find(query_.delimiter, query_.prefix.size());
  if (at == std::string::npos) return;
  found.key.resize(at + query_.delimiter.size());
  found.prefix = true;
  found.inode.reset();
}

// `after`: the name of the version behind which the noncurrent ones begin.
Task<Status> KeyPage::add_versions(WalkedKey found, std::string after, bool with_current) {
  CO_ASSIGN_OR_RETURN(const KeyPaths paths, paths_of(request_.bucket, found.key));
  ObjectVersions versions(request_.client, paths);
  std::optional<StoredVersion> hidden;
  if (found.hides_file) {
    CO_ASSIGN_OR_RETURN(hidden, co_await versions.hidden());
  }
  bool first = !found.inode && after.empty();
  const std::uint32_t wanted = query_.max + 1 - static_cast<std::uint32_t>(keys.size());
  auto page = co_await directories_.list(paths.versions.substr(paths.bucket.size() + 1) + "/", after, wanted);
  if (!page.ok() && !is_absent(page.error())) co_return page.error();
  NoncurrentVersions::Reader reader(versions.noncurrent(), page.ok() ? std::move(*page) : node::DetailedListing(),
                                    wanted);
  if (hidden && hidden->label.name() > after) reader.begin_with(std::move(*hidden));
  CO_ASSIGN_OR_RETURN(auto version, co_await reader.next());
  ListedKey listed{found};
  if (found.inode && with_current) keys.push_back(listed);
  bool has_null = found.inode && version_id_of(*found.inode) == kNullVersion;
  while (version && !full()) {
    const bool is_current = found.inode && version->label == label_of(*found.inode);
    // Only the latest null version has that id. The others are known by their names.
    if (!is_current) {
      if (version->label.null && std::exchange(has_null, true))
        version->file.inode.attributes.label =
            VersionLabel{.marker = version->label.marker, .imported_id = version->label.name()};
      listed.latest = std::exchange(first, false) && version->label.marker;
      listed.inode = std::move(version->file.inode);
      keys.push_back(listed);
    }
    if (full()) break;
    CO_ASSIGN_OR_RETURN(version, co_await reader.next());
  }
  co_return Status();
}

// Adds the rest of the versions of the key at which the last page ended. Clients delete those that they have seen, so
// that an earlier one can be current now.
Task<Status> KeyPage::resume_versions() {
  WalkedKey found{.key = query_.after, .has_versions = true};
  const auto paths = paths_of(request_.bucket, found.key);
  if (!paths.ok() || !found.key.starts_with(query_.prefix)) co_return Status();
  group(found);
  if (found.prefix) co_return Status();
  ObjectVersions versions(request_.client, *paths);
  CO_ASSIGN_OR_RETURN(const ObjectLocation place,
                      co_await locate_object(request_.client, *paths, SymbolicLinks::follow));
  if (place.file) found.inode = place.file->inode;
  found.hides_file = found.inode && place.path != paths->escaped && !label_of(*found.inode);
  std::string after = query_.after_version;
  if (found.inode && version_id_of(*found.inode) == after) co_return co_await add_versions(found, std::string(), false);
  if (after == kNullVersion || node::is_imported_version_id(after)) {
    CO_ASSIGN_OR_RETURN(const auto last, co_await versions.find(after));
    after = last && label_of(last->inode) ? label_of(last->inode)->name() : std::string();
  }
  const auto current = found.inode ? label_of(*found.inode) : std::nullopt;
  const bool is_earlier = current && current->name() > after;
  co_return co_await add_versions(std::move(found), std::move(after), is_earlier);
}

Task<Status> KeyPage::collect() {
  if (query_.max == 0) co_return Status();
  keys.reserve(query_.max + 1);
  if (!query_.after_version.empty()) CO_RETURN_IF_ERROR(co_await resume_versions());
  std::unique_ptr<KeyWalk> walk = walk_after(query_.after);
  for (unsigned skipped = 0; !full();) {
    CO_ASSIGN_OR_RETURN(std::optional<WalkedKey> next, co_await walk->next());
    if (!next) break;
    group(*next);
    // A prefix stands for all its keys, also for those behind the last page.
    const bool repeated =
        next->prefix && (query_.after.starts_with(next->key) || (!keys.empty() && next->key == keys.back().key));
    skipped = repeated ? skipped + 1 : 0;
    if (skipped == kSkippedMax) walk = walk_after(next->key + std::string(4, '\xff'));
    if (repeated) continue;
    if ((next->has_versions || (query_.versions && next->hides_file)) && !next->prefix) {
      CO_RETURN_IF_ERROR(co_await add_versions(std::move(*next), std::string(), true));
    } else {
      static_cast<WalkedKey&>(keys.emplace_back()) = std::move(*next);
    }
  }
  co_return Status();
}

struct FoundKeys {
  ObjectRows first;  // those that need no KeyWalk; the others follow them
  std::vector<ListedKey> keys;
  std::vector<WalkedKey> prefixes;
  std::string last, last_version;  // after which the next page begins
  bool truncated = false;

  std::size_t size() const { return first.rows.size() + keys.size() + prefixes.size(); }
};

Task<Result<FoundKeys>> walk_keys(S3Request& request, std::string bucket, const ListQuery& query) {
  ReadAhead ahead;
  ahead.below = query.delimiter == "/" ? node::Below::first_entries : node::Below::read_ahead;
  ahead.prefix = query.prefix;
  ahead.versions = query.versions;
  BucketReader directories(request.client, std::move(bucket), ahead, request.anonymous ? kAnonymousReadsMax : SIZE_MAX);
  KeyPage page(request, directories, query);
  CO_RETURN_IF_ERROR(co_await page.collect());
  FoundKeys found;
  found.keys.reserve(page.keys.size());
  found.truncated = page.keys.size() > query.max;
  if (found.truncated) {
    page.keys.resize(query.max);
    const ListedKey& last = page.keys.back();
    found.last = last.key;
    found.last_version = last.prefix ? std::string(kNullVersion) : version_id_of(*last.inode);
  }
  for (ListedKey& key : page.keys) {
    if (key.prefix) {
      found.prefixes.push_back(std::move(key));
    } else {
      found.keys.push_back(std::move(key));
    }
  }
  co_await remove_empty_prefixes(request.client.env.loop(), directories, found.prefixes, query.versions);
  co_return found;
}

// The leaders list ordinary objects. From where they cannot, the gateway reads the directories.
Task<Result<FoundKeys>> find_keys(S3Request& request, std::string bucket, ListQuery query) {
  ObjectRows first;
  if (!query.versions && query.max > 0 && (query.delimiter.empty() || query.delimiter == "/")) {
    const ObjectRows::Query wanted{query.prefix, query.after, !query.delimiter.empty(), query.max + 1};
    CO_ASSIGN_OR_RETURN(first, co_await ObjectRows::read(request.client, bucket, wanted));
  }
  FoundKeys found;
  const std::size_t max = query.max;
  // The key behind the page shows that it is truncated. If that is still to be found, the last one is read again.
  found.truncated = first.rows.size() > max;
  if (found.truncated || (!first.complete && first.rows.size() == max && max > 0))
    first.rows.resize(found.truncated ? max : max - 1);
  if (!first.rows.empty()) query.after = found.last = first.key_of(first.rows.back());
  if (!found.truncated && !first.complete) {
    query.max -= static_cast<std::uint32_t>(first.rows.size());
    CO_ASSIGN_OR_RETURN(found, co_await walk_keys(request, std::move(bucket), query));
  }
  found.first = std::move(first);
  co_return found;
}

// A prefix that leads to the snapshots of a directory lists these, if there are any.
Task<Result<FoundKeys>> find_keys_or_snapshots(S3Request& request, std::string bucket, ListQuery query) {
  const std::string base = snapshots_prefix(query.prefix);
  bool snapshots = !base.empty() && !query.versions && !request.anonymous;
  if (snapshots) {
    auto first = co_await request.client.names.list(bucket + "/" + base, std::string(), 1, request.client.timeout);
    if (!first.ok() && !is_absent(first.error())) co_return first.error();
    snapshots = first.ok() && !first->entries.empty() && (query.after < base || query.after.starts_with(base));
  }
  if (!snapshots) co_return co_await find_keys(request, std::move(bucket), query);
  query.prefix.erase(0, base.size());
  query.after.erase(0, query.after < base ? std::string::npos : base.size());
  CO_ASSIGN_OR_RETURN(FoundKeys found, co_await walk_keys(request, bucket + "/" + base, query));
  for (WalkedKey& key : found.keys) key.key.insert(0, base);
  for (WalkedKey& key : found.prefixes) key.key.insert(0, base);
  found.last.insert(0, base);
  co_return found;
}

constexpr std::size_t kUsualRowBytes = 256;

// Listings have thousands of these elements, so they are written as text.
void append_modified(node::FileTime time, std::string& xml) {
  http::append_iso_date(time, xml.append("<LastModified>"));
  xml.append("</LastModified>");
}

void append_content(const node::ObjectRow& object, std::string& xml) {
  using namespace std::string_view_literals;
  xml.append("<ETag>&quot;"sv);
  if (object.etag.empty()) append_etag(object, xml);
  escape_xml(object.etag, xml);
  escape_xml(storage_class_of(object), xml.append("&quot;</ETag><StorageClass>"sv));
  xml.append("</StorageClass><Size>"sv).append(std::to_string(object_size(object))).append("</Size>"sv);
}

void write_rows(XmlWriter& xml, const S3Request& request, const ListQuery& query, const ObjectRows& found,
                node::ObjectRow::Kind kind) {
  const bool are_prefixes = kind == node::ObjectRow::Kind::prefix;
  std::string begin = are_prefixes ? "<CommonPrefixes><Prefix>" : "<Contents><Key>", text, encoded;
  escape_xml(written(query, found.base), begin);
  for (const node::ObjectRow& row : found.rows) {
    if (row.kind != kind) continue;
    if (query.encoded) encoded = uri_encode(row.key, Slashes::keep);
    escape_xml(query.encoded ? encoded : row.key, text.assign(begin));
    if (are_prefixes) {
      xml.add_xml(text.append("</Prefix></CommonPrefixes>"));
      continue;
    }
    append_modified(row.modified, text.append("</Key>"));
    append_content(row, text);
    xml.add_xml(text);
    if (query.owner) add_owner(xml.open("Owner"), request, row.uid).close();
    xml.add_xml("</Contents>");
  }
}

void write_key(XmlWriter& xml, const S3Request& request, const ListQuery& query, const ListedKey& found) {
  const node::Inode& inode = *found.inode;
  const bool marker = query.versions && is_delete_marker(inode);
  xml.open(marker ? "DeleteMarker" : query.versions ? "Version" : "Contents").add("Key", written(query, found.key));
  if (query.versions) xml.add("VersionId", version_id_of(inode)).add("IsLatest", found.latest ? "true" : "false");
  std::string text;
  append_modified(inode.attributes.modified, text);
  if (!marker) append_content(node::ObjectRow::of(found.key, inode), text);
  xml.add_xml(text);
  if (query.owner) add_owner(xml.open("Owner"), request, inode.attributes.uid).close();
  xml.close();
}

std::string list_xml(const S3Request& request, const ListQuery& query, const FoundKeys& found) {
  XmlWriter xml(query.versions ? "ListVersionsResult" : "ListBucketResult");
  xml.add("Name", request.bucket_name).add("Prefix", written_prefix(query));
  xml.add("MaxKeys", std::to_string(query.max)).add("IsTruncated", found.truncated ? "true" : "false");
  if (!query.delimiter.empty()) xml.add("Delimiter", written(query, query.delimiter));
  if (query.encoded) xml.add("EncodingType", "url");
  if (query.second) {
    xml.add("KeyCount", std::to_string(found.size()));
    if (query.continued) xml.add("ContinuationToken", query.token);
    if (!query.start.empty()) xml.add("StartAfter", written(query, query.start));
    if (found.truncated) xml.add("NextContinuationToken", to_hex(as_bytes(found.last)));
  } else if (query.versions) {
    xml.add("KeyMarker", written(query, query.after)).add("VersionIdMarker", query.after_version);
    if (found.truncated)
      xml.add("NextKeyMarker", written(query, found.last)).add("NextVersionIdMarker", found.last_version);
  } else {
    xml.add("Marker", written(query, query.after));
    if (found.truncated && !query.delimiter.empty()) xml.add("NextMarker", written(query, found.last));
  }
  xml.reserve(found.size() * kUsualRowBytes);
  write_rows(xml, request, query, found.first, node::ObjectRow::Kind::object);
  for (const ListedKey& key : found.keys) write_key(xml, request, query, key);
  write_rows(xml, request, query, found.first, node::ObjectRow::Kind::prefix);
  for (const WalkedKey& key : found.prefixes) xml.open("CommonPrefixes").add("Prefix", written(query, key.key)).close();
  return xml.finish();
}

}  // namespace

Task<Reply> list_objects(S3Request& request) {
  auto path = path_of_bucket(request.bucket);
  if (!path.ok()) co_return refuse(s3::kNoSuchBucket);
  auto query = read_list_query(request.head);
  if (!query.ok()) co_return refuse(s3::kInvalidArgument, query.error());
  CO_ASSIGN_OR_EXPLAIN(auto found, co_await find_keys_or_snapshots(request, *path, *query), s3::kNoSuchBucket);
  if (found.size() == 0) {
    auto bucket = co_await request.client.names.stat(*path, true, request.client.timeout);
    const bool missing = bucket.ok() ? bucket->type != node::FileType::directory : bucket.is(Code::not_found);
    if (missing) co_return refuse(s3::kNoSuchBucket);
  }
  co_return xml_reply(list_xml(request, *query, found));
}

}  // namespace vnetfs::gateway
