// A byte stream between two machines, as their operating systems keep it. Processes hold its ends as SimConnections.
#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <memory>

#include "base/bytes.h"
#include "base/network.h"
#include "tests/sim/link.h"
#include "tests/sim/ring_buffer.h"

namespace vnetfs::sim {

class Fabric;
class Machine;
class SimConnection;

class Stream {
 public:
  enum class Side : std::uint8_t { dialler = 0, listener = 1 };

  Stream(Fabric& fabric, Machine& from, Machine& to, std::uint16_t from_port, std::uint16_t to_port);
  ~Stream();

  // A process takes an end. When the caller does, the other side is notified.
  void attach(Side side, SimConnection& connection);
  // The connection is refused: the listener's end will never be attached.
  void refuse();

  // Number of bytes that may still be sent; 0 means wait.
  std::size_t room(Side side) const;
  void send(Side side, ByteView bytes);
  // Number of sent bytes that the other side has acknowledged.
  std::uint64_t delivered(Side side) const { return end(side).sent - end(side).window_used; }
  // Number of bytes that can be read now.
  std::size_t readable(Side side) const { return end(side).unread_bytes; }
  void read(Side side, MutableBytes into);
  bool finished(Side side) const { return end(side).finished; }
  bool broken(Side side) const { return end(side).broken; }

  // As a system does when a program closes the connection or is killed: sent data still arrives, followed by the end of
  // the stream, or by a reset if received data was left unread.
  void close(Side side);
  // The machine lost power: it sends nothing more.
  void lose_power(Side side);
  void reset_both();
  void silence() { silent_ = true; }

  Machine& machine(Side side) const { return *end(side).machine; }
  Address local(Side side) const;

 private:
  friend class Fabric;
  struct Segment {
    enum class Kind : std::uint8_t { open, data, finish, reset };
    Kind kind = Kind::data;
    Duration sent{0}, arrives{0};
    ByteVector bytes;
  };
  // The first segment in transit from an end; the others follow in order.
  struct Head final : Delivery {
    void arrive() override { stream->arrived(side); }
    void on_held() override;
    std::size_t bytes() const override;
    Stream* stream = nullptr;
    Side side{};
  };
  // Tells the sender how much was read, so that it may send more.
  struct Credit final : Delivery {
    void arrive() override;
    Stream* stream = nullptr;
    Side side{};  // the reader's
  };
  struct GiveUp final : ScheduledEvent {
    void fire() override { stream->give_up(side); }
    Stream* stream = nullptr;
    Side side{};
  };
  // Not opened: the listener's end before it was notified. Gone: no process will hold it again.
  enum class State : std::uint8_t { not_opened, queued, attached, gone };
  struct End {
    State state = State::not_opened;
    Machine* machine = nullptr;
    Link* out = nullptr;
    std::uint16_t port = 0;
    SimConnection* connection = nullptr;
    bool finished = false, broken = false;
    RingBuffer<ByteVector> unread;
    std::size_t unread_offset = 0, unread_bytes = 0;
    std::size_t credit_due = 0;
    RingBuffer<Segment> under_way;
    std::uint64_t sent = 0;
    std::size_t window_used = 0;
    Duration last_arrival{0};
    Head head;
    Credit credit;
    GiveUp give_up_timer;
  };

  static Side other(Side side) { return side == Side::dialler ? Side::listener : Side::dialler; }
  End& end(Side side) { return ends_[static_cast<std::size_t>(side)]; }
  const End& end(Side side) const { return ends_[static_cast<std::size_t>(side)]; }
  void push(Side side, Segment::Kind kind, ByteView bytes);
  void depart(End& from);
  void arrived(Side side);
  void receive(Side side, Segment segment);
  void opened(Side side);
  void fail(Side side);
  // Drops a random part of the data in transit.
  void lose_tail(End& from);
  void give_up(Side side);
  void leave(Side side);

  Fabric& fabric_;
  std::array<End, 2> ends_;
  bool silent_ = false;
  bool retired_ = false;
  std::list<std::unique_ptr<Stream>>::iterator place_;
};

}  // namespace vnetfs::sim
