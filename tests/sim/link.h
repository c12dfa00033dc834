// One direction between two machines, and the deliveries on it.
#pragma once

#include <cstdint>
#include <vector>

#include "tests/sim/event_queue.h"

namespace vnetfs::sim {

class Fabric;
class Link;
class Machine;

// Something sent over a link. If the link is cut or clogged, or the receiving machine has no power, when it is due, the
// delivery is held until both work again.
class Delivery : public ScheduledEvent {
 public:
  ~Delivery() override;
  void fire() final;
  bool held() const { return held_; }
  // In transit or held.
  bool in_transit() const { return armed() || held_; }
  void send(Link& link, Duration at);
  // Cancels the delivery.
  void cancel();

 protected:
  virtual void arrive() = 0;
  virtual void on_held() {}
  virtual std::size_t bytes() const { return 0; }

 private:
  friend class Link;
  Link* link_ = nullptr;
  bool held_ = false;
  Duration held_since_{0};
};

// One direction of the line that all links of a machine share.
struct Bottleneck {
  std::uint64_t bytes_per_second = 0;
  Duration delay{0};
  Duration busy_until{0};
  std::uint64_t bytes = 0;  // carried so far
};

class Link {
 public:
  Link(Fabric& fabric, Machine& from, Machine& to) : fabric_(fabric), from_(from), to_(to) {}

  Machine& from() const { return from_; }
  Machine& to() const { return to_; }
  bool open() const;
  // Whether a segment of this size gets through now.
  bool carries(std::size_t bytes) const;

  // Packets are lost, and retransmitted some time after the link works again.
  void set_cut(bool cut);
  bool cut() const { return cut_; }
  // Packets are delayed until the link is released.
  void set_clogged(bool clogged);
  bool clogged() const { return clogged_; }
  // 0 and 0 select the network's defaults.
  void set_speed(Duration extra_delay, std::uint64_t bytes_per_second);
  // Null: none. It must outlive its use.
  void set_bottleneck(Bottleneck* shared) { bottleneck_ = shared; }
  bool has_bottleneck() const { return bottleneck_ != nullptr; }

  // The arrival time of bytes that are sent now.
  Duration arrival(std::size_t bytes);
  // Delivers what was held, as far as nothing blocks it any more.
  void deliver_held();

 private:
  friend class Delivery;
  Duration retransmissions();

  Fabric& fabric_;
  Machine& from_;
  Machine& to_;
  bool cut_ = false, clogged_ = false;
  Duration extra_delay_{0};
  std::uint64_t bytes_per_second_ = 0;
  Duration busy_until_{0};
  Bottleneck* bottleneck_ = nullptr;
  std::vector<Delivery*> held_;
};

}  // namespace vnetfs::sim
