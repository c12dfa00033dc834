#include "tools/import/source_object.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "net/http/uri.h"
#include "node/gateway/http/xml.h"
#include "node/gateway/objects/object_parts.h"
#include "node/gateway/s3/lock_settings.h"
#include "node/gateway/s3/s3_encryption.h"
#include "tools/import/canned_acl.h"

namespace vnetfs::importer {

namespace {

constexpr std::size_t kMd5Digits = 32, kPartsFoundAtOnce = 8;
constexpr unsigned kBreaksInRowMax = 5;

bool begins_with_md5(std::string_view etag) {
  return std::min(etag.find_first_not_of("0123456789abcdef"), etag.size()) == kMd5Digits;
}

}  // namespace

s3_client::Request SourceObject::request_for(std::string method) const {
  s3_client::Request request = job_.source.for_object(std::move(method), listed_.key);
  if (job_.with_versions) request.query.push_back({"versionId", listed_.version});
  return request;
}

Task<Status> SourceObject::send(std::string method) {
  exchange_.reset();
  s3_client::Request request = request_for(std::move(method));
  const std::string from = std::to_string(offset_) + "-";
  if (offset_ > 0) request.headers.push_back({"range", "bytes=" + from});
  request.headers.push_back({"x-amz-checksum-mode", "ENABLED"});
  // Then the response has the tags, which saves a request.
  if (job_.source_is_minio) request.headers.push_back({"x-amz-tagging-directive", "ACCESS"});
  Result<http::Exchange> opened = co_await job_.source.client().open(request);
  const Error changed(Code::failed, "it was changed or removed in the source meanwhile");
  if (!opened.ok()) co_return opened.is(Code::not_found) ? changed : opened.error();
  const http::Response& response = exchange_.emplace(std::move(*opened)).response();
  if (listed_.size > 0 && !gateway::lists_etag(response.header("etag"), listed_.etag)) co_return changed;
  if ((response.length && *response.length != listed_.size - offset_) ||
      (offset_ > 0 && !response.header("content-range").starts_with("bytes " + from)))
    co_return Error(Code::damaged, "the source sends another size or range than expected");
  co_return Status();
}

Task<Status> SourceObject::read_tags() {
  s3_client::Request request = request_for("GET");
  request.query.push_back({"tagging", ""});
  CO_ASSIGN_OR_RETURN(const http::Response response, co_await job_.source.client().send(request));
  CO_ASSIGN_OR_RETURN(const http::HttpFields tags, gateway::read_tag_set(response.text));
  if (!tags.empty())
    gateway::set_attribute(metadata_, gateway::text_attribute(gateway::kTagsAttribute, gateway::tags_text(tags)));
  co_return Status();
}

Task<Status> SourceObject::read_acl() {
  s3_client::Request request = request_for("GET");
  request.query.push_back({"acl", ""});
  const Result<http::Response> response = co_await job_.source.client().send(request);
  if (response.is(Code::unsupported)) job_.with_acls = false;
  if (response.is(Code::permission_denied)) differences_.push_back("the access control list may not be read");
  if (response.is(Code::unsupported) || response.is(Code::permission_denied)) co_return Status();
  CO_RETURN_IF_ERROR(response);
  const CannedAcl acl = CannedAcl::of(response->text);
  if (!acl.name.empty()) gateway::set_attribute(metadata_, gateway::text_attribute(gateway::kAclAttribute, acl.name));
  if (acl.loses_grants || (!acl.name.empty() && !job_.has_public_acl))
    differences_.push_back("the access control list grants less here; use a bucket policy");
  co_return Status();
}

void SourceObject::note_storage(const http::HttpRequest& head) {
  const std::string_view name = head.header(gateway::kStorageClassHeader);
  if (!name.empty() && name != gateway::kStandardClass && !job_.classes.contains(node::class_of_s3(name)))
    differences_.push_back("the storage class is only a label, since the cluster has no such disk class or tier");
  if (head.header("x-amz-server-side-encryption").empty()) return;
  if (job_.cluster_encrypts()) {
    gateway::set_attribute(metadata_, gateway::text_attribute(gateway::kSseS3Attribute, gateway::kAes256));
  } else {
    differences_.push_back("encrypted in the source, but this cluster does not require encrypted disks");
  }
}

Task<Status> SourceObject::find_part(std::size_t index) {
  s3_client::Request request = request_for("HEAD");
  request.query.push_back({"partNumber", std::to_string(index + 1)});
  CO_ASSIGN_OR_RETURN(const http::Response response, co_await job_.source.client().send(request));
  if (http::parse_number(response.header("x-amz-mp-parts-count")) != parts_.size()) co_return Code::unsupported;
  parts_[index].size = std::min(response.length.value_or(0), listed_.size);
  co_return Status();
}

// The ETag of an upload in parts is the MD5 of their MD5s, so it takes their sizes to verify it.
Task<Status> SourceObject::find_parts() {
  const std::uint64_t count = http::parse_number(listed_.etag.substr(kMd5Digits + 1)).value_or(0);
  parts_.resize(count <= gateway::kPartsMax ? count : 0);
  BoundedTasks requests(job_.cluster.env.loop(), kPartsFoundAtOnce);
  for (std::size_t i = 0; i < parts_.size() && requests.ok(); ++i) co_await requests.start(find_part(i));
  const Status found = co_await requests.join();
  if (!found.ok() && code_info(found.error().code()).retry_may_help) co_return found;
  std::uint64_t size = 0;
  for (const gateway::PartChecksum& part : parts_) size += part.size;
  if (!found.ok() || size != listed_.size) parts_.clear();
  co_return Status();
}

Task<Status> SourceObject::open(std::string method) {
  const bool has_md5 = method == "GET" && begins_with_md5(listed_.etag), in_parts = listed_.etag.size() > kMd5Digits;
  if (has_md5 && in_parts) CO_RETURN_IF_ERROR(co_await find_parts());
  CO_RETURN_IF_ERROR(co_await send(std::move(method)));
  const http::HttpRequest head{.headers = exchange_->response().headers};
  CO_ASSIGN_OR_RETURN(metadata_, gateway::metadata_in(head));
  if (head.header("x-amz-tagging").empty() && http::parse_number(head.header("x-amz-tagging-count")) > 0u)
    CO_RETURN_IF_ERROR(co_await read_tags());
  if (job_.with_acls) CO_RETURN_IF_ERROR(co_await read_acl());
  note_storage(head);
  CO_ASSIGN_OR_RETURN(lock_, gateway::lock_in_headers(head, 0));
  if (lock_.legal_hold == false) lock_.legal_hold.reset();
  // An object that is older than the default retention must not get it here.
  if (job_.source_locks && !lock_.retention) lock_.retention.emplace();
  for (const http::HttpField& field : head.headers)
    if (http::is_checksum(field.name)) checksum_ = {field.name.substr(field.name.rfind('-') + 1), field.value};
  const std::string_view encryption = head.header("x-amz-server-side-encryption");
  const bool is_digest = encryption.empty() || (encryption == "AES256" && !(in_parts && job_.source_is_minio));
  if (has_md5 && in_parts != parts_.empty() && is_digest && !job_.options.ignores_etags) begin_part();
  co_return Status();
}

gateway::ContentLabels SourceObject::labels() const { return {listed_.etag, checksum_, gateway::parts_text(parts_)}; }

void SourceObject::begin_part() {
  md5_ = digests_.emplace(job_.cluster.env).add(http::make_md5());
  part_end_ += parts_.empty() ? listed_.size : parts_[parts_begun_++].size;
}

Task<Status> SourceObject::end_part() {
  CO_RETURN_IF_ERROR(co_await digests_->flush());
  ByteVector digest = std::exchange(md5_, nullptr)->finish();
  part_digests_.insert(part_digests_.end(), digest.begin(), digest.end());
  if (parts_begun_ < parts_.size()) {
    begin_part();
    co_return Status();
  }
  if (!parts_.empty()) {
    const auto of_parts = http::make_md5();
    of_parts->update(part_digests_);
    digest = of_parts->finish();
  }
  if (listed_.etag.starts_with(to_hex(digest))) co_return Status();
  co_return Error(Code::damaged, "the content that the source has sent does not match its ETag");
}

Task<Status> SourceObject::receive() {
  for (unsigned breaks = 0;; ++breaks) {
    Result<ByteView> bytes = co_await exchange_->read();
    if (bytes.ok() && bytes->size() > listed_.size - offset_)
      co_return Error(Code::damaged, "the source sends more bytes than it has listed");
    if (bytes.ok() && bytes->empty() && offset_ < listed_.size) bytes = Error(Code::closed, "the content is truncated");
    if (bytes.ok()) unread_ = *bytes;
    if (bytes.ok() || offset_ == listed_.size) co_return Status();
    if (breaks == kBreaksInRowMax || !code_info(bytes.error().code()).retry_may_help) co_return bytes.error();
    CO_RETURN_IF_ERROR(co_await send("GET"));
  }
}

Task<Result<node::Piece>> SourceObject::read(MutableBytes into) {
  while (md5_ && offset_ == part_end_) CO_RETURN_IF_ERROR(co_await end_part());
  if (unread_.empty()) CO_RETURN_IF_ERROR(co_await receive());
  const node::Piece piece{
      std::min<std::uint64_t>({into.size(), unread_.size(), md5_ ? part_end_ - offset_ : UINT64_MAX})};
  std::copy_n(unread_.begin(), piece.bytes, into.begin());
  unread_ = unread_.subspan(piece.bytes);
  offset_ += piece.bytes;
  job_.progress.moved(piece.bytes);
  if (md5_) CO_RETURN_IF_ERROR(co_await digests_->update(into.first(piece.bytes)));
  co_return piece;
}

}  // namespace vnetfs::importer
