package vortexnetfs;

import com.google.protobuf.DescriptorProtos.MethodOptions.IdempotencyLevel;
import com.google.protobuf.Message;
import com.google.protobuf.UnsafeByteOperations;
import io.grpc.ChannelCredentials;
import io.grpc.InsecureChannelCredentials;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.TlsChannelCredentials;
import io.grpc.protobuf.ProtoMethodDescriptorSupplier;
import java.io.ByteArrayInputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import vortexnetfs.VortexException.Code;
import vortexnetfs.v1.*;

/** A connection to a cluster, for any number of threads. Paths are absolute; failures are a VortexException. */
public final class VortexClient implements AutoCloseable {
  private static final int PIECE = 256 << 10;
  private static final Set<String> WITHOUT_DEADLINE = Set.of("Changes", "Copy", "RemoveTree", "RestoreTrash", "EmptyTrash");

  /** Data that are opened for each attempt, such as {@code () -> Files.newInputStream(path)}. */
  public interface Content {
    InputStream open() throws IOException;
  }

  /** Must hold for a write to take effect. */
  public interface Condition extends Consumer<WriteTarget.Builder> {
    /** Or else EXISTS. */
    static Condition ifAbsent() {
      return target -> target.setIfAbsent(true);
    }

    /** Or else PRECONDITION_FAILED. */
    static Condition ifVersion(long version) {
      return target -> target.setIfVersion(version);
    }
  }

  public static final class Builder {
    private final List<String> addresses;
    private final String key;
    private ChannelCredentials credentials = TlsChannelCredentials.create();
    private Duration timeout = Duration.ofSeconds(30);

    private Builder(List<String> addresses, String key) {
      this.addresses = addresses;
      this.key = key;
    }

    /** By default, TLS with the certificates that the JVM trusts. */
    public Builder credentials(ChannelCredentials credentials) {
      this.credentials = credentials;
      return this;
    }

    public Builder plaintext() {
      return credentials(InsecureChannelCredentials.create());
    }

    /** For a short call, and for retries after the first failure; 30 s by default, at most 2 minutes. */
    public Builder timeout(Duration timeout) {
      this.timeout = timeout;
      return this;
    }

    public VortexClient build() {
      return new VortexClient(new Nodes(addresses, key, credentials, timeout));
    }
  }

  private final Nodes nodes;

  private VortexClient(Nodes nodes) {
    this.nodes = nodes;
  }

  /** Takes the gRPC addresses of some nodes, and an access key. */
  public static Builder builder(List<String> addresses, String key) {
    return new Builder(addresses, key);
  }

  @Override
  public void close() {
    nodes.close();
  }

  /** Calls any method of FilesGrpc or AdminGrpc that has no stream. */
  public <Q extends Message, R> R call(MethodDescriptor<Q, R> method, Q request) throws IOException {
    var declared = ((ProtoMethodDescriptorSupplier) method.getSchemaDescriptor()).getMethodDescriptor();
    var path = declared.getInputType().findFieldByName("path");
    return nodes.run(path == null ? declared.getName() : (String) request.getField(path), attempt -> {
      attempt.sent = declared.getOptions().getIdempotencyLevel() != IdempotencyLevel.NO_SIDE_EFFECTS;
      return attempt.invoke(method, request, WITHOUT_DEADLINE.contains(declared.getName()) ? null : nodes.timeout);
    });
  }

  /** The general form of store(), append() and writeAt(). */
  public FileInfo write(WriteTarget target, Content content) throws IOException {
    var previous = new AtomicReference<InputStream>();
    return nodes.run(target.getPath(), attempt -> {
      try (var source = content.open(); var call = new BlockingCall<>(attempt.channel, FilesGrpc.getWriteMethod())) {
        if (previous.getAndSet(source) == source) {
          throw new VortexException(Code.INVALID_ARGUMENT, target.getPath(),
              "cannot repeat the write: the content is a used stream; open a new one, or use newOutputStream()", null);
        }
        for (var request = WriteRequest.newBuilder().setTarget(target); !attempt.sent; request.clear()) {
          var piece = new byte[PIECE];
          int count = source.readNBytes(piece, 0, PIECE);
          call.send(request.setData(UnsafeByteOperations.unsafeWrap(piece, 0, count)).setCommit(count < PIECE).build());
          attempt.sent = request.getCommit();
        }
        return call.finish();
      }
    });
  }

  private static WriteTarget.Builder target(String path, Condition... conditions) {
    var target = WriteTarget.newBuilder().setPath(path);
    for (Condition condition : conditions) condition.accept(target);
    return target;
  }

  /** Creates or replaces a file atomically. */
  public FileInfo store(String path, Content content, Condition... conditions) throws IOException {
    return write(target(path, conditions).build(), content);
  }

  public FileInfo store(String path, byte[] data, Condition... conditions) throws IOException {
    return store(path, () -> new ByteArrayInputStream(data), conditions);
  }

  /** Appends in one piece, and creates a missing file. */
  public FileInfo append(String path, byte[] data, Condition... conditions) throws IOException {
    return write(target(path, conditions).setAppend(true).build(), () -> new ByteArrayInputStream(data));
  }

  public FileInfo writeAt(String path, long offset, byte[] data, Condition... conditions) throws IOException {
    return write(target(path, conditions).setOffset(offset).build(), () -> new ByteArrayInputStream(data));
  }

  public FileInfo resize(String path, long size) throws IOException {
    return call(FilesGrpc.getResizeMethod(), ResizeRequest.newBuilder().setPath(path).setSize(size).build());
  }

  public byte[] fetch(String path) throws IOException {
    try (var in = new VortexInputStream(nodes, path, "")) {
      return in.readAllBytes();
    }
  }

  public VortexInputStream newInputStream(String path) throws IOException {
    return new VortexInputStream(nodes, path, stat(path).getEtag());
  }

  public VortexOutputStream newOutputStream(String path, Condition... conditions) {
    return new VortexOutputStream(this, target(path, conditions).build());
  }

  public FileInfo stat(String path) throws IOException {
    return call(FilesGrpc.getStatMethod(), StatRequest.newBuilder().setPath(path).build());
  }

  /** Returns all entries by name. call() gives single pages. */
  public List<DirectoryEntry> list(String path) throws IOException {
    var entries = new ArrayList<DirectoryEntry>();
    for (var request = ListRequest.newBuilder().setPath(path); ; ) {
      ListResponse page = call(FilesGrpc.getListMethod(), request.build());
      entries.addAll(page.getEntriesList());
      if (!page.getMore()) return entries;
      request.setAfter(entries.get(entries.size() - 1).getName());
    }
  }

  /** Returns what was removed at a path or below it. */
  public List<TrashItem> listTrash(String path) throws IOException {
    return nodes.run(path, attempt -> {
      var items = new ArrayList<TrashItem>();
      FilesGrpc.newBlockingStub(attempt.channel).listTrash(PathRequest.newBuilder().setPath(path).build())
          .forEachRemaining(items::add);
      return items;
    });
  }

  public void createDirectory(String path) throws IOException {
    call(FilesGrpc.getMakeDirectoryMethod(), MakeDirectoryRequest.newBuilder().setPath(path).build());
  }

  /** Creates a directory and its parents, unless they exist. */
  public void createDirectories(String path) throws IOException {
    call(FilesGrpc.getMakeDirectoryMethod(), MakeDirectoryRequest.newBuilder().setPath(path).setParents(true).build());
  }

  public void rename(String path, String to) throws IOException {
    rename(path, to, RenameMode.RENAME_MODE_REPLACE);
  }

  public void rename(String path, String to, RenameMode mode) throws IOException {
    call(FilesGrpc.getRenameMethod(), RenameRequest.newBuilder().setPath(path).setTo(to).setMode(mode).build());
  }

  /** Copies a file without transferring data. */
  public FileInfo copy(String path, String to) throws IOException {
    return call(FilesGrpc.getCopyMethod(), CopyRequest.newBuilder().setPath(path).setTo(to).build());
  }

  public void remove(String path) throws IOException {
    call(FilesGrpc.getRemoveMethod(), RemoveRequest.newBuilder().setPath(path).build());
  }

  public void removeDirectory(String path) throws IOException {
    call(FilesGrpc.getRemoveDirectoryMethod(), PathRequest.newBuilder().setPath(path).build());
  }

  public void removeTree(String path) throws IOException {
    call(FilesGrpc.getRemoveTreeMethod(), PathRequest.newBuilder().setPath(path).build());
  }

  /** Waits for an advisory lock, and creates a missing file. Closing fails with EXPIRED if the lock was lost. */
  public Closeable lock(String path, boolean shared) throws IOException {
    return lock(path, OpenRequest.Lock.newBuilder().setShared(shared).setWait(true));
  }

  /** The same, but fails with IN_USE instead of waiting. */
  public Closeable tryLock(String path, boolean shared) throws IOException {
    return lock(path, OpenRequest.Lock.newBuilder().setShared(shared));
  }

  private Closeable lock(String path, OpenRequest.Lock.Builder lock) throws IOException {
    return nodes.run(path, attempt -> {
      var call = new BlockingCall<>(attempt.channel, FilesGrpc.getOpenMethod());
      call.send(OpenRequest.newBuilder().setOpen(OpenRequest.File.newBuilder().setPath(path).setCreate(true)).build());
      call.receive();
      call.send(OpenRequest.newBuilder().setLock(lock).build());
      if (!call.receive().getLocked()) {
        call.close();
        throw new VortexException(Code.IN_USE, path, "the file is locked", null);
      }
      return () -> {
        try {
          call.finish();
        } catch (StatusRuntimeException failure) {
          throw new VortexException(Code.EXPIRED, path, "the lock was lost", failure);
        }
      };
    });
  }
}
