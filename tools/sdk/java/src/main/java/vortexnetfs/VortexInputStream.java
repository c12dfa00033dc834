package vortexnetfs;

import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.Objects;
import vortexnetfs.v1.FilesGrpc;
import vortexnetfs.v1.Range;
import vortexnetfs.v1.ReadRequest;
import vortexnetfs.v1.ReadResponse;

/** Reads one content of a file, or fails with PRECONDITION_FAILED if that was changed. */
public final class VortexInputStream extends InputStream {
  private final Nodes nodes;
  private final String path;
  private String etag;
  private long position;
  private boolean closed;
  private BlockingCall<ReadRequest, ReadResponse> call;
  private ByteBuffer rest = ByteBuffer.allocate(0);

  VortexInputStream(Nodes nodes, String path, String etag) {
    this.nodes = nodes;
    this.path = path;
    this.etag = etag;
  }

  public long position() {
    return position;
  }

  /** Continues at this offset, without transferring what lies between. */
  public void seek(long offset) {
    if (offset < 0) throw new IllegalArgumentException("negative position");
    if (offset != position) dropCall();
    position = offset;
  }

  @Override
  public int read() throws IOException {
    if (!fill()) return -1;
    position++;
    return rest.get() & 0xff;
  }

  @Override
  public int read(byte[] into, int offset, int length) throws IOException {
    Objects.checkFromIndexSize(offset, length, into.length);
    if (length > 0 && !fill()) return -1;
    int count = Math.min(length, rest.remaining());
    rest.get(into, offset, count);
    position += count;
    return count;
  }

  @Override
  public long transferTo(OutputStream out) throws IOException {
    long start = position;
    var buffer = new byte[256 << 10];
    for (int count; (count = read(buffer)) >= 0; ) out.write(buffer, 0, count);
    return position - start;
  }

  @Override
  public int available() {
    return rest.remaining();
  }

  @Override
  public void close() {
    closed = true;
    dropCall();
  }

  private void dropCall() {
    if (call != null) call.close();
    call = null;
    rest.limit(0);
  }

  private boolean fill() throws IOException {
    if (closed) throw new IOException("the stream is closed");
    if (rest.hasRemaining()) return true;
    ReadResponse response = receive();
    if (response != null) rest = response.getData().asReadOnlyByteBuffer();
    return response != null;
  }

  /** Continues at another node after a failure. */
  private ReadResponse receive() throws IOException {
    try {
      if (call != null) return call.receive();
    } catch (StatusRuntimeException failure) {
      dropCall();
    }
    return nodes.run(path, attempt -> {
      var request = ReadRequest.newBuilder().setPath(path).setIfEtag(etag).setRange(Range.newBuilder().setOffset(position));
      var started = new BlockingCall<>(attempt.channel, FilesGrpc.getReadMethod(), request.build());
      etag = started.receive().getInfo().getEtag();
      call = started;
      return call.receive();
    });
  }
}
