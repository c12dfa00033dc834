// The reports that all viewers share, on request and as a stream of server-sent events. They are JSON text.
#pragma once

#include <set>
#include <string>

#include "net/wait_queue.h"
#include "tools/console/api.h"
#include "tools/console/shared_report.h"

namespace vnetfs::console {

// A stream occupies one of the server's connections. A page that gets none asks again and again instead.
inline constexpr std::size_t kStreamsMax = 256;

class LiveReports {
 public:
  LiveReports(Env& env, gateway::KeyClients& keys, Authenticator& authenticator);

  Task<gateway::Reply> overview(const Viewer& viewer);
  // The health of the cluster in Prometheus' text format.
  Task<gateway::Reply> metrics(const Viewer& viewer);
  // The history of the last day, or else of the last hour.
  Task<gateway::Reply> history(const Viewer& viewer, bool day);
  // Sends the events `overview` and `events` whenever these change, and `failure` if they cannot be read. Ends with
  // the viewer's session.
  Task<gateway::Reply> stream(gateway::HttpConnection& http, const Viewer& viewer);

  // An administrator has changed something: viewers see it at once.
  void expire();
  // Ends all streams.
  void stop();

 private:
  // Each is read with the key of a viewer for whom it is meant, so the nodes decide what it contains.
  struct Audience {
    explicit Audience(Env& env);
    SharedReport overview, events, metrics;
  };
  Audience& audience_of(const Viewer& viewer) { return viewer.reads_everything() ? everything_ : limited_; }
  using Reader = Task<Result<std::string>> (*)(node::ClientParts&);
  // Uses the connections of the viewer's key only while it reads: few keys can have connections at the same time.
  Task<Result<SharedReport::Text>> get(SharedReport& report, Reader reader, const Viewer& viewer);
  Task<Result<std::string>> read(Reader reader, const Viewer& viewer);
  Task<Status> keep_sending(gateway::HttpConnection& http, const Viewer& viewer);

  Env& env_;
  gateway::KeyClients& keys_;
  Authenticator& authenticator_;
  Audience everything_, limited_;
  SharedReport hour_, day_;
  std::multiset<std::string> streams_;  // the ids of their keys
  net::WaitQueue changed_;
  bool stopping_ = false;
};

}  // namespace vnetfs::console
