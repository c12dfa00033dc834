// Operations on buckets, except listing their objects.
#include <algorithm>
#include <charconv>
#include <set>

#include "base/join_or_cancel.h"
#include "tools/gateway/dates.h"
#include "tools/gateway/implied_directories.h"
#include "tools/gateway/key_walk.h"
#include "tools/gateway/object_body.h"
#include "tools/gateway/object_path.h"
#include "tools/gateway/s3_listing.h"
#include "tools/gateway/s3_request.h"
#include "tools/gateway/xml.h"

namespace vnetfs::gateway {

namespace {

constexpr std::uint32_t kBucketPage = 1000;
constexpr std::size_t kDeleteListMax = 1000;
constexpr std::size_t kDeleteBodyMax = 4 * kMiB;
constexpr std::size_t kDeletesAtOnce = 16;

struct Bucket {
  std::string name;
  std::int64_t created = 0;
};

// The buckets that a key can use without reading the root.
std::set<std::string> granted_buckets(const net::AccessRights* rights) {
  std::set<std::string> names;
  const auto* known = dynamic_cast<const node::Rights*>(rights);
  if (!known) return names;
  for (const node::AccessRule& rule : known->rules()) {
    const std::string name = rule.prefix.substr(1, rule.prefix.find('/', 1) - 1);
    if (!name.empty()) names.insert(name);
  }
  return names;
}

Task<Result<std::vector<Bucket>>> find_buckets(S3Request& at) {
  std::vector<Bucket> buckets;
  auto add = [&buckets](std::string name, const node::Inode& inode) {
    if (inode.type != node::FileType::directory) return;
    Bucket& bucket = buckets.emplace_back();
    bucket.name = std::move(name);
    bucket.created = inode.attributes.born;
  };
  std::string after;
  while (true) {
    auto page = co_await at.client.names.list("/", after, kBucketPage, at.client.timeout);
    if (page.is(Code::permission_denied)) break;
    if (!page.ok()) co_return page.error();
    for (const auto& named : page->entries) add(named.name, named.inode);
    if (!page->more || page->entries.empty()) co_return buckets;
    after = page->entries.back().name;
  }
  for (const std::string& name : granted_buckets(at.rights.get())) {
    auto inode = co_await at.client.names.stat("/" + name, true, at.client.timeout);
    if (inode.ok()) add(name, *inode);
  }
  co_return buckets;
}

// One of several deletions.
Task<void> delete_one(S3Request& at, std::string key, std::optional<Reply>& refused, Permit) {
  Status removed = co_await remove_object(at.client, at.bucket, std::move(key), node::Precondition());
  if (!removed.ok()) refused = explain(removed.error(), s3::kNoSuchBucket);
}

}  // namespace

Task<Reply> list_buckets(S3Request& at) {
  auto buckets = co_await find_buckets(at);
  if (!buckets.ok()) co_return explain(buckets.error(), s3::kNoSuchBucket);
  const std::string *prefix = at.request.parameter("prefix"), *after = at.request.parameter("continuation-token"),
                    *most = at.request.parameter("max-buckets");
  std::erase_if(*buckets, [prefix, after](const Bucket& one) {
    return (prefix && !one.name.starts_with(*prefix)) || (after && one.name <= *after);
  });
  std::ranges::sort(*buckets, {}, &Bucket::name);
  std::size_t max = buckets->size();
  if (most) std::from_chars(most->data(), most->data() + most->size(), max);
  const bool more = max > 0 && max < buckets->size();
  if (more) buckets->resize(max);
  XmlWriter xml("ListAllMyBucketsResult");
  xml.open("Owner").add("ID", "vortex").add("DisplayName", "vortex").close().open("Buckets");
  for (const Bucket& bucket : *buckets)
    xml.open("Bucket").add("Name", bucket.name).add("CreationDate", iso_date(bucket.created)).close();
  xml.close();
  if (prefix) xml.add("Prefix", *prefix);
  if (more) xml.add("ContinuationToken", buckets->back().name);
  co_return xml_reply(xml.finish());
}

Task<Reply> create_bucket(S3Request& at) {
  if (!is_bucket_name(at.bucket)) co_return refuse(s3::kInvalidBucketName);
  node::Attributes attributes;
  attributes.mode = 0755;
  const std::string_view acl = at.request.header("x-amz-acl");
  if (!acl.empty() && acl != "private") co_return refuse(s3::kNoAcls);
  auto made = co_await at.client.names.make_directory("/" + at.bucket, false, std::move(attributes), at.client.timeout);
  if (made.is(Code::exists)) co_return refuse(s3::kBucketAlreadyOwnedByYou);
  if (!made.ok()) co_return explain(made.error(), s3::kNoSuchBucket);
  Reply reply;
  reply.head.add("Location", "/" + at.bucket);
  co_return reply;
}

Task<Reply> head_bucket(S3Request& at) {
  auto path = path_of_bucket(at.bucket);
  if (!path.ok()) co_return refuse(s3::kNoSuchBucket);
  auto inode = co_await at.client.names.stat(std::move(*path), true, at.client.timeout);
  if (!inode.ok()) co_return explain(inode.error(), s3::kNoSuchBucket);
  if (inode->type != node::FileType::directory) co_return refuse(s3::kNoSuchBucket);
  Reply reply;
  reply.head.add("x-amz-bucket-region", "us-east-1");
  co_return reply;
}

Task<Reply> delete_bucket(S3Request& at) {
  auto path = path_of_bucket(at.bucket);
  if (!path.ok()) co_return refuse(s3::kNoSuchBucket);
  BucketReader directories(at.client, *path);
  KeyWalk::Terms terms;
  terms.page = 2;
  KeyWalk walk(directories, std::move(terms));
  auto first = co_await walk.next();
  if (!first.ok()) co_return explain(first.error(), s3::kNoSuchBucket);
  if (*first) co_return refuse(s3::kBucketNotEmpty);
  const std::string uploads = *path + "/" + std::string(kUploadsDirectory);
  auto abandoned = co_await at.client.names.remove_tree(uploads, at.client.timeout);
  const bool none = abandoned.is(Code::not_found) || abandoned.is(Code::not_directory);
  if (!abandoned.ok() && !none) co_return explain(abandoned.error(), s3::kNoSuchBucket);
  Status removed = co_await remove_empty_bucket(at.client, std::move(*path));
  if (removed.is(Code::not_empty)) co_return refuse(s3::kBucketNotEmpty);
  if (!removed.ok()) co_return explain(removed.error(), s3::kNoSuchBucket);
  co_return Reply(204);
}

Task<Reply> delete_objects(S3Request& at) {
  ObjectBody body(at.http, at.signatures);
  const std::size_t size = std::min<std::uint64_t>(body.size().value_or(kDeleteBodyMax), kDeleteBodyMax);
  auto memory = co_await at.limits.acquire(at.client, at.limits.texts, size);
  if (!memory.ok()) co_return explain(memory.error(), s3::kNoSuchBucket);
  auto text = co_await body.read_text(kDeleteBodyMax);
  if (body.refused()) co_return refuse(*body.refused());
  if (!text.ok()) co_return already_sent();
  auto list = read_delete_list(*text);
  if (!list.ok() || list->keys.size() > kDeleteListMax) co_return refuse(s3::kMalformedXml);
  std::vector<std::optional<Reply>> refused(list->keys.size());
  Loop& loop = at.client.env.loop();
  Semaphore window(loop, kDeletesAtOnce);
  TaskGroup group(loop);
  for (std::size_t i = 0; i < refused.size(); ++i) {
    auto permit = co_await window.acquire(1);
    if (!permit.ok()) break;
    group.spawn(delete_one(at, list->keys[i], refused[i], std::move(*permit)));
  }
  co_await join_or_cancel(group);
  XmlWriter xml("DeleteResult");
  for (std::size_t i = 0; i < refused.size(); ++i) {
    const std::string& key = list->keys[i];
    if (refused[i]) {
      xml.open("Error")
          .add("Key", key)
          .add("Code", refused[i]->error->code)
          .add("Message", refused[i]->message)
          .close();
    } else if (!list->quiet) {
      xml.open("Deleted").add("Key", key).close();
    }
  }
  co_return xml_reply(xml.finish());
}

}  // namespace vnetfs::gateway
