#include "tools/commands/quota_commands.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "node/client/remote/remote_quotas.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"

namespace vnetfs {

namespace {

using node::kUnlimited;
using remote::Attempt;
using remote::Remote;
using QuotaReports = std::vector<net::QuotaReport>;

nlohmann::json number_if(bool known, std::uint64_t number) { return known ? nlohmann::json(number) : nlohmann::json(); }

void print_quotas(const QuotaReports& quotas, cli::Output& out) {
  nlohmann::json all = nlohmann::json::array();
  TextTable table{">USED", ">LIMIT", ">FILES", ">FILE LIMIT", "DIRECTORY"};
  for (const net::QuotaReport& quota : quotas) {
    const bool bytes = quota.bytes_max != kUnlimited, files = quota.files_max != kUnlimited;
    all.push_back({{"path", quota.path},
                   {"bytes", number_if(quota.counted, quota.bytes)},
                   {"bytes_max", number_if(bytes, quota.bytes_max)},
                   {"files", number_if(quota.counted, quota.files)},
                   {"files_max", number_if(files, quota.files_max)}});
    table.row({quota.counted ? human_size(quota.bytes) : "?", bytes ? human_size(quota.bytes_max) : "none",
               quota.counted ? std::to_string(quota.files) : "?", files ? std::to_string(quota.files_max) : "none",
               remote::printable(quota.path)});
  }
  out.text(table.to_text());
  out.put("quotas", all);
}

Task<Result<QuotaReports>> read_quotas(Remote& from, std::string path) {
  auto quotas = co_await node::get_quotas(from.files, path, false, from.timeout);
  if (!quotas.ok()) co_return from.failed(Attempt::read, path, quotas.error());
  co_return quotas;
}

Error not_changed(Remote& at, const std::string& path, const Error& error) {
  // No lesser key would do, whichever right the message names.
  if (error.is(Code::permission_denied)) return at.with_hint(error, remote::administration_hint(error.code()));
  if (!error.is(Code::not_directory)) return at.failed(Attempt::change, path, error);
  return Error(error.code(), remote::printable(path) + " is not a directory; only directories have quotas");
}

Task<Status> quota_set(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(const auto bytes, limit_given(invocation, "--bytes"));
  CO_ASSIGN_OR_RETURN(const auto files, limit_given(invocation, "--files"));
  if (!bytes && !files) co_return Error(Code::invalid_argument, "no limit is given: use --bytes or --files");
  auto set = co_await node::set_quota(at.names, path, bytes, files, at.timeout);
  if (!set.ok()) co_return not_changed(at, path, set.error());
  auto quotas = co_await node::get_quotas(at.files, path, false, at.timeout);
  if (!quotas.ok()) {
    out.warn("the quota is set, but its usage is not known yet: " + std::string(quotas.error().message()));
    co_return Status();
  }
  print_quotas(*quotas, out);
  const node::TreeUsage limit = set->settings.value_or(node::DirectorySettings()).quota();
  if (!quotas->empty() && (quotas->front().bytes > limit.bytes || quotas->front().files > limit.files))
    out.warn(remote::printable(path) + " exceeds the quota already; its files are kept");
  co_return Status();
}

Task<Status> quota_get(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(const QuotaReports quotas, co_await read_quotas(from, path));
  print_quotas(quotas, out);
  if (quotas.empty()) out.text("no quota applies to " + remote::printable(path) + "\n");
  co_return Status();
}

Task<Status> quota_list(Remote& from, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const QuotaReports quotas, co_await node::list_quotas(from.files, from.timeout));
  print_quotas(quotas, out);
  // The list has only directories that the key may read.
  if (!std::ranges::all_of(quotas, &net::QuotaReport::counted))
    out.warn("a usage is unknown because records cannot be read; 'vortex doctor --deep' finds them");
  co_return Status();
}

Task<Status> quota_remove(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  const auto before = co_await at.names.stat(path, true, at.timeout);
  if (!before.ok()) co_return not_changed(at, path, before.error());
  const bool existed = before->settings && before->settings->has_quota();
  auto set = co_await node::set_quota(at.names, path, kUnlimited, kUnlimited, at.timeout);
  if (!set.ok()) co_return not_changed(at, path, set.error());
  if (!existed) out.warn(remote::printable(path) + " has no quota of its own");
  out.put("removed", existed);
  co_return Status();
}

}  // namespace

Result<std::optional<std::uint64_t>> limit_given(const cli::Invocation& invocation, const std::string& flag) {
  const std::optional<std::string> text = invocation.text(flag);
  if (!text) return std::optional<std::uint64_t>();
  if (*text == "none") return std::optional<std::uint64_t>(kUnlimited);
  if (flag == "--files" || flag == "--requests") return invocation.whole_number(flag);
  auto size = parse_size(*text);
  if (size.ok()) return std::optional<std::uint64_t>(*size);
  return cli::invalid_value(flag, *text, "a size such as 500GiB, or none");
}

void warn_of_scarce_room(const net::QuotaReport& quota, cli::Output& out) {
  if (!quota.tenant_room || quota.bytes + *quota.tenant_room >= quota.bytes_max) return;
  const std::string path = remote::printable(quota.path);
  out.warn("only " + human_size(*quota.tenant_room) + " can be added to " + path +
           ", because its trash, metadata, unfinished stores and files that were moved out of it take space too; " +
           "'vortex trash empty " + path + "' makes room within about a minute");
}

Task<Result<bool>> show_space_under_quota(Remote& from, std::string path, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const QuotaReports quotas, co_await read_quotas(from, std::move(path)));
  print_quotas(quotas, out);
  for (const net::QuotaReport& quota : quotas) warn_of_scarce_room(quota, out);
  const node::QuotaHeadroom headroom = node::headroom_under(quotas);
  if (headroom.limit.bytes == kUnlimited) co_return false;
  out.text(human_size(headroom.left.bytes) + " can be added\n");
  out.put("bytes_capacity", headroom.limit.bytes);
  out.put("bytes_stored", headroom.limit.bytes - headroom.left.bytes);
  out.put("bytes_left", headroom.left.bytes);
  co_return true;
}

std::vector<cli::Command> quota_commands() {
  std::vector<cli::Command> all;
  all.push_back(cli::declare(
      "Administration", "quota set", "PATH", "limit the bytes and files below a directory",
      remote::with_files(quota_set),
      {{"--bytes", "SIZE", "limit the sum of the sizes of all files, such as 500GiB, or none"},
       {"--files", "N", "limit the number of files, directories and links, or none"}},
      "What would exceed the quota is refused with exit status 10; removing and shrinking files always works. Copies\n"
      "on several nodes count once, and snapshots do not count. A limit that is not given stays as it is. Quotas of\n"
      "directories above apply as well. The quota follows the directory when it is renamed, and is removed with it.\n"
      "\n"
      "This needs an administration key (rwa:/), or that of a tenant below its root."));
  all.push_back(cli::declare("Administration", "quota get", "PATH",
                             "show the quotas that apply to a path, and their usage", remote::with_files(quota_get), {},
                             "The usage of a directory is shown if the access key may read it."));
  all.push_back(cli::declare("Administration", "quota list", "", "list all quotas, and their usage",
                             remote::with_files(quota_list)));
  all.push_back(cli::declare("Administration", "quota remove", "PATH", "remove the quota of a directory",
                             remote::with_files(quota_remove), {},
                             "This needs an administration key (rwa:/), or that of a tenant below its root."));
  return all;
}

}  // namespace vnetfs
