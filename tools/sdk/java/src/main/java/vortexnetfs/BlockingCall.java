package vortexnetfs;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.ArrayDeque;
import java.util.Queue;

/** A streaming call for a thread that waits, with flow control in both directions. */
final class BlockingCall<Q, R> extends ClientCall.Listener<R> implements AutoCloseable {
  private static final int RESPONSES_AHEAD = 4;

  private final ClientCall<Q, R> call;
  private final Queue<R> responses = new ArrayDeque<>();
  private Status status;
  private Metadata trailers;

  BlockingCall(Channel channel, MethodDescriptor<Q, R> method) {
    call = channel.newCall(method, CallOptions.DEFAULT);
    call.start(this, new Metadata());
    call.request(RESPONSES_AHEAD);
  }

  /** Sends the only request. */
  BlockingCall(Channel channel, MethodDescriptor<Q, R> method, Q request) {
    this(channel, method);
    call.sendMessage(request);
    call.halfClose();
  }

  synchronized void send(Q request) {
    while (status == null && !call.isReady()) await();
    if (status != null) throw status.asRuntimeException(trailers);
    call.sendMessage(request);
  }

  /** Returns null at the end. */
  synchronized R receive() {
    while (status == null && responses.isEmpty()) await();
    if (responses.isEmpty() && !status.isOk()) throw status.asRuntimeException(trailers);
    call.request(1);
    return responses.poll();
  }

  /** Ends the requests, and returns the last response, if there is one. */
  synchronized R finish() {
    if (status == null) call.halfClose();
    R last = receive();
    receive();
    return last;
  }

  private void await() {
    try {
      wait();
    } catch (InterruptedException interrupted) {
      Thread.currentThread().interrupt();
      close();
      throw Status.CANCELLED.withDescription("interrupted").withCause(interrupted).asRuntimeException();
    }
  }

  @Override
  public void close() {
    call.cancel("closed", null);
  }

  @Override
  public synchronized void onMessage(R response) {
    responses.add(response);
    notifyAll();
  }

  @Override
  public synchronized void onReady() {
    notifyAll();
  }

  @Override
  public synchronized void onClose(Status status, Metadata trailers) {
    this.status = status;
    this.trailers = trailers;
    notifyAll();
  }
}
