// The base of an Env that replaces some parts of another one.
#pragma once

#include "base/env.h"

namespace vnetfs {

class DelegatingEnv : public Env {
 public:
  // `inner` must outlive it.
  explicit DelegatingEnv(Env& inner) : inner_(inner) {}
  Loop& loop() override { return inner_.loop(); }
  Clock& clock() override { return inner_.clock(); }
  Network& network() override { return inner_.network(); }
  Disk& disk() override { return inner_.disk(); }
  Random& random() override { return inner_.random(); }
  Pool& pool() override { return inner_.pool(); }
  Log& log() override { return inner_.log(); }
  Metrics& metrics() override { return inner_.metrics(); }
  bool buggify(const char* site) override { return inner_.buggify(site); }
  void fail_stop(std::string_view reason) override { inner_.fail_stop(reason); }

 private:
  Env& inner_;
};

}  // namespace vnetfs
