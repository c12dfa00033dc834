// Multipart uploads. Their parts are files until the object is complete, in the first directory on the way to the
// object that the client may write to: /BUCKET/[PREFIX/].vortex-uploads/ID/part-00001
#include <algorithm>
#include <array>
#include <map>

#include "base/hash.h"
#include "node/client/remote/directory_cursor.h"
#include "node/gateway/http/shared_names.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/download.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_body.h"
#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_parts.h"
#include "node/gateway/objects/object_writer.h"
#include "node/gateway/s3/lock_settings.h"
#include "node/gateway/s3/s3_encryption.h"
#include "node/gateway/s3/s3_request.h"
#include "node/gateway/s3/slow_response.h"
#include "node/model/access/private_uploads.h"
#include "node/model/schema/content_attributes.h"

namespace vnetfs::gateway {

namespace {

constexpr std::uint64_t kPartSizeMin = 5 * kMiB;
constexpr std::size_t kPartListMax = 4 * kMiB;
constexpr std::uint32_t kUploadPage = 1000;
// The algorithm of the checksums that the client has announced, and the type of that of the object.
constexpr std::string_view kAnnouncedAttribute = "user.s3.announced-checksum";
constexpr std::string_view kWhole = "FULL_OBJECT", kComposite = "COMPOSITE";
constexpr std::string_view kPartName = "part-";
// Joining more than this gets a slow response.
constexpr std::uint64_t kLongJoin = 4 * kGiB;

// The time, so that the uploads of one key are listed in the order in which they began; the length of the prefix whose
// directory has the parts, plus flags; and random bytes. In the name of the directory of a private upload they end with
// a signature, and in the id that its client gets with zeros.
using UploadId = std::array<std::uint8_t, node::kUploadIdDigits / 2>;
constexpr std::size_t kUploadTimeBytes = 6;
constexpr std::size_t kPrivateUpload = 0x8000, kGuestUpload = 0x4000;
static_assert(kKeyMax < kGuestUpload);

std::string random_upload_id(Env& env, std::size_t place) {
  UploadId bytes;
  env.random().fill(bytes);
  auto now_ms = static_cast<std::uint64_t>(env.clock().wall_now().time_since_epoch() / milliseconds(1));
  for (std::size_t i = kUploadTimeBytes; i > 0; --i, now_ms >>= 8) bytes[i - 1] = static_cast<std::uint8_t>(now_ms);
  bytes[kUploadTimeBytes] = static_cast<std::uint8_t>(place >> 8);
  bytes[kUploadTimeBytes + 1] = static_cast<std::uint8_t>(place);
  return to_hex(bytes);
}

std::string without_signature(std::string id) {
  return id.replace(id.size() - node::kUploadSignatureDigits, id.npos, node::kUploadSignatureDigits, '0');
}

Task<Result<std::string>> new_upload_id(S3Request& request, const KeyPaths& paths) {
  const Error denied(Code::permission_denied, "the access key does not permit to store this object");
  const auto* rights = request.rights();
  if (!rights) co_return denied;
  const std::vector<std::string> prefixes = natural_prefixes(request.key);
  for (const std::string& prefix : prefixes) {
    const std::string uploads = uploads_of(request.bucket, prefix);
    if (!rights->allow(node::Permission::create, uploads)) continue;
    if (rights->allow(node::Permission::read, uploads) && rights->allow(node::Permission::write, uploads))
      co_return random_upload_id(request.client.env, prefix.size());
    co_return without_signature(random_upload_id(request.client.env, prefix.size() + kPrivateUpload));
  }
  if (paths.natural.empty() || !rights->allow(node::Permission::create, paths.natural)) co_return denied;
  // The key is for this path alone. If that is a directory, parts beside it would escape its quota.
  const auto file = co_await request.buckets.find_file(paths.natural);
  if (!file.ok() && !file.is(Code::not_found)) co_return file.error();
  if (file.ok() && file->type == node::FileType::directory) co_return denied;
  co_return without_signature(
      random_upload_id(request.client.env, prefixes.back().size() + kPrivateUpload + kGuestUpload));
}

Result<std::string> upload_directory(const S3Request& request, const std::string& id) {
  UploadId bytes;
  RETURN_IF_ERROR(path_of_bucket(request.bucket));
  if (!from_hex(id, bytes)) return Error(Code::not_found, "there is no such upload");
  const std::size_t place = std::size_t(bytes[kUploadTimeBytes]) << 8 | bytes[kUploadTimeBytes + 1];
  const std::vector<std::string> prefixes = natural_prefixes(request.key);
  const auto prefix = std::ranges::find(prefixes, place % kGuestUpload, &std::string::size);
  const auto* rights = request.rights();
  if (prefix == prefixes.end() || !rights) return Error(Code::not_found, "the upload is for another key");
  const std::string uploads = uploads_of(request.bucket, *prefix);
  if (place < kPrivateUpload) return uploads + "/" + id;
  const std::string own = node::signed_upload_id(*rights, id, (place & kGuestUpload) != 0 ? uploads : std::string());
  if (id == without_signature(id)) return uploads + "/" + own;
  // A listing shows the name of the directory, and some clients resume any upload that they find for their object.
  if (request.head.method == "PUT" && id != own)
    return Error(Code::permission_denied, "only the access key that began this upload can add parts to it");
  return uploads + "/" + id;
}

Task<Status> make_upload_directory(S3Request& request, std::string directory, node::Attributes attributes) {
  node::RemoteNamespace& names = request.client.names;
  // A guest can create the directory of all uploads only together with its own.
  const bool guest = node::is_in_guest_upload(dynamic_cast<const node::Rights&>(*request.access.rights), directory);
  node::Change change = names.change(request.client.timeout);
  if (!guest) change.interface = node::Interface::objects;
  node::FileOperation operation = node::op::MakeDirectory{attributes, guest};
  auto made = co_await request.client.files.apply_for_inode(directory, std::move(operation), std::move(change));
  // `not_found` after an attempt without an answer is an unknown outcome. No other request uses this name.
  ConflictLoop loop(request.client.env, ConflictLoop::kBrief);
  while (made.is(Code::not_found) || (made.is(Code::outcome_unknown) && loop.calls() == 0)) {
    CO_RETURN_IF_ERROR(co_await make_directories_above(request.client, directory, &loop));
    made = co_await names.make_directory(directory, guest, attributes, request.client.timeout);
  }
  if (!made.ok() && !made.is(Code::exists)) co_return made.error();
  co_return Status();
}

// The last upload also removes the directory of all.
Task<Status> remove_upload(node::ClientParts& client, std::string directory) {
  auto removed = co_await client.names.remove_tree(directory, client.timeout, node::Interface::objects);
  // The record of the operation cannot be found without that directory.
  if (removed.is(Code::outcome_unknown)) {
    removed = co_await client.names.remove_tree(directory, client.timeout, node::Interface::objects);
    if (removed.is(Code::not_found)) co_return Status();
  }
  CO_RETURN_IF_ERROR(removed);
  co_return Status();
}

unsigned part_number(std::string_view text) {
  const std::uint64_t number = parse_number(text).value_or(0);
  return number <= kPartsMax ? static_cast<unsigned>(number) : 0;
}

std::string part_path(const std::string& directory, unsigned number) {
  return directory + "/" + std::string(kPartName) + std::to_string(100'000 + number).substr(1);
}

// The directory of an upload with SSE-C has the check value of its key in this attribute.
constexpr std::string_view kUploadKeyCheckAttribute = "user.s3.sse-c";

struct Upload {
  std::string directory, key;
  std::vector<node::Xattr> metadata;
  node::LockChange lock;
  std::string algorithm;                      // of the announced checksums; may be empty
  bool whole_checksum = false;                // that of the object is one of its content
  std::optional<EncryptedLayout> encryption;  // with SSE-C; it has no parts
  std::optional<ObjectCipher> cipher;         // if the request has the key
};

// The algorithm and the type of checksums that a new upload announces. `invalid_argument` if there are none such.
Result<std::string> announced_checksum(const HttpRequest& request) {
  const std::string algorithm = lower_case(request.header("x-amz-checksum-algorithm"));
  std::string_view type = request.header("x-amz-checksum-type");
  if (algorithm.empty()) return std::string();
  if (!make_checksum("x-amz-checksum-" + algorithm))
    return Error(Code::invalid_argument, "there is no checksum " + algorithm);
  const bool derivable = algorithm.starts_with("crc");
  if (type.empty()) type = algorithm == "crc64nvme" ? kWhole : kComposite;
  const bool valid = (type == kWhole && derivable) || (type == kComposite && algorithm != "crc64nvme");
  if (!valid) return Error(Code::invalid_argument, "this checksum cannot have the type " + std::string(type));
  return algorithm + " " + std::string(type);
}

// The upload of the request; `not_found` if it does not exist, or is for another key.
Task<Result<Upload>> find_upload(S3Request& request) {
  Upload upload;
  CO_ASSIGN_OR_RETURN(upload.directory, upload_directory(request, request.head.parameter_text("uploadId")));
  CO_ASSIGN_OR_RETURN(node::Inode inode,
                      co_await request.client.names.stat(upload.directory, false, request.client.timeout));
  for (node::Xattr& xattr : inode.attributes.xattrs) {
    if (xattr.name == kUploadKeyAttribute) {
      upload.key = std::string(as_text(xattr.value));
    } else if (xattr.name == kAnnouncedAttribute) {
      const std::string_view text = as_text(xattr.value);
      upload.algorithm = std::string(text.substr(0, text.find(' ')));
      upload.whole_checksum = text.ends_with(kWhole);
    } else if (xattr.name == kUploadLockAttribute) {
      CO_ASSIGN_OR_RETURN(upload.lock, decode<node::LockChange>(xattr.value));
    } else if (xattr.name == kUploadKeyCheckAttribute) {
      upload.encryption.emplace(std::string(as_text(xattr.value)));
    } else {
      upload.metadata.push_back(std::move(xattr));
    }
  }
  if (upload.key != request.key) co_return Error(Code::not_found, "the upload is for another key");
  co_return upload;
}

// A key that the request has must be right, also if it is not required.
Reply unlock_upload(S3Request& request, Upload& upload, bool key_required) {
  confirm_sse_s3(request, upload.metadata);
  if (!key_required && !request.encryption.key) return Reply();
  return unlock(request.encryption.key, upload.encryption, upload.cipher);
}

using Parts = std::map<unsigned, node::Inode>;

Task<Result<Parts>> read_parts(S3Request& request, const Upload& upload) {
  Parts parts;
  node::DirectoryCursor cursor(request.client.names, upload.directory, request.client.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(auto page, co_await cursor.next());
    for (auto& named : page) {
      const std::string_view name = named.name;
      const unsigned number = name.starts_with(kPartName) ? part_number(name.substr(kPartName.size())) : 0;
      if (upload.cipher) upload.cipher->reveal_checksums(named.inode.attributes);
      if (number > 0) parts.emplace(number, std::move(named.inode));
    }
  }
  co_return parts;
}

// The ETag of an object that consists of these parts: the MD5 of their MD5s.
std::string joined_etag(const std::vector<PartClaim>& claims) {
  auto md5 = make_md5();
  for (const PartClaim& claim : claims) {
    ByteVector part(claim.etag.size() / 2);
    if (from_hex(claim.etag, part)) md5->update(part);
  }
  return to_hex(md5->finish()) + "-" + std::to_string(claims.size());
}

// Checks the client's list against the parts. Returns what to join, or a reply that says what is wrong.
Reply check_parts(const std::vector<PartClaim>& claims, const Parts& parts, const std::string& directory,
                  std::vector<node::SourceRange>& into) {
  for (std::size_t i = 0; i < claims.size(); ++i) {
    const PartClaim& claim = claims[i];
    if (i > 0 && claim.number <= claims[i - 1].number) return refuse(s3::kInvalidPartOrder);
    auto part = parts.find(claim.number);
    if (part == parts.end() || etag_of(part->second) != claim.etag) return refuse(s3::kInvalidPart);
    const auto checksum = checksum_of(part->second);
    if (checksum && !claim.checksum.empty() && checksum->value != claim.checksum) return refuse(s3::kInvalidPart);
    if (i + 1 < claims.size() && object_size(part->second) < kPartSizeMin) return refuse(s3::kEntityTooSmall);
    node::SourceRange& range = into.emplace_back();
    range.path = part_path(directory, claim.number);
    range.version = part->second.version;
    range.length = part->second.size;
  }
  return Reply();
}

// An object that is being completed.
struct Completion {
  Upload upload;
  std::vector<PartClaim> claims;          // the client's list
  std::vector<node::SourceRange> ranges;  // of the parts
  ContentLabels labels;
};

// Derives the checksum of the object from those of its parts, and compares it with the one that the client has sent.
Reply check_whole(const HttpRequest& request, const Parts& parts, Completion& object) {
  std::vector<PartChecksum> checksums;
  bool all = true;
  for (const PartClaim& claim : object.claims) {
    const node::Inode& part = parts.at(claim.number);
    const auto checksum = checksum_of(part);
    PartChecksum& one = checksums.emplace_back();
    one.size = object_size(part);
    if (checksum && checksum->algorithm == object.upload.algorithm) one.value = checksum->value;
    all = all && !one.value.empty();
  }
  object.labels.parts = parts_text(checksums);
  object.labels.checksum.reset();
  if (all) object.labels.checksum = join_checksums(object.upload.algorithm, object.upload.whole_checksum, checksums);
  for (const HttpField& field : request.headers) {
    if (!make_checksum(field.name)) continue;
    if (!object.labels.checksum || field.name != "x-amz-checksum-" + object.labels.checksum->algorithm)
      return refuse(s3::kInvalidRequest,
                    "the checksum of the object cannot be verified: announce its algorithm when the upload begins, and "
                    "send that of each part");
    // The number of parts may be left out.
    const std::string& right = object.labels.checksum->value;
    if (field.value != right && field.value != right.substr(0, right.find('-'))) return refuse(s3::kBadDigest);
  }
  return Reply();
}

// Derives the layout of an encrypted object from its parts.
Reply join_layouts(const Parts& parts, Completion& object) {
  if (!object.upload.encryption) return Reply();
  EncryptedLayout whole = *object.upload.encryption;
  for (const PartClaim& claim : object.claims) {
    const auto part = encrypted_layout_of(parts.at(claim.number));
    if (!part || part->key_check() != whole.key_check()) return refuse(s3::kInvalidPart);
    if (!whole.add(claim.number, part->size()))
      return refuse(s3::kInvalidRequest,
                    "an encrypted object can have at most " + std::to_string(EncryptedLayout::kRunsMax) +
                        " parts of different sizes; use parts of equal size with consecutive numbers");
  }
  object.labels.encryption = whole.text();
  return Reply();
}

std::string completed_xml(const S3Request& request, const ContentLabels& labels) {
  XmlWriter xml("CompleteMultipartUploadResult");
  xml.add("Location", "/" + request.bucket_name + "/" + request.key)
      .add("Bucket", request.bucket_name)
      .add("Key", request.key);
  xml.add("ETag", "\"" + labels.etag + "\"");
  if (labels.checksum)
    xml.add(labels.checksum->element(), labels.checksum->value).add("ChecksumType", labels.checksum->type());
  return xml.finish();
}

// The reply when an upload or its parts are missing. A client that did not get the first response repeats the request,
// and gets the same result again.
Task<Reply> find_completed(S3Request& request, std::string etag, Reply otherwise) {
  const auto paths = paths_of(request.bucket, request.key);
  if (!paths.ok()) co_return otherwise;
  auto place = co_await locate_object(request.client, *paths, SymbolicLinks::follow);
  const bool done = place.ok() && place->file && etag_of(place->file->inode) == etag;
  if (!done) co_return otherwise;
  std::optional<ObjectCipher> cipher;
  if (request.encryption.key) CO_RETURN_IF_REFUSED(unlock_object(request.encryption.key, place->file->inode, cipher));
  confirm_sse_s3(request, place->file->inode.attributes.xattrs);
  Reply reply = xml_reply(completed_xml(request, labels_of(place->file->inode)));
  describe_version(request, place->file->inode, reply.head);
  co_return reply;
}

// Finds the parts in the client's list. Without them, the reply says why.
Task<Reply> find_ranges(S3Request& request, Completion& object) {
  object.ranges.clear();
  auto parts = co_await read_parts(request, object.upload);
  Reply refused;
  if (parts.ok()) {
    refused = check_parts(object.claims, *parts, object.upload.directory, object.ranges);
    if (!refused.error) refused = check_whole(request.head, *parts, object);
    if (!refused.error) refused = join_layouts(*parts, object);
    // Another request to complete the upload would have had the same checksum.
    const bool final = refused.error == &s3::kBadDigest || refused.error == &s3::kInvalidRequest;
    if (final) object.ranges.clear();
    if (final) co_return refused;
  } else {
    refused = explain(parts.error(), s3::kNoSuchUpload);
  }
  if (!refused.error) co_return refused;
  object.ranges.clear();
  co_return co_await find_completed(request, object.labels.etag, std::move(refused));
}

// Requests to complete an upload with the same parts are one operation, so that the object is stored once: not again
// when the first response was lost, and the object has been replaced since. With other parts it is another object.
void name_operation(const std::string& upload_id, const std::vector<PartClaim>& claims, node::Change& change) {
  Sha256 digest;
  digest.update(as_bytes(upload_id));
  for (const PartClaim& claim : claims) {
    const std::string line = "\n" + std::to_string(claim.number) + " " + claim.etag;
    digest.update(as_bytes(line));
  }
  const Id name = digest.finish();
  node::OperationId& operation = change.operation.emplace();
  static_assert(sizeof(name.bytes) >= sizeof(operation));
  std::copy_n(name.bytes.begin(), operation.size(), operation.begin());
  change.is_retry = true;
}

// Another request has committed the upload that the parts share, or the garbage collector has ended it. The next
// attempt gets another one.
bool has_upload_ended(const Error& error) { return error.is(Code::expired) && !error.is(Reason::key_expired); }

Reply explain_part(const Error& error) {
  return has_upload_ended(error) ? refuse(s3::kSlowDown, error) : explain(error, s3::kNoSuchUpload);
}

Task<Reply> join_parts(S3Request& request, Completion object, ObjectTarget& target) {
  auto known = [&object] { return object.labels; };
  Result<node::Inode> stored(Code::stale);
  for (ConflictLoop loop(request.client.env, ConflictLoop::kBrief); stored.is(Code::stale);) {
    Status again = co_await loop.next();
    if (!again.ok()) break;
    if (loop.calls() > 1) {
      Reply reply = co_await find_ranges(request, object);
      if (object.ranges.empty()) co_return reply;
    }
    // Hardly any bytes are stored.
    node::StoreOptions options = object_options(request.client, std::nullopt);
    options.attributes.xattrs = object.upload.metadata;
    name_operation(request.head.parameter_text("uploadId"), object.claims, options.change);
    ObjectWriter writer(request.client, request.memory, known);
    writer.use_target(target);
    writer.use_cipher(object.upload.cipher);
    writer.share_upload(object.upload.directory);
    stored = co_await writer.join(target.path(), object.ranges, std::move(options));
    if (!stored.ok() && has_upload_ended(stored.error())) stored = Code::stale;
  }
  if (stored.is(Code::not_found))
    co_return co_await find_completed(request, object.labels.etag, refuse(s3::kNoSuchUpload));
  if (!stored.ok()) co_return explain_store(stored.error(), target);
  (void)(co_await remove_upload(request.client, object.upload.directory)).ok();
  Reply reply = xml_reply(completed_xml(request, object.labels));
  describe_stored(request, target, *stored, reply.head);
  co_return reply;
}

// Finds the range of the object that x-amz-copy-source names, for a part. Without it, the reply says why.
Task<Reply> find_copied_range(S3Request& request, node::SourceRange& into, std::optional<ObjectCipher>& cipher) {
  auto name = copied_object(request.head, request.tenant);
  if (!name.ok()) co_return refuse(s3::kInvalidArgument, name.error());
  ObjectFile source;
  Reply refused = co_await find_object(request, std::move(*name), source);
  if (refused.error) co_return refuse(*refused.error, refused.message);
  if (source.inode.type != node::FileType::regular) co_return refuse(s3::kNoSuchKey);
  CO_RETURN_IF_REFUSED(unlock_object(request.encryption.source_key, source.inode, cipher));
  if (failed_condition(request.head, source.inode, "x-amz-copy-source-") != 0)
    co_return refuse(s3::kPreconditionFailed);
  into.path = source.path;
  into.version = source.inode.version;
  into.length = object_size(source.inode);
  const std::string_view wanted = request.head.header("x-amz-copy-source-range");
  if (wanted.empty()) co_return Reply();
  const auto ranges = read_ranges(wanted, UINT64_MAX, 1);
  if (!ranges || wanted.ends_with('-') || wanted.contains("=-"))
    co_return refuse(s3::kInvalidArgument, "x-amz-copy-source-range must be like bytes=0-9");
  // A part must not be shorter than the client believes.
  if (ranges->empty() || ranges->front().first + ranges->front().length > into.length)
    co_return refuse(s3::kInvalidRange, "the range ends behind the end of the object");
  into.offset = ranges->front().first;
  into.length = ranges->front().length;
  co_return Reply();
}

Task<Reply> store_copied_part(S3Request& request, const Upload& upload, unsigned number, HashedSource& hashed,
                              std::uint64_t size) {
  ObjectWriter writer(request.client, request.memory, [&hashed] { return hashed.labels(); });
  writer.read_from_files();
  writer.use_cipher(upload.cipher, number);
  writer.share_upload(upload.directory);
  const auto stored =
      co_await writer.store(part_path(upload.directory, number), hashed, object_options(request.client, size));
  if (!stored.ok()) co_return explain_part(stored.error());
  XmlWriter xml("CopyPartResult");
  xml.add("LastModified", iso_date(stored->attributes.modified)).add("ETag", "\"" + writer.labels().etag + "\"");
  if (const auto& checksum = hashed.labels().checksum) xml.add(checksum->element(), checksum->value);
  co_return xml_reply(xml.finish());
}

Task<Reply> copy_part(S3Request& request, const Upload& upload, unsigned number) {
  std::optional<ObjectCipher> source;
  node::SourceRange range;
  CO_RETURN_IF_REFUSED(co_await find_copied_range(request, range, source));
  StoreCopy store = [&](HashedSource& content) {
    return store_copied_part(request, upload, number, content, range.length);
  };
  co_return co_await copy_content(request, range, source, upload.algorithm, HttpResponse(), std::move(store));
}

}  // namespace

Task<Reply> create_upload(S3Request& request) {
  CO_ASSIGN_OR_EXPLAIN(const auto paths, paths_of_new(request), s3::kNoSuchKey);
  auto metadata = metadata_in(request.head);
  if (!metadata.ok()) co_return refuse_metadata(metadata.error());
  CO_RETURN_IF_REFUSED(apply_sse_s3(request, *metadata));
  if (const auto cipher = new_cipher(request))
    set_attribute(*metadata, text_attribute(kUploadKeyCheckAttribute, cipher->layout().key_check()));
  auto checksum = announced_checksum(request.head);
  if (!checksum.ok()) co_return refuse(s3::kInvalidRequest, checksum.error());
  set_attribute(*metadata, text_attribute(kUploadKeyAttribute, request.key));
  if (!request.lock.empty())
    set_attribute(*metadata, node::Xattr{std::string(kUploadLockAttribute), encode(request.lock)});
  if (!checksum->empty()) set_attribute(*metadata, text_attribute(kAnnouncedAttribute, *checksum));
  CO_ASSIGN_OR_EXPLAIN(const auto id, co_await new_upload_id(request, paths), s3::kNoSuchKey);
  CO_ASSIGN_OR_EXPLAIN(const auto directory, upload_directory(request, id), s3::kNoSuchKey);
  node::Attributes attributes{.mode = 0755, .xattrs = std::move(*metadata)};
  CO_EXPLAIN_IF_ERROR(co_await make_upload_directory(request, directory, std::move(attributes)), s3::kNoSuchBucket);
  XmlWriter xml("InitiateMultipartUploadResult");
  xml.add("Bucket", request.bucket_name).add("Key", request.key).add("UploadId", id);
  Reply reply = xml_reply(xml.finish());
  const std::size_t space = checksum->find(' ');
  if (space == std::string::npos) co_return reply;
  reply.head.add("x-amz-checksum-algorithm", std::string(request.head.header("x-amz-checksum-algorithm")));
  reply.head.add("x-amz-checksum-type", checksum->substr(space + 1));
  co_return reply;
}

Task<Reply> put_part(S3Request& request) {
  const unsigned number = part_number(request.head.parameter_text("partNumber"));
  if (number == 0) co_return refuse(s3::kInvalidArgument, "partNumber must be a number from 1 to 10000");
  CO_ASSIGN_OR_EXPLAIN(auto upload, co_await find_upload(request), s3::kNoSuchUpload);
  CO_RETURN_IF_REFUSED(unlock_upload(request, upload, true));
  if (!request.head.header("x-amz-copy-source").empty()) co_return co_await copy_part(request, upload, number);
  ObjectBody body(request.http, request.signatures);
  ObjectWriter writer(request.client, request.memory, [&body] { return body.labels(); });
  writer.use_cipher(upload.cipher, number);
  writer.share_upload(upload.directory);
  auto stored =
      co_await writer.store(part_path(upload.directory, number), body, object_options(request.client, body.size()));
  if (body.refused()) co_return refuse(*body.refused());
  if (!stored.ok()) co_return explain_part(stored.error());
  Reply reply;
  describe(writer.labels(), reply.head);
  co_return reply;
}

Task<Reply> complete_upload(S3Request& request) {
  ObjectBody body(request.http, request.signatures);
  // They describe the object.
  body.ignore_checksums();
  const std::size_t text_size = std::min<std::uint64_t>(body.size().value_or(kPartListMax), kPartListMax);
  BodyText document;
  CO_RETURN_IF_REFUSED(
      co_await read_body_text(body, request.client, request.memory, text_size, kPartListMax, document));
  auto claims = read_part_list(document.text);
  if (!claims.ok()) co_return refuse(s3::kMalformedXml);
  // Joining can take long.
  std::string().swap(document.text);
  document.memory.release();
  Completion object{.claims = std::move(*claims)};
  object.labels.etag = joined_etag(object.claims);
  auto upload = co_await find_upload(request);
  if (upload.is(Code::not_found))
    co_return co_await find_completed(request, object.labels.etag, refuse(s3::kNoSuchUpload));
  if (!upload.ok()) co_return explain(upload.error(), s3::kNoSuchUpload);
  object.upload = std::move(*upload);
  // As with AWS, only checksums need the key. Many clients do not send it otherwise.
  CO_RETURN_IF_REFUSED(unlock_upload(request, object.upload, !object.upload.algorithm.empty()));
  CO_ASSIGN_OR_EXPLAIN(auto paths, paths_of_new(request), s3::kNoSuchKey);
  request.lock = object.upload.lock;
  ObjectTarget target = target_of(request, std::move(paths), conditions_in(request.head));
  Reply found = co_await find_ranges(request, object);
  if (object.ranges.empty()) co_return found;
  std::uint64_t size = 0;
  for (const node::SourceRange& range : object.ranges) size += range.length;
  Task<Reply> join = join_parts(request, std::move(object), target);
  if (size <= kLongJoin) co_return co_await std::move(join);
  SlowResponse response(request.client.env, request.http);
  co_return co_await response.send(HttpResponse(), std::move(join));
}

Task<Reply> abort_upload(S3Request& request) {
  CO_ASSIGN_OR_EXPLAIN(auto upload, co_await find_upload(request), s3::kNoSuchUpload);
  CO_EXPLAIN_IF_ERROR(co_await remove_upload(request.client, upload.directory), s3::kNoSuchUpload);
  co_return Reply(204);
}

Task<Reply> list_parts(S3Request& request) {
  CO_ASSIGN_OR_EXPLAIN(auto upload, co_await find_upload(request), s3::kNoSuchUpload);
  CO_RETURN_IF_REFUSED(unlock_upload(request, upload, false));
  CO_ASSIGN_OR_EXPLAIN(auto parts, co_await read_parts(request, upload), s3::kNoSuchUpload);
  const unsigned after = part_number(request.head.parameter_text("part-number-marker"));
  const unsigned asked = part_number(request.head.parameter_text("max-parts"));
  const unsigned most = asked == 0 ? kUploadPage : std::min<unsigned>(asked, kUploadPage);
  XmlWriter xml("ListPartsResult");
  xml.add("Bucket", request.bucket_name)
      .add("Key", request.key)
      .add("UploadId", request.head.parameter_text("uploadId"));
  unsigned count = 0, last = after;
  auto part = parts.upper_bound(after);
  for (; part != parts.end() && count < most; ++part, ++count) {
    last = part->first;
    xml.open("Part").add("PartNumber", std::to_string(last)).add("ETag", "\"" + etag_of(part->second) + "\"");
    xml.add("Size", std::to_string(object_size(part->second)));
    xml.add("LastModified", iso_date(part->second.attributes.modified));
    if (const auto checksum = checksum_of(part->second)) xml.add(checksum->element(), checksum->value);
    xml.close();
  }
  xml.add("PartNumberMarker", std::to_string(after)).add("NextPartNumberMarker", std::to_string(last));
  xml.add("MaxParts", std::to_string(most)).add("IsTruncated", part == parts.end() ? "false" : "true");
  co_return xml_reply(xml.finish());
}

}  // namespace vnetfs::gateway
