#include "tools/bench/s3_workload.h"

#include <algorithm>
#include <deque>

#include "base/codec.h"
#include "net/s3/listing.h"

namespace vnetfs::s3_client {

namespace {

using remote::Load;
using remote::Pattern;
using remote::scrambled;
using remote::WorkloadRun;

constexpr std::uint64_t kUploadPartSize = 8 * kMiB;
constexpr std::uint64_t kPreparingClients = 32;
// The sizes of s3-mixed are the given one, its half, its quarter, and so on.
constexpr std::uint64_t kMixedSizes = 13;

std::string key_of(KeyShape shape, std::uint64_t object) {
  const std::string name = to_hex(encode(scrambled(object)));
  if (shape == KeyShape::flat) return name;
  if (shape == KeyShape::own) return name + "/data";
  if (shape == KeyShape::tens)
    return std::to_string(object / 10 % 50) + "/" + std::to_string(object / 500) + "/" + name;
  std::string key;
  for (std::size_t i = 0; i < name.size(); i += 2) key.append(name, i, 2).push_back('/');
  return key + "data";
}

Error wrong_response(const Request& request, const std::string& what) {
  return Error(Code::damaged, request.method + " " + request.path + ": " + what);
}

// A single run of a workload. Objects have numbers, from which their keys, sizes and stamps follow.
class S3Run {
 public:
  using Operation = Task<Status> (S3Run::*)(Client& client, std::uint64_t index);
  struct Kind {
    const char* name;
    Operation operation;
    std::uint64_t size, count, clients;
    std::uint64_t prepared_max;  // objects that are stored before the measurement; at most `count`
  };
  static const std::vector<Kind> kKinds;

  S3Run(Env& env, WorkloadOptions options, const Kind& kind)
      : env_(env),
        options_(std::move(options)),
        kind_(kind),
        prefix_((options_.prefix.empty() ? "bench-" + env.random().id().short_hex() : options_.prefix) + "/"),
        prepared_(options_.filled > 0 ? options_.filled
                                      : std::min(options_.count.value_or(kind.count), kind.prepared_max)),
        load_(env, options_, kind.clients),
        pattern_(env.random()),
        objects_(options_.filled) {
    for (std::size_t i = 0; i < std::max(load_.clients(), kPreparingClients); ++i)
      clients_.emplace_back(env, options_.endpoints[i % options_.endpoints.size()], options_.credentials,
                            ClientOptions{{options_.timeout}, Duration(0), options_.signs_bodies});
  }

  Task<Result<WorkloadRun>> run();

 private:
  Load::Operation bound(Operation what) {
    return [this, what](std::uint64_t index, std::size_t client) { return (this->*what)(clients_[client], index); };
  }
  // The buckets get the objects in turn.
  std::string bucket_of(std::uint64_t object) const {
    return options_.buckets == 1 ? options_.bucket : options_.bucket + "-" + std::to_string(object % options_.buckets);
  }
  Request for_bucket(std::string method, std::uint64_t object, http::HttpFields query) const {
    return {{}, std::move(method), "/" + bucket_of(object), std::move(query)};
  }
  Request for_object(std::string method, std::uint64_t object) const {
    return {{}, std::move(method), "/" + bucket_of(object) + "/" + prefix_ + key_of(options_.shape, object)};
  }
  Request put_request(std::uint64_t object, std::uint64_t start, std::uint64_t length);
  std::uint64_t size_of(std::uint64_t object) const;
  std::vector<std::string> sorted_entries() const;

  // These take the number of an object.
  Task<Status> store(Client& client, std::uint64_t object);
  Task<Status> fetch(Client& client, std::uint64_t object);
  Task<Status> remove(Client& client, std::uint64_t object);
  Task<Status> remove_versions(Client& client, std::uint64_t object);
  // These take the number of an operation.
  Task<Status> put(Client& client, std::uint64_t) { return store(client, objects_++); }
  Task<Status> overwrite(Client& client, std::uint64_t index) { return store(client, index % prepared_); }
  Task<Status> get(Client& client, std::uint64_t index) { return fetch(client, index % prepared_); }
  Task<Status> head(Client& client, std::uint64_t index);
  Task<Status> list(Client& client, std::uint64_t index);
  Task<Status> multipart(Client& client, std::uint64_t index);
  Task<Status> mixed(Client& client, std::uint64_t index);

  Task<Status> upload_parts(Client& client, std::uint64_t object, std::string upload);
  Task<Status> open_bucket(std::uint64_t number);
  Task<Result<WorkloadRun>> measure();
  Task<Status> check_last_change();
  Task<Status> clean_up();

  Env& env_;
  const WorkloadOptions options_;
  const Kind kind_;
  const bool delimits_ = std::string_view(kind_.name).ends_with("delimiter");
  const std::string prefix_;
  const std::uint64_t prepared_;  // objects that exist when the measurement begins
  Load load_;
  const Pattern pattern_;
  std::deque<Client> clients_;
  std::uint64_t objects_;  // all objects that may exist have lower numbers
  std::vector<std::uint64_t> created_buckets_;
  bool versioned_ = false;                           // some bucket is
  std::vector<std::string> entries_;                 // what a listing must return
  std::pair<Client*, std::uint64_t> last_change_{};  // with the number of the object
};

const std::vector<S3Run::Kind> S3Run::kKinds = {
    {"s3-put", &S3Run::put, 4096, 5000, 64, 0},
    {"s3-overwrite", &S3Run::overwrite, 4096, 5000, 64, 1000},
    {"s3-get", &S3Run::get, 4096, 20'000, 64, 1000},
    {"s3-head", &S3Run::head, 4096, 20'000, 64, 1000},
    {"s3-delete", &S3Run::remove, 4096, 5000, 64, Load::kEndless},
    {"s3-list", &S3Run::list, 0, 5000, 1, Load::kEndless},
    {"s3-list-delimiter", &S3Run::list, 0, 5000, 1, Load::kEndless},
    {"s3-multipart", &S3Run::multipart, 64 * kMiB, 8, 4, 0},
    {"s3-mixed", &S3Run::mixed, 4 * kMiB, 2000, 32, 200},
};

std::uint64_t S3Run::size_of(std::uint64_t object) const {
  return options_.size.value_or(kind_.size) >> (kind_.operation == &S3Run::mixed ? object % kMixedSizes : 0);
}

// The random shift makes small objects, and the versions of one object, differ in more than their stamps.
Request S3Run::put_request(std::uint64_t object, std::uint64_t start, std::uint64_t length) {
  Request request = for_object("PUT", object);
  request.length = length;
  request.source = [this, object, start, shift = env_.random().below(Pattern::kSize)](MutableBytes into,
                                                                                      std::uint64_t offset) {
    pattern_.fill(into, scrambled(object), start + offset, shift);
  };
  return request;
}

Task<Status> S3Run::store(Client& client, std::uint64_t object) {
  const Request request = put_request(object, 0, size_of(object));
  CO_RETURN_IF_ERROR(co_await client.send(request));
  load_.add_bytes(request.length);
  last_change_ = {&client, object};
  co_return Status();
}

Task<Status> S3Run::fetch(Client& client, std::uint64_t object) {
  const std::uint64_t size = size_of(object);
  std::uint64_t received = 0;
  Request request = for_object("GET", object);
  request.sink = [&](ByteView bytes, std::uint64_t offset) -> Status {
    received += bytes.size();
    if (received > size) return Error(Code::damaged, "the object has the wrong size");
    if (!Pattern::has_stamps(bytes, scrambled(object), offset)) return Error(Code::damaged, "the content is wrong");
    return Status();
  };
  CO_RETURN_IF_ERROR(co_await client.send(request));
  if (received != size) co_return wrong_response(request, "the object has the wrong size");
  load_.add_bytes(size);
  co_return Status();
}

Task<Status> S3Run::remove(Client& client, std::uint64_t object) {
  const Request request = for_object("DELETE", object);
  CO_RETURN_IF_ERROR(co_await client.send(request));
  last_change_ = {&client, object};
  co_return Status();
}

Task<Status> S3Run::remove_versions(Client& client, std::uint64_t object) {
  const Request listing =
      for_bucket("GET", object, {{"versions", ""}, {"prefix", prefix_ + key_of(options_.shape, object)}});
  Request request = for_object("DELETE", object);
  for (bool more = true; more;) {
    CO_ASSIGN_OR_RETURN(const Response page, co_await client.send(listing));
    const std::vector<std::string_view> versions = xml_elements(page.text, "VersionId");
    for (const std::string_view version : versions) {
      request.query = {{"versionId", xml_unescaped(version)}};
      CO_RETURN_IF_ERROR(co_await client.send(request));
    }
    more = !versions.empty() && xml_text(page.text, "IsTruncated") == "true";
  }
  co_return Status();
}

Task<Status> S3Run::head(Client& client, std::uint64_t index) {
  const Request request = for_object("HEAD", index % prepared_);
  CO_ASSIGN_OR_RETURN(const Response response, co_await client.send(request));
  if (response.length != size_of(index % prepared_)) co_return wrong_response(request, "the object has the wrong size");
  co_return Status();
}

std::vector<std::string> S3Run::sorted_entries() const {
  std::vector<std::string> entries;
  for (std::uint64_t object = 0; object < prepared_; ++object) {
    const std::string key = key_of(options_.shape, object);
    entries.push_back(prefix_ + (delimits_ ? key.substr(0, std::min(key.find('/'), key.size()) + 1) : key));
  }
  std::sort(entries.begin(), entries.end());
  entries.erase(std::unique(entries.begin(), entries.end()), entries.end());
  return entries;
}

// Lists all objects. No shape has keys and prefixes on the same level, so a page need not be merged.
Task<Status> S3Run::list(Client& client, std::uint64_t) {
  std::size_t seen = 0;
  Request request = for_bucket("GET", 0, {{"list-type", "2"}, {"prefix", prefix_}});
  if (delimits_) request.query.push_back({"delimiter", "/"});
  const http::HttpFields first_query = request.query;
  for (bool more = true; more;) {
    CO_ASSIGN_OR_RETURN(const Response page, co_await client.send(request));
    std::vector<std::string_view> entries = xml_elements(page.text, "Key");
    for (const std::string_view group : xml_elements(page.text, "CommonPrefixes"))
      for (const std::string_view prefix : xml_elements(group, "Prefix")) entries.push_back(prefix);
    for (const std::string_view entry : entries) {
      if (seen == entries_.size() || xml_unescaped(entry) != entries_[seen])
        co_return wrong_response(request, "entry " + std::to_string(seen + 1) + " of the listing should be " +
                                              (seen == entries_.size() ? "absent" : entries_[seen]) +
                                              " (are there other objects with this prefix?)");
      ++seen;
    }
    const http::HttpField token{"continuation-token", xml_text(page.text, "NextContinuationToken")};
    more = xml_text(page.text, "IsTruncated") == "true" && !token.value.empty() && token != request.query.back();
    request.query = first_query;
    request.query.push_back(token);
  }
  if (seen < entries_.size()) co_return wrong_response(request, "the listing ends before " + entries_[seen]);
  load_.add_entries(seen);
  co_return Status();
}

Task<Status> S3Run::upload_parts(Client& client, std::uint64_t object, std::string upload) {
  const std::uint64_t size = size_of(object);
  std::string parts;
  for (std::uint64_t start = 0; start < size || start == 0; start += kUploadPartSize) {
    const std::string number = std::to_string(start / kUploadPartSize + 1);
    Request part = put_request(object, start, std::min(kUploadPartSize, size - start));
    part.query = {{"partNumber", number}, {"uploadId", upload}};
    CO_ASSIGN_OR_RETURN(const Response stored, co_await client.send(part));
    parts +=
        "<Part><PartNumber>" + number + "</PartNumber><ETag>" + std::string(stored.header("etag")) + "</ETag></Part>";
  }
  Request request = for_object("POST", object);
  request.query = {{"uploadId", upload}};
  request.set_body("<CompleteMultipartUpload>" + parts + "</CompleteMultipartUpload>");
  CO_ASSIGN_OR_RETURN(const Response done, co_await client.send(request));
  // This request can fail after the status 200.
  if (xml_text(done.text, "ETag").empty()) co_return wrong_response(request, "the upload was not completed");
  load_.add_bytes(size);
  last_change_ = {&client, object};
  co_return Status();
}

Task<Status> S3Run::multipart(Client& client, std::uint64_t) {
  const std::uint64_t object = objects_++;
  Request request = for_object("POST", object);
  request.query = {{"uploads", ""}};
  CO_ASSIGN_OR_RETURN(const Response begun, co_await client.send(request));
  const std::string upload = xml_text(begun.text, "UploadId");
  if (upload.empty()) co_return wrong_response(request, "the response names no upload");
  const Status uploaded = co_await upload_parts(client, object, upload);
  if (uploaded.ok()) co_return uploaded;
  request.method = "DELETE";
  request.query = {{"uploadId", upload}};
  [[maybe_unused]] const Result<Response> aborted = co_await client.send(request);
  co_return uploaded;
}

// 60% GET, 20% HEAD, 20% PUT of new objects.
Task<Status> S3Run::mixed(Client& client, std::uint64_t index) {
  if (index % 5 == 0) return put(client, index);
  return index % 5 == 1 ? head(client, scrambled(index)) : get(client, scrambled(index));
}

// Versioning cannot be switched off again, so it is enabled only for a new bucket.
Task<Status> S3Run::open_bucket(std::uint64_t number) {
  Client& client = clients_.front();
  Request versioning = for_bucket("GET", number, {{"versioning", ""}});
  const Result<Response> found = co_await client.send(versioning);
  const bool versioned = found.ok() ? xml_text(found->text, "Status") == "Enabled" : options_.versioned;
  versioned_ = versioned_ || versioned;
  if (options_.versioned && !versioned)
    co_return Error(Code::invalid_argument, "the bucket " + bucket_of(number) + " has no versioning (use a new one)");
  if (found.ok()) co_return Status();
  if (!found.is(Code::bad_config) && !found.is(Code::not_found)) co_return found.error();
  const Request create = for_bucket("PUT", number, {});
  CO_RETURN_IF_ERROR(co_await client.send(create));
  created_buckets_.push_back(number);
  versioning.method = "PUT";
  versioning.set_body("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
  if (options_.versioned) CO_RETURN_IF_ERROR(co_await client.send(versioning));
  co_return Status();
}

// Asks the server that has made the change, since some stores pass changes on after the response.
Task<Status> S3Run::check_last_change() {
  if (last_change_.first == nullptr) co_return Status();
  const Status found = co_await fetch(*last_change_.first, last_change_.second);
  if (kind_.operation != &S3Run::remove) co_return found;
  if (found.ok()) co_return wrong_response(for_object("DELETE", last_change_.second), "the object still exists");
  co_return found.is(Code::not_found) ? Status() : found;
}

Task<Result<WorkloadRun>> S3Run::measure() {
  if (kind_.operation == &S3Run::list && options_.buckets > 1)
    co_return Error(Code::invalid_argument, "a listing uses a single bucket");
  for (std::uint64_t number = 0; number < options_.buckets; ++number) CO_RETURN_IF_ERROR(co_await open_bucket(number));
  CO_RETURN_IF_ERROR(co_await load_.run(bound(&S3Run::put), prepared_ - objects_, kPreparingClients));
  last_change_ = {};
  std::uint64_t count = options_.count.value_or(options_.seconds ? Load::kEndless : kind_.count);
  if (kind_.operation == &S3Run::remove) count = std::min(options_.count.value_or(prepared_), prepared_);
  if (kind_.operation == &S3Run::list) {
    entries_ = sorted_entries();
    // Unless the keys exist already, `count` is their number.
    if (options_.filled == 0 || !options_.count) count = options_.seconds ? Load::kEndless : load_.clients();
  }
  CO_ASSIGN_OR_RETURN(const WorkloadRun figures, co_await load_.measure(bound(kind_.operation), count));
  CO_RETURN_IF_ERROR(co_await check_last_change());
  co_return figures;
}

Task<Status> S3Run::clean_up() {
  const Load::Operation remove_own = [this](std::uint64_t index, std::size_t client) {
    const std::uint64_t object = options_.filled + index;
    return versioned_ ? remove_versions(clients_[client], object) : remove(clients_[client], object);
  };
  CO_RETURN_IF_ERROR(co_await load_.run(remove_own, objects_ - options_.filled, kPreparingClients));
  for (const std::uint64_t number : created_buckets_) {
    const Request request = for_bucket("DELETE", number, {});
    CO_RETURN_IF_ERROR(co_await clients_.front().send(request));
  }
  co_return Status();
}

Task<Result<WorkloadRun>> S3Run::run() {
  Result<WorkloadRun> figures = co_await measure();
  Status removed;
  if (!options_.keep) removed = co_await clean_up();
  if (removed.ok() || (!figures.ok() && objects_ == options_.filled)) co_return figures;
  const Error& first = figures.ok() ? removed.error() : figures.error();
  co_return Error(first.code(),
                  std::string(first.message()) + "; objects may remain below " + options_.bucket + "/" + prefix_);
}

}  // namespace

Result<KeyShape> parse_key_shape(std::string_view name) {
  if (name == "flat") return KeyShape::flat;
  if (name == "tens") return KeyShape::tens;
  if (name == "own") return KeyShape::own;
  if (name == "deep") return KeyShape::deep;
  return Error(Code::invalid_argument,
               "unknown shape of keys '" + std::string(name) + "': expected flat, tens, own or deep");
}

std::vector<std::string> workloads() {
  std::vector<std::string> names;
  for (const S3Run::Kind& kind : S3Run::kKinds) names.emplace_back(kind.name);
  return names;
}

Task<Result<WorkloadRun>> run_workload(Env& env, WorkloadOptions options) {
  const auto kind = std::ranges::find(S3Run::kKinds, options.workload, &S3Run::Kind::name);
  if (kind == S3Run::kKinds.end())
    co_return Error(Code::invalid_argument, "unknown workload '" + options.workload + "'");
  S3Run run(env, std::move(options), *kind);
  co_return co_await run.run();
}

}  // namespace vnetfs::s3_client
