// A process's end of a stream, and its listening sockets.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>

#include "base/loop.h"
#include "base/network.h"
#include "tests/sim/stream.h"

namespace vnetfs::sim {

class Process;
class SimNetwork;

class SimConnection final : public Connection {
 public:
  SimConnection(SimNetwork& network, Stream& stream, Stream::Side side);
  ~SimConnection() override;

  Task<Result<std::size_t>> read_some(MutableBytes into) override;
  Task<Status> write(std::span<const ByteView> pieces) override;
  // See NetworkOptions.
  bool writes_now() const override { return writes_now_; }
  std::size_t write_now(std::span<const ByteView> pieces) override;
  Pool* transfer_threads() const override { return transfer_threads_; }
  std::size_t read_now(MutableBytes into) override;
  std::uint64_t bytes_delivered() const override { return stream_ ? stream_->delivered(side_) : 0; }
  void close() override;
  Address peer() const override { return peer_; }
  Address local() const override { return local_; }

  void wake_reader();
  void wake_writer();
  // The process has died.
  void disconnect(bool power_cut);

 private:
  friend class SimNetwork;
  void detach();
  Task<Status> write_all(std::span<const ByteView> pieces);

  SimNetwork& network_;
  Stream* stream_;  // null when closed
  const Stream::Side side_;
  const Address peer_, local_;
  WaitPoint reader_, writer_;
  const bool writes_now_;
  Pool* const transfer_threads_;  // for some connections
  bool writing_ = false;
  bool write_broken_ = false;
  SimConnection* next_ = nullptr;  // in the network's list
  SimConnection* previous_ = nullptr;
};

class SimListener final : public Listener {
 public:
  SimListener(SimNetwork& network, std::uint16_t port);
  ~SimListener() override;

  Task<Result<std::unique_ptr<Connection>>> accept() override;
  void close() override { shut(false); }
  Address local() const override { return local_; }
  // Returns false when the backlog is full.
  bool offer(Stream& stream);
  bool full() const;
  void disconnect(bool power_cut) { shut(power_cut); }

 private:
  void shut(bool power_cut);

  SimNetwork& network_;
  const Address local_;
  bool closed_ = false;
  std::deque<Stream*> waiting_;
  WaitPoint acceptor_;
};

}  // namespace vnetfs::sim
