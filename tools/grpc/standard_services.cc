#include "tools/grpc/standard_services.h"

#include <google/protobuf/descriptor.pb.h>
#include <grpc/health/v1/health.pb.h>
#include <grpc/reflection/v1/reflection.pb.h>

#include <algorithm>

namespace vnetfs::rpc {

namespace {

using Health = grpc::health::v1::HealthCheckResponse;
using ReflectionRequest = grpc::reflection::v1::ServerReflectionRequest;
using ReflectionResponse = grpc::reflection::v1::ServerReflectionResponse;

constexpr const char* kServices[] = {"grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection", "vortex.v1.Admin",
                                     "vortex.v1.Files"};

Task<Status> serve_health(std::function<bool()> ready, bool watch, Call& call) {
  grpc::health::v1::HealthCheckRequest request;
  CO_RETURN_IF_ERROR(co_await call.receive(request));
  const bool known = request.service().empty() || std::count(kServices, std::end(kServices), request.service()) > 0;
  if (!known && !watch) co_return Error(Code::not_found, "there is no such service");
  for (Health response;;) {
    const auto before = response.status();
    response.set_status(!known ? Health::SERVICE_UNKNOWN : ready() ? Health::SERVING : Health::NOT_SERVING);
    if (response.status() != before) CO_RETURN_IF_ERROR(co_await call.send(response));
    if (!watch) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(call.env(), seconds(1)));
  }
}

void add_with_imports(const google::protobuf::FileDescriptor& file, ReflectionResponse& response) {
  google::protobuf::FileDescriptorProto described;
  file.CopyTo(&described);
  file.CopyJsonNameTo(&described);
  response.mutable_file_descriptor_response()->add_file_descriptor_proto(described.SerializeAsString());
  for (int i = 0; i < file.dependency_count(); ++i) add_with_imports(*file.dependency(i), response);
}

ReflectionResponse reflect(const ReflectionRequest& request) {
  const auto& pool = *google::protobuf::DescriptorPool::generated_pool();
  const auto* file = request.has_file_by_filename() ? pool.FindFileByName(request.file_by_filename())
                                                    : pool.FindFileContainingSymbol(request.file_containing_symbol());
  ReflectionResponse response;
  *response.mutable_original_request() = request;
  if (request.has_list_services()) {
    for (const char* name : kServices) response.mutable_list_services_response()->add_service()->set_name(name);
  } else if (pool.FindMessageTypeByName(request.all_extension_numbers_of_type())) {
    response.mutable_all_extension_numbers_response()->set_base_type_name(request.all_extension_numbers_of_type());
  } else if (file) {
    add_with_imports(*file, response);
  } else {
    response.mutable_error_response()->set_error_code(grpc::NOT_FOUND);
    response.mutable_error_response()->set_error_message("there is no such file or symbol");
  }
  return response;
}

Task<Status> serve_reflection(Call& call) {
  for (ReflectionRequest request;;) {
    const Status received = co_await call.receive(request);
    if (!received.ok()) co_return received.is(Code::end_of_stream) ? Status() : received;
    CO_RETURN_IF_ERROR(co_await call.send(reflect(request)));
  }
}

}  // namespace

PublicMethods standard_methods(std::function<bool()> ready) {
  return {{"/grpc.health.v1.Health/Check", std::bind_front(serve_health, ready, false)},
          {"/grpc.health.v1.Health/Watch", std::bind_front(serve_health, ready, true)},
          {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", serve_reflection},
          {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", serve_reflection}};
}

}  // namespace vnetfs::rpc
