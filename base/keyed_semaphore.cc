#include "base/keyed_semaphore.h"

namespace vnetfs {

// Keeps the semaphore of a name alive, from the wait for a unit until its release.
class KeyedSemaphore::Claim {
 public:
  Claim(KeyedSemaphore& all, std::string name) : all_(all), name_(std::move(name)) {
    std::weak_ptr<Semaphore>& known = all_.semaphores_[name_];
    semaphore_ = known.expired() ? std::make_shared<Semaphore>(all_.loop_, all_.limit_) : known.lock();
    known = semaphore_;
  }
  ~Claim() {
    if (semaphore_.use_count() == 1) all_.semaphores_.erase(name_);
  }

  Task<Status> acquire() {
    CO_ASSIGN_OR_RETURN(unit_, co_await semaphore_->acquire(1));
    co_return Status();
  }

 private:
  KeyedSemaphore& all_;
  const std::string name_;
  std::shared_ptr<Semaphore> semaphore_;
  vnetfs::Permit unit_;
};

Task<Result<KeyedSemaphore::Permit>> KeyedSemaphore::acquire(std::string name) {
  const auto claim = std::make_shared<Claim>(*this, std::move(name));
  CO_RETURN_IF_ERROR(co_await claim->acquire());
  co_return Permit(claim);
}

}  // namespace vnetfs
