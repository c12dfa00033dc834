#include "tools/import/import_command.h"

#include <nlohmann/json.hpp>

#include "base/units.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/schema/path.h"
#include "tools/cli/output.h"
#include "tools/cli/s3_options.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/import/job.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs::importer {

namespace {

constexpr std::uint64_t kParallelMax = 128;

Result<Options> options_of(const cli::Invocation& invocation) {
  const auto parsed = node::Path::parse(invocation.arguments[1]);
  if (!parsed.ok()) return remote::about(remote::printable(invocation.arguments[1]), parsed.error());
  const std::string path = parsed->to_string(), bucket(node::bucket_of_path(path));
  if (bucket.empty())
    return Error(Code::invalid_argument, "cannot import into " + path + ": name a directory below it");
  ASSIGN_OR_RETURN(const auto parallel, invocation.whole_number("--parallel"));
  if (parallel && (*parallel == 0 || *parallel > kParallelMax))
    return cli::invalid_value("--parallel", std::to_string(*parallel),
                              "a number from 1 to " + std::to_string(kParallelMax));
  return Options{.bucket = bucket.substr(1),
                 .prefix = (path + "/").substr(bucket.size() + 1),
                 .parallel = parallel.value_or(cli::kS3RequestsAtOnce),
                 .current_only = invocation.has("--current-only"),
                 .deletes = invocation.has("--delete"),
                 .refreshes = invocation.has("--refresh") || invocation.has("--verify"),
                 .verifies = invocation.has("--verify"),
                 .ignores_etags = invocation.has("--ignore-etags")};
}

nlohmann::json warn_of(const backup::Problems& problems, const std::string& what, cli::Output& out) {
  nlohmann::json all = nlohmann::json::array();
  for (const auto& [name, why] : problems.listed) {
    all.push_back({{what, name}, {"why", why}});
    out.warn(remote::printable("cannot import the " + what + " " + name + ": " + why));
  }
  return all;
}

void show_totals(const Totals& totals, cli::Output& out) {
  out.put("caveats", warn_of(totals.caveats, "setting", out));
  out.put("problems", warn_of(totals.problems, "key", out));
  nlohmann::json differences = nlohmann::json::array();
  for (const auto& [why, objects] : totals.differences) {
    differences.push_back({{"key", objects.first_key}, {"count", objects.count}, {"why", why}});
    out.warn(counted(objects.count, "object", "objects") + ", such as " + remote::printable(objects.first_key) + ": " +
             why);
  }
  out.put("differences", std::move(differences));
  out.put_all({{"copied", totals.copied},
               {"bytes", totals.bytes},
               {"unchanged", totals.unchanged},
               {"removed", totals.removed},
               {"unverified", totals.unverified},
               {"settings", totals.settings}});
  std::string settings;
  for (const std::string& name : totals.settings) settings += (settings.empty() ? "settings: " : ", ") + name;
  if (!settings.empty()) out.text(settings + "\n");
  out.text("copied " + counted(totals.copied, "object", "objects") + ", " + human_size(totals.bytes) + "; " +
           std::to_string(totals.unchanged) + " unchanged, " + std::to_string(totals.removed) + " removed\n");
  if (totals.source_is_empty) out.warn("the source has no objects; a prefix must name a folder, not an object");
  if (totals.unverified > 0)
    out.warn(counted(totals.unverified, "object", "objects") +
             " could not be checked by the ETag; to compare the bytes, run again with --verify");
}

Task<Status> run_import(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const Options options, options_of(invocation));
  CO_ASSIGN_OR_RETURN(const s3_client::Location location, cli::s3_location(invocation, invocation.arguments[0]));
  const s3_client::ClientOptions timeouts{{at.timeout}, at.timeout};
  CO_ASSIGN_OR_RETURN(const auto source, s3_client::Bucket::open(at.env, location, timeouts));
  remote::Progress progress(at.env.clock(), !out.json());
  Job job{at.parts, *source, progress, options};
  Status done = co_await prepare_bucket(job);
  if (done.is(Code::invalid_argument)) co_return done;
  if (!done.ok())
    co_return at.with_hint(done.error(),
                           "check the endpoint, the bucket, the AWS_ variables and the rights of both keys");
  if (location.prefix.empty() && options.prefix.empty() && !invocation.has("--no-settings")) {
    CO_ASSIGN_OR_RETURN(const auto connection, cli::connection_settings(invocation, cli::process_environment(), out));
    done = co_await copy_settings(job, location.bucket, connection.key);
  }
  if (done.ok()) done = co_await copy_objects(job);
  progress.end();
  show_totals(job.totals, out);
  if (done.ok() && job.totals.problems.count > 0)
    done = Error(Code::failed, counted(job.totals.problems.count, "key was", "keys were") + " not imported completely");
  if (done.ok() || done.is(Code::not_empty)) co_return done;
  co_return at.with_hint(done.error(), "run the same command again to continue; what was copied is not read again");
}

}  // namespace

cli::Command import_command() {
  return cli::declare(
      "Files", "import", "URL PATH", "copy a bucket from another S3 server", remote::with_files(run_import),
      cli::s3_options({{"--delete", "", "remove objects and versions that the source does not have, also later ones"},
                       {"--refresh", "", "update the tags and locks of objects that were copied before"},
                       {"--verify", "", "do that, and compare their content byte by byte"},
                       {"--current-only", "", "copy only the current version of each object"},
                       {"--no-settings", "", "copy no settings of the bucket but versioning and object lock"},
                       {"--ignore-etags", "", "accept content that does not match its ETag"},
                       {"--parallel", "N", "copy N small objects at once (default: 32)"}}),
      "URL is s3://BUCKET or s3://BUCKET/PREFIX, with credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.\n"
      "Objects keep their metadata, tags, times, ETags and locks, and all versions their ids. The source is only "
      "read.\n"
      "The same command continues an interrupted import, or copies what has changed since.\n"
      "\n"
      "A whole bucket also brings its policy, which may make it public, and its lifecycle rules, tags, CORS rules and\n"
      "website. The access key needs the rights rwm for the bucket.");
}

}  // namespace vnetfs::importer
