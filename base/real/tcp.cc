#include "base/real/tcp.h"

#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <asio/buffer.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <cerrno>
#include <fstream>
#include <mutex>
#include <sstream>
#include <utility>

#include "base/network.h"
#include "base/real/operation.h"
#include "base/real/system_error.h"
#include "base/real/thread_pool.h"

namespace vnetfs {

namespace {
using asio::ip::tcp;
// The executor type is fixed, because the type-erased default is slower.
using TcpExecutor = asio::io_context::executor_type;
using TcpSocket = asio::basic_stream_socket<asio::ip::tcp, TcpExecutor>;
using TcpAcceptor = asio::basic_socket_acceptor<asio::ip::tcp, TcpExecutor>;

constexpr Duration kAttemptMax = seconds(2);
constexpr Duration kAcceptTurn = std::chrono::microseconds(200);

Result<tcp::endpoint> to_asio(const Address& endpoint) {
  asio::error_code error;
  asio::ip::address address = asio::ip::make_address(endpoint.host, error);
  if (error) return Error(Code::invalid_argument, "\"" + endpoint.host + "\" is not an address");
  return tcp::endpoint(address, endpoint.port);
}

constexpr std::size_t kPiecesPerWrite = 64;
// After this many bytes a stream goes through the run queue, so that a busy stream does not delay others.
constexpr std::size_t kStreamBytesPerTurn = 1 << 20;

// The rest of the pieces.
struct Unsent {
  std::span<const ByteView> pieces;
  std::size_t offset = 0;  // into the first

  void advance(std::size_t bytes) {
    while (!pieces.empty() && bytes >= pieces[0].size() - offset) {
      bytes -= pieces[0].size() - offset;
      offset = 0;
      pieces = pieces.subspan(1);
    }
    offset += bytes;
  }
};

// Bytes sent, or a negative errno.
ssize_t send_some(int socket, const Unsent& rest) {
  std::array<iovec, kPiecesPerWrite> vectors;
  std::size_t count = std::min(rest.pieces.size(), kPiecesPerWrite);
  for (std::size_t i = 0; i < count; ++i) {
    ByteView piece = rest.pieces[i].subspan(i == 0 ? rest.offset : 0);
    vectors[i].iov_base = const_cast<std::uint8_t*>(piece.data());
    vectors[i].iov_len = piece.size();
  }
  msghdr message{};
  message.msg_iov = vectors.data();
  message.msg_iovlen = count;
  while (true) {
    ssize_t sent = ::sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent >= 0) return sent;
    if (errno != EINTR) return -errno;
  }
}

bool would_block(int number) { return number == EAGAIN || number == EWOULDBLOCK; }

Address address_of(const asio::ip::tcp::endpoint& endpoint) {
  asio::ip::address address = endpoint.address();
  // A dual-stack listener shows IPv4 peers as ::ffff:a.b.c.d.
  if (address.is_v6() && address.to_v6().is_v4_mapped())
    address = asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
  return {address.to_string(), endpoint.port()};
}

// `closed` for everything that ends a stream, with the system's message.
Error stream_error(int number, std::string_view action, const Address& peer) {
  Error failure = system_error(number, action, peer.to_string());
  return failure.is(Code::unreachable) || failure.is(Code::io_error)
             ? Error(Code::closed, std::string(failure.message()))
             : failure;
}

// Reads and writes are tried immediately and use the reactor only if they would block.
class TcpConnection final : public Connection {
 public:
  TcpConnection(Loop& loop, TcpSocket socket, std::shared_ptr<Pool> transfer_threads)
      : socket_(std::move(socket)), transfer_threads_(std::move(transfer_threads)), reading_(loop), writing_(loop) {
    asio::error_code ignored;
    socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
    socket_.set_option(asio::socket_base::keep_alive(true), ignored);
    peer_ = address_of(socket_.remote_endpoint(ignored));
    local_ = address_of(socket_.local_endpoint(ignored));
  }

  Task<Result<std::size_t>> read_some(MutableBytes into) override {
    CHECK(!into.empty());
    auto state = co_await asio::this_coro::cancellation_state;
    if (state.cancelled() != asio::cancellation_type::none) co_return Code::cancelled;
    if (closed_) co_return Code::closed;
    CHECK(!reading_.running());
    if (read_error_ != 0) co_return stream_error(read_error_, "read from", peer_);
    if (read_filled_buffer_ && read_in_turn_ < kStreamBytesPerTurn) {
      ssize_t got = ::recv(socket_.native_handle(), into.data(), into.size(), MSG_DONTWAIT);
      if (got == 0) co_return Code::end_of_stream;
      if (got > 0) {
        auto bytes = static_cast<std::size_t>(got);
        read_in_turn_ += bytes;
        read_filled_buffer_ = bytes == into.size();
        co_return bytes;
      }
      int number = errno;
      if (!would_block(number) && number != EINTR) co_return stream_error(number, "read from", peer_);
    }
    read_in_turn_ = 0;
    socket_.async_read_some(asio::buffer(into.data(), into.size()), reading_.start());
    auto error = co_await reading_.wait();
    read_filled_buffer_ = reading_.bytes() == into.size();
    if (!error) co_return reading_.bytes();
    if (closed_) co_return Code::closed;
    if (error == asio::error::eof) co_return Code::end_of_stream;
    if (error == asio::error::operation_aborted) co_return Code::cancelled;
    co_return stream_error(error.value(), "read from", peer_);
  }

  Task<Status> write(std::span<const ByteView> pieces) override {
    auto state = co_await asio::this_coro::cancellation_state;
    if (state.cancelled() != asio::cancellation_type::none) co_return Code::cancelled;
    CHECK(!writing_.running());
    Unsent rest{pieces};
    rest.advance(0);  // skips empty pieces
    while (!rest.pieces.empty()) {
      if (closed_) co_return Code::closed;
      if (written_in_turn_ < kStreamBytesPerTurn) {
        ssize_t sent = send_some(socket_.native_handle(), rest);
        if (sent >= 0) {
          auto bytes = static_cast<std::size_t>(sent);
          written_in_turn_ += bytes;
          written_ += bytes;
          rest.advance(bytes);
          continue;
        }
        int number = static_cast<int>(-sent);
        if (!would_block(number)) co_return stream_error(number, "write to", peer_);
      }
      written_in_turn_ = 0;
      socket_.async_wait(asio::socket_base::wait_write, writing_.start());
      auto error = co_await writing_.wait();
      if (closed_) co_return Code::closed;
      if (error == asio::error::operation_aborted) co_return Code::cancelled;
      if (error) co_return stream_error(error.value(), "write to", peer_);
    }
    co_return Status();
  }

  bool writes_now() const override { return true; }

  std::size_t write_now(std::span<const ByteView> pieces) override {
    CHECK(!writing_.running());
    const std::lock_guard lock(writing_now_);
    if (closed_) return 0;
    Unsent rest{pieces};
    ssize_t sent = send_some(descriptor_, rest);
    const std::size_t bytes = sent < 0 ? 0 : static_cast<std::size_t>(sent);
    written_ += bytes;
    return bytes;
  }

  Pool* transfer_threads() const override { return transfer_threads_.get(); }

  std::size_t read_now(MutableBytes into) override {
    CHECK(!reading_.running());
    const std::lock_guard lock(reading_now_);
    std::size_t total = 0;
    while (total < into.size() && !closed_ && read_error_ == 0) {
      const ssize_t got = ::recv(descriptor_, into.data() + total, into.size() - total, MSG_DONTWAIT);
      // The system reports an error only once, and then the end of the stream.
      if (got < 0 && !would_block(errno) && errno != EINTR) read_error_ = errno;
      if (got <= 0) break;
      total += static_cast<std::size_t>(got);
    }
    read_filled_buffer_ = total == into.size();
    return total;
  }

  std::uint64_t bytes_delivered() const override {
    const std::uint64_t written = written_;  // first: what a transfer thread adds meanwhile must not seem delivered
    unsigned queued = 0;
    if (closed_ || ::ioctl(descriptor_, TIOCOUTQ, &queued) != 0) return 0;
    return written - std::min<std::uint64_t>(written, queued);
  }

  void close() override {
    const std::scoped_lock lock(reading_now_, writing_now_);
    closed_ = true;
    asio::error_code ignored;
    socket_.close(ignored);  // pending operations end with operation_aborted
  }

  Address peer() const override { return peer_; }
  Address local() const override { return local_; }

 private:
  TcpSocket socket_;
  const int descriptor_ = socket_.native_handle();
  const std::shared_ptr<Pool> transfer_threads_;  // may be null
  std::mutex reading_now_, writing_now_;          // keep the descriptor from being closed and reused during these calls
  std::atomic<std::uint64_t> written_ = 0;
  int read_error_ = 0;  // met by read_now()
  Address peer_, local_;
  bool closed_ = false;
  bool read_filled_buffer_ = true;                      // the last read filled its buffer
  std::size_t read_in_turn_ = 0, written_in_turn_ = 0;  // bytes since the last wait
  Operation reading_, writing_;
};

class TcpListener final : public Listener {
 public:
  TcpListener(Loop& loop, TcpAcceptor acceptor, SharedListener* shared, std::shared_ptr<Pool> transfer_threads)
      : loop_(loop),
        transfer_threads_(std::move(transfer_threads)),
        shared_(shared),
        acceptor_(std::move(acceptor)),
        accepting_(loop) {
    asio::error_code ignored;
    local_ = address_of(acceptor_.local_endpoint(ignored));
    acceptor_.non_blocking(true, ignored);
  }

  Task<Result<std::unique_ptr<Connection>>> accept() override {
    while (true) {
      if (closed_) co_return Code::closed;
      auto state = co_await asio::this_coro::cancellation_state;
      if (state.cancelled() != asio::cancellation_type::none) co_return Code::cancelled;
      acceptor_.async_wait(TcpAcceptor::wait_read, accepting_.start());
      auto error = co_await accepting_.wait();
      if (!error && shared_) error = co_await wait_for_turn();
      TcpSocket socket(loop_.context());
      if (!error) acceptor_.accept(socket, error);
      if (!error && shared_) last_turn_ = ++shared_->turns().accepted;
      // The peer may have disconnected already; the first read reports it.
      if (!error) co_return std::make_unique<TcpConnection>(loop_, std::move(socket), transfer_threads_);
      if (closed_) co_return Code::closed;
      if (error == asio::error::operation_aborted) co_return Code::cancelled;
      // The peer has disconnected before it was accepted, or another process was faster.
      if (error == asio::error::connection_aborted || error == asio::error::would_block) continue;
      co_return system_error(error.value(), "accept on", local_.to_string());
    }
  }
  void close() override {
    closed_ = true;
    asio::error_code ignored;
    acceptor_.close(ignored);
  }
  Address local() const override { return local_; }

 private:
  // The kernel wakes the processes in a fixed order, so one would get most connections. Each lets those go first that
  // have
  // waited longer, but only briefly: they may hang.
  Task<asio::error_code> wait_for_turn() {
    asio::steady_timer timer(loop_.context());
    asio::error_code error;
    for (std::uint64_t passed = 1; !error && !closed_; ++passed) {
      const SharedListener::Turns& turns = shared_->turns();
      if (last_turn_ == 0 || turns.accepted - last_turn_ + passed >= turns.processes) break;
      timer.expires_after(kAcceptTurn);
      timer.async_wait(accepting_.start());
      error = co_await accepting_.wait();
    }
    co_return error;
  }

  Loop& loop_;
  const std::shared_ptr<Pool> transfer_threads_;
  SharedListener* const shared_;  // may be null
  std::uint64_t last_turn_ = 0;   // the number of the latest connection that this process accepted from it
  TcpAcceptor acceptor_;
  Address local_;
  bool closed_ = false;
  Operation accepting_;
};
}  // namespace

TcpNetwork::TcpNetwork(Loop& loop, Clock& clock, SharedListener* shared, std::size_t transfer_threads)
    : loop_(loop),
      clock_(clock),
      resolver_(loop),
      shared_(shared),
      transfer_threads_(std::make_shared<ThreadPool>(loop, transfer_threads)) {}

// Each line has the name of an interface, eight counts for receiving and eight for sending. Both begin with the bytes.
MachineTraffic TcpNetwork::traffic() const {
  MachineTraffic total;
  std::ifstream interfaces("/proc/net/dev");
  for (std::string line, name; std::getline(interfaces, line);) {
    std::istringstream fields(line);
    std::array<std::uint64_t, 9> counts{};
    std::getline(fields >> std::ws, name, ':');
    for (std::uint64_t& count : counts) fields >> count;
    if (!fields || name == "lo") continue;
    total.bytes_received += counts.front();
    total.bytes_sent += counts.back();
  }
  return total;
}

Task<Result<std::unique_ptr<Connection>>> TcpNetwork::connect(Address to) {
  CO_ASSIGN_OR_RETURN(std::vector<Address> endpoints, co_await resolver_.resolve(to));
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    bool last = i + 1 == endpoints.size();
    auto connection = co_await connect_one(to, endpoints[i], last);
    if (connection.ok() || last || connection.is(Code::cancelled)) co_return connection;
  }
  co_return Code::internal;
}

Task<Result<std::unique_ptr<Connection>>> TcpNetwork::connect_one(Address to, Address endpoint, bool last) {
  auto state = co_await asio::this_coro::cancellation_state;
  if (state.cancelled() != asio::cancellation_type::none) co_return Code::cancelled;
  CO_ASSIGN_OR_RETURN(tcp::endpoint target, to_asio(endpoint));
  TcpSocket socket(loop_.context());
  asio::error_code error;
  socket.open(target.protocol(), error);
  if (error) co_return system_error(error.value(), "connect to", to.to_string());
  Operation connecting(loop_);
  bool late = false;
  TimerId timer = kNoTimer;
  if (!last) {
    auto give_up = [&connecting, &late] {
      late = true;
      connecting.cancel();
    };
    timer = clock_.call_at(clock_.now() + kAttemptMax, give_up);
  }
  socket.async_connect(target, connecting.start());
  error = co_await connecting.wait();
  clock_.cancel(timer);
  if (late && error == asio::error::operation_aborted) co_return Code::timed_out;
  if (error == asio::error::operation_aborted) co_return Code::cancelled;
  // On the same machine a socket can connect to itself, if its own port is the one it connects to.
  asio::error_code ignored;
  if (!error && socket.local_endpoint(ignored) == target) error = asio::error::connection_refused;
  if (error) {
    Error failure = system_error(error.value(), "connect to", to.to_string());
    if (failure.is(Code::closed)) co_return Error(Code::unreachable, std::string(failure.message()));
    co_return failure;
  }
  co_return std::make_unique<TcpConnection>(loop_, std::move(socket), transfer_threads_);
}

Result<std::unique_ptr<Connection>> adopt_socket(Loop& loop, int descriptor) {
  TcpSocket socket(loop.context());
  asio::error_code error;
  socket.assign(tcp::v6(), descriptor, error);  // the protocol matters only for opening
  if (!error) return std::make_unique<TcpConnection>(loop, std::move(socket), nullptr);
  ::close(descriptor);
  return system_error(error.value(), "use", "a socket");
}

Result<int> open_listening_socket(Loop& loop, const Address& at) {
  Address endpoint{"0.0.0.0", at.port};
  if (is_numeric(at.host)) {
    endpoint.host = at.host;
  } else if (!at.host.empty() && at.host != "*") {
    ASSIGN_OR_RETURN(std::vector<Address> found, resolve_now(at));
    endpoint = found.front();
  }
  ASSIGN_OR_RETURN(tcp::endpoint local, to_asio(endpoint));
  // Debian maps the name of the machine to 127.0.1.1, whereas other machines resolve it to its real address.
  if (local.address().is_loopback() && !is_numeric(at.host) && !at.host.contains("localhost"))
    return Error(Code::bad_config, "cannot listen on " + at.to_string() + ": on this machine " + at.host +
                                       " resolves to the loopback address " + endpoint.host +
                                       ", which other machines cannot reach. Listen on 0.0.0.0 or on a numeric "
                                       "address (--advertise may be a name), or correct /etc/hosts");
  TcpAcceptor acceptor(loop.context());
  asio::error_code error;
  acceptor.open(local.protocol(), error);
  if (!error) acceptor.set_option(asio::socket_base::reuse_address(true), error);
  if (!error) acceptor.bind(local, error);
  if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (error) return system_error(error.value(), "listen on", at.to_string());
  return acceptor.release();
}

Result<std::unique_ptr<Listener>> TcpNetwork::listen(const Address& at) {
  ASSIGN_OR_RETURN(const int socket, shared_ ? Result<int>(::dup(shared_->socket)) : open_listening_socket(loop_, at));
  if (socket < 0) return system_error(errno, "listen on", at.to_string());
  tcp::endpoint local;
  auto size = static_cast<socklen_t>(local.capacity());
  ::getsockname(socket, local.data(), &size);
  TcpAcceptor acceptor(loop_.context());
  asio::error_code error;
  acceptor.assign(local.protocol(), socket, error);
  if (!error) return std::make_unique<TcpListener>(loop_, std::move(acceptor), shared_, transfer_threads_);
  ::close(socket);
  return system_error(error.value(), "listen on", at.to_string());
}

}  // namespace vnetfs
