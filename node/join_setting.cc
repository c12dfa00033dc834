#include "node/join_setting.h"

#include "base/disk.h"

namespace vnetfs::node {

Task<Result<net::JoinToken>> read_join_token(Env& env, const NodeOptions& options) {
  constexpr std::size_t kJoinFileMax = 16 * kKiB;
  if (options.join.empty() && options.create_in_file)
    co_return Error(Code::bad_config,
                    options.data +
                        " does not belong to a cluster. If it did before, mount its disk, or replace \"create\" "
                        "in the configuration file with \"join\". To create a new cluster, start the node once "
                        "with --create on the command line");
  if (options.join.empty())
    co_return Error(Code::bad_config,
                    options.data +
                        " does not belong to a cluster. If it did before, mount its disk, or join again with --join "
                        "FILE. Use --create or --standalone only for a new cluster");
  if (options.join.starts_with("vxjoin")) co_return net::JoinToken::parse(options.join);
  auto text = co_await read_file(env.disk(), options.join, kJoinFileMax);
  // A mistyped token must not appear in logs.
  const std::string name = !options.join.contains('/') ? "" : " " + options.join;
  if (!text.ok())
    co_return Error(Code::bad_config, "setting \"join\": cannot read the token file" + name + ": " +
                                          code_info(text.error().code()).text +
                                          ". 'vortex token create --command' on a member prints how to join");
  co_return net::JoinToken::parse(as_text(*text));
}

}  // namespace vnetfs::node
