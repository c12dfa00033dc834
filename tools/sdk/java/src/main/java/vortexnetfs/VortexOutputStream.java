package vortexnetfs;

import java.io.BufferedOutputStream;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import vortexnetfs.v1.WriteTarget;

/** Collects data so that they can be sent again, and stores them atomically in close(), unless abort() came first. */
public final class VortexOutputStream extends OutputStream {
  private static final int MEMORY_MAX = 8 << 20;

  private final VortexClient client;
  private final WriteTarget target;
  private final ByteArrayOutputStream memory = new ByteArrayOutputStream();
  private Path file;
  private OutputStream spool = memory;

  VortexOutputStream(VortexClient client, WriteTarget target) {
    this.client = client;
    this.target = target;
  }

  @Override
  public void write(int value) throws IOException {
    write(new byte[] {(byte) value});
  }

  @Override
  public void write(byte[] data, int offset, int length) throws IOException {
    if (spool == null) throw new IOException("the stream is closed");
    try {
      if (file == null && length > MEMORY_MAX - memory.size()) {
        file = Files.createTempFile("vortex-", null);
        spool = new BufferedOutputStream(Files.newOutputStream(file));
        memory.writeTo(spool);
      }
      spool.write(data, offset, length);
    } catch (IOException failure) {
      abort();
      throw failure;
    }
  }

  /** Discards the data. */
  public void abort() throws IOException {
    try {
      if (spool != null) spool.close();
    } finally {
      spool = null;
      if (file != null) Files.deleteIfExists(file);
    }
  }

  @Override
  public void close() throws IOException {
    if (spool == null) return;
    try {
      spool.flush();
      client.write(target, () -> file == null ? new ByteArrayInputStream(memory.toByteArray()) : Files.newInputStream(file));
    } finally {
      abort();
    }
  }
}
