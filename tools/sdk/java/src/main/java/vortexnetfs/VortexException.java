package vortexnetfs;

import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.util.Arrays;

/** The failure of a call. */
public final class VortexException extends IOException {
  private static final long serialVersionUID = 1;
  private static final Metadata.Key<String> REASON = Nodes.header("vortex-error");

  /** The reasons that programs handle. All others are FAILED. */
  public enum Code {
    NOT_FOUND, EXISTS, PRECONDITION_FAILED, NOT_EMPTY, IS_DIRECTORY, NOT_DIRECTORY, INVALID_PATH, INVALID_ARGUMENT,
    UNAUTHENTICATED, PERMISSION_DENIED, IN_USE, EXPIRED, NO_SPACE, QUOTA_EXCEEDED, TOO_LARGE, DAMAGED,
    BUSY, UNREACHABLE, TIMED_OUT, TOO_FEW_NODES, OUTCOME_UNKNOWN, FAILED
  }

  private final Code code;
  private boolean isTransient;

  VortexException(Code code, String path, String message, Throwable cause) {
    super(path + ": " + message, cause);
    this.code = code;
  }

  public Code code() {
    return code;
  }

  /** Whether nothing was changed, and the same call may succeed later. */
  public boolean isTransient() {
    return isTransient;
  }

  static VortexException of(StatusRuntimeException failure, String path) {
    Status status = failure.getStatus();
    String name = failure.getTrailers() == null ? null : failure.getTrailers().get(REASON);
    boolean lost = switch (status.getCode()) {
      case UNAVAILABLE -> true;
      case DEADLINE_EXCEEDED, CANCELLED, INTERNAL, UNKNOWN -> name == null;
      default -> false;
    };
    Code code = Arrays.stream(Code.values()).filter(each -> each.name().equalsIgnoreCase(name)).findAny()
        .orElse(lost ? Code.UNREACHABLE : Code.FAILED);
    var error = new VortexException(code, path, status.getDescription(), status.getCause());
    error.isTransient = lost;
    return error;
  }
}
