package vortexnetfs;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptors;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import vortexnetfs.VortexException.Code;
import vortexnetfs.v1.Empty;
import vortexnetfs.v1.FilesGrpc;

/** Failover and retries, by the rules in the README of the SDKs. */
final class Nodes {
  private static final long SECOND = 1_000_000_000;
  private static final Duration PING_TIMEOUT = Duration.ofSeconds(5);

  static final class Attempt {
    final Channel channel;
    /** A complete change may have reached the node. */
    boolean sent;

    Attempt(Channel channel, Metadata headers) {
      this.channel = ClientInterceptors.intercept(channel, MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    <Q, R> R invoke(MethodDescriptor<Q, R> method, Q request, Duration timeout) {
      CallOptions options = CallOptions.DEFAULT;
      if (timeout != null) options = options.withDeadlineAfter(timeout.toMillis(), TimeUnit.MILLISECONDS);
      return ClientCalls.blockingUnaryCall(channel, method, options, request);
    }
  }

  interface Action<T> {
    T run(Attempt attempt) throws IOException;
  }

  private record Choice(int node, long pingAt) {}

  final Duration timeout;
  private final List<ManagedChannel> channels;
  private final String key;
  private volatile Choice choice = new Choice(0, System.nanoTime());

  Nodes(List<String> addresses, String key, ChannelCredentials credentials, Duration timeout) {
    if (addresses.isEmpty() || timeout.toMillis() <= 0 || timeout.toSeconds() > 120) {
      throw new IllegalArgumentException("a client needs an address, and a timeout of at most 2 minutes");
    }
    this.key = key.strip();
    this.timeout = timeout;
    channels = addresses.stream().map(address -> Grpc.newChannelBuilder("dns:///" + address, credentials)
        .keepAliveTime(10, TimeUnit.SECONDS).keepAliveTimeout(10, TimeUnit.SECONDS)
        .maxInboundMessageSize(64 << 20).disableRetry().build()).toList();
  }

  static Metadata.Key<String> header(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  void close() {
    channels.forEach(ManagedChannel::shutdownNow);
  }

  /** Repeats the action until a node answers. */
  <T> T run(String path, Action<T> action) throws IOException {
    var headers = new Metadata();
    headers.put(header("authorization"), "Bearer " + key);
    headers.put(header("vortex-operation-id"), UUID.randomUUID().toString());
    boolean inDoubt = false;
    long deadline = 0;
    IOException last = null;
    for (long pause = SECOND / 100; last == null || System.nanoTime() - deadline < 0; pause = Math.min(2 * pause, SECOND)) {
      Choice chosen = choice;
      ManagedChannel channel = channels.get(chosen.node);
      var attempt = new Attempt(channel, headers);
      try {
        if (System.nanoTime() - chosen.pingAt >= 0) {
          attempt.invoke(FilesGrpc.getPingMethod(), Empty.getDefaultInstance(), PING_TIMEOUT);
        }
        T result = action.run(attempt);
        choice = new Choice(chosen.node, System.nanoTime() + SECOND);
        return result;
      } catch (StatusRuntimeException failure) {
        var error = VortexException.of(failure, path);
        if (error.code() == Code.PRECONDITION_FAILED) throw error;
        if (last == null) deadline = System.nanoTime() + timeout.toNanos();
        last = error;
        if (!error.isTransient()) break;
        if (!inDoubt && attempt.sent && error.code() != Code.BUSY) {
          inDoubt = true;
          headers.put(header("vortex-retry"), "1");
        }
      } catch (IOException local) {
        last = local;
        break;
      }
      if (channel.isShutdown() || Thread.currentThread().isInterrupted()) break;
      channel.resetConnectBackoff();
      choice = new Choice((chosen.node + 1) % channels.size(), System.nanoTime());
      LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(pause / 2, pause));
    }
    throw inDoubt ? new VortexException(Code.OUTCOME_UNKNOWN, path, "the change may have been made", last) : last;
  }
}
