"""Tells under which circumstances a file is being closed. Wrappers, such as text files, do not pass that on."""

import dis
import gc
import sys
import threading

_collecting = None  # the thread


def is_failure(exception):
    return exception is not None and not (isinstance(exception, SystemExit) and not exception.code)


def failed_blocks():
    """The number of with-blocks that a failure is ending right now, whatever their objects are."""
    count, frame = 0, sys._getframe() if is_failure(sys.exc_info()[1]) else None
    while frame:
        count += dis.opname[frame.f_code.co_code[frame.f_lasti]] == "WITH_EXCEPT_START"
        frame = frame.f_back
    return count


def collects_cycles():
    """Then a file may be finalized before its wrapper."""
    return _collecting == threading.get_ident()


@gc.callbacks.append
def _note_collection(phase, _):
    global _collecting
    _collecting = threading.get_ident() if phase == "start" else None
