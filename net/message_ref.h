// References to messages of any type. The code that sends and receives uses them, so that it is compiled once and not
// for each message.
#pragma once

#include "base/codec.h"

namespace vnetfs::net {

class Encodable {
 public:
  template <class Message>
  explicit Encodable(const Message& message)
      : message_(&message),
        put_([](Encoder& encoder, const void* from) { encoder.put(*static_cast<const Message*>(from)); }) {}

  void visit_fields(Encoder& encoder) const { put_(encoder, message_); }

 private:
  const void* message_;
  void (*put_)(Encoder&, const void*);
};

class Decodable {
 public:
  template <class Message>
  explicit Decodable(Message& message)
      : message_(&message), get_([](Decoder& decoder, void* to) { decoder.get(*static_cast<Message*>(to)); }) {}

  // Skips fields that this version does not know.
  Status decode(ByteView body) const {
    Decoder decoder(body);
    get_(decoder, message_);
    return decoder.finish_extensible();
  }

 private:
  void* message_;
  void (*get_)(Decoder&, void*);
};

}  // namespace vnetfs::net
