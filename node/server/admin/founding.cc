#include "node/server/admin/founding.h"

#include "node/model/access/access_key.h"
#include "node/server/namespace/namespace.h"

namespace vnetfs::node {

Task<Status> save_founding(Env& env, std::string path, const Cipher* cipher, net::Login login,
                           std::vector<std::string> buckets) {
  if (!login.name.empty() && login.password.empty()) login.password = s3_secret_of(net::Secret::random(env.random()));
  const Founding founding{net::Secret::random(env.random()), std::move(login), std::move(buckets)};
  ByteVector bytes = add_frame(kCredentialFrame, encode(founding), cipher);
  co_return co_await replace_file(env.disk(), std::move(path), std::move(bytes));
}

Task<Result<Founding>> load_founding(Env& env, std::string path, const Cipher* cipher) {
  constexpr std::size_t kFileMax = 64 * kKiB;
  CO_ASSIGN_OR_RETURN(const ByteVector framed, co_await read_file(env.disk(), path, kFileMax));
  auto bytes = open_frame(kCredentialFrame, framed, cipher);
  if (!bytes.ok()) co_return std::move(bytes).error().with_context(path);
  co_return decode<Founding>(*bytes);
}

Task<Status> create_first_buckets(const Founding& founding, Namespace& names, Duration timeout) {
  const Attributes attributes{.mode = 0755};
  Change change;
  change.timeout = timeout;
  for (const std::string& bucket : founding.buckets)
    CO_RETURN_IF_ERROR(co_await names.mkdir_all(Caller::root(), "/" + bucket, attributes, change));
  co_return Status();
}

}  // namespace vnetfs::node
