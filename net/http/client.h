// A client of one HTTP or HTTPS server, over the network of Env.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "net/http/https_stream.h"
#include "net/http/response.h"
#include "net/http/url.h"

namespace vnetfs::http {

// TCP takes seconds to find the rate of a distant link, for each connection and direction. So each kind of traffic
// has connections of its own, and a large transfer continues at the rate of the one before.
enum class Traffic : std::uint8_t { general, upload, download };

// The bodies of a request and of its response.
struct Payload {
  std::uint64_t length = 0;
  // Fills in a part of the request's body. It may be asked for a part again.
  std::function<void(MutableBytes into, std::uint64_t offset)> source;
  // Takes the body of a successful response, instead of Response::text. A repeated request begins at 0 again.
  std::function<Status(ByteView bytes, std::uint64_t offset)> sink;
  std::size_t text_max = 16 * kMiB;
  Traffic traffic = Traffic::general;

  void set_body(std::string text);
};

struct Request : Payload {
  std::string method;
  std::string target;  // encoded
  HttpFields headers;  // without Host and Content-Length
};

struct ClientOptions {
  // A request fails with `timed_out` if the server neither takes nor sends data for so long.
  Duration timeout = seconds(30);
  std::shared_ptr<const TlsCertificate> trusted;  // null: the authorities of the system
};

class Client;
class ClientConnection;

// A response whose header has arrived. It must not outlive its client. The connection is used again if the body was
// read to its end.
class Exchange {
 public:
  Exchange(Exchange&&) noexcept;
  ~Exchange();

  Response& response() { return parser_.response(); }
  // The next bytes of the body, valid until the next call; none at its end. `closed` if it is truncated.
  Task<Result<ByteView>> read();
  // Reads the rest into the sink or into Response::text.
  Task<Status> read_all(const Payload& payload);

 private:
  friend class Client;
  Exchange(Client& client, std::unique_ptr<ClientConnection> connection, bool answers_head);
  Task<Status> begin(std::string header, const Payload& payload);
  Task<Status> receive();

  Client& client_;
  std::unique_ptr<ClientConnection> connection_;
  ResponseParser parser_;
  ByteView unparsed_;
  bool sent_ = false, answered_ = false;
};

// Calls may overlap: each uses a connection of its own, so the caller limits their number. Redirections are not
// followed. A certificate that is not trusted gives `unauthenticated`.
class Client {
 public:
  Client(Env& env, Url server, ClientOptions options);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Both succeed with any status.
  Task<Result<Exchange>> open(const Request& request);
  Task<Result<Response>> send(const Request& request);
  const Url& server() const { return server_; }
  // When a large body last advanced, on any connection.
  Instant last_progress() const { return last_progress_; }

 private:
  friend class Exchange;
  struct Idle {
    std::unique_ptr<ClientConnection> connection;
    Instant since;
  };
  Task<Result<std::unique_ptr<ClientConnection>>> connect();
  // Null if there is none.
  std::unique_ptr<ClientConnection> take_idle(Traffic traffic);

  Env& env_;
  const Url server_;
  ClientOptions options_;
  std::vector<Idle> idle_;  // the oldest first
  Instant last_progress_;
};

}  // namespace vnetfs::http
