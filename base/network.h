// Byte streams between machines; TCP in production.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/task.h"

namespace vnetfs {

class Pool;

struct Address {
  std::string host;  // a name or a numeric address; IPv6 without brackets
  std::uint16_t port = 0;

  // "10.0.0.7:7400", "[::1]:7400", "node-3:7400".
  static Result<Address> parse(std::string_view text);
  std::string to_string() const;
  bool is_loopback() const { return host.starts_with("127.") || host == "::1" || host == "localhost"; }
  auto operator<=>(const Address&) const = default;
  VORTEX_FIELDS(host, port)
};

// One end of a byte stream. One read and one write may be in progress at the same time.
class Connection {
 public:
  virtual ~Connection() = default;
  // Returns at least one byte, `end_of_stream` when the peer has finished sending, or `closed`.
  virtual Task<Result<std::size_t>> read_some(MutableBytes into) = 0;
  // Writes all pieces in order, with as few system calls as possible. The bytes must stay valid until it returns. After
  // a failure or a cancellation the stream must be closed.
  virtual Task<Status> write(std::span<const ByteView> pieces) = 0;
  // If writes_now(): writes as much as fits without waiting, and returns the number of bytes. Not while write() is in
  // progress. Errors are reported by the next write().
  virtual bool writes_now() const { return false; }
  virtual std::size_t write_now(std::span<const ByteView>) { return 0; }
  // Threads for large transfers, or null. One of them may run read_now() and another one write_now(), while the loop
  // uses the other direction or closes the connection.
  virtual Pool* transfer_threads() const { return nullptr; }
  // If there are such threads: reads what has arrived without waiting, and returns the number of bytes. Not while
  // read_some() is in progress. Errors and the end of the stream are reported by the next read_some().
  virtual std::size_t read_now(MutableBytes) { return 0; }
  // How many of the written bytes the peer has acknowledged; 0 if that is not known. With megabytes in the buffers of
  // the system, a write can wait for minutes although the peer reads all the time.
  virtual std::uint64_t bytes_delivered() const { return 0; }
  // Whether both ends are in this process, so that nothing else can read or change the bytes.
  virtual bool is_private() const { return false; }
  // Pending operations return `closed`. May be called twice.
  virtual void close() = 0;
  virtual Address peer() const = 0;
  virtual Address local() const = 0;
};

class Listener {
 public:
  virtual ~Listener() = default;
  virtual Task<Result<std::unique_ptr<Connection>>> accept() = 0;
  // A pending accept() returns `closed`.
  virtual void close() = 0;
  // With the actual port, if 0 was requested.
  virtual Address local() const = 0;
};

// What all processes have moved through the network interfaces of a machine, without loopback.
struct MachineTraffic {
  std::uint64_t bytes_received = 0, bytes_sent = 0;
};

class Network {
 public:
  virtual ~Network() = default;
  // Zero if the system does not tell.
  virtual MachineTraffic traffic() const { return {}; }
  // Returns when connected, refused or cancelled. Use a deadline to limit the time.
  virtual Task<Result<std::unique_ptr<Connection>>> connect(Address to) = 0;
  virtual Result<std::unique_ptr<Listener>> listen(const Address& at) = 0;
};

}  // namespace vnetfs
