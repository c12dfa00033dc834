"""Files of the Python SDK that are dropped, wrapped, or inherited. In a process without other channels of gRPC.

usage: python_file_checks.py ADDRESSES KEY
"""

import contextlib
import gc
import gzip
import multiprocessing
import os
import pickle
import subprocess
import sys
import unittest
import warnings

import fsspec
import vortexnetfs

OPTIONS = {"addresses": sys.argv[1], "key": sys.argv[2], "plaintext": True, "timeout": 120}
SYSTEM = fsspec.filesystem("vortex", **OPTIONS)
OPENERS = {
    "binary": lambda path: (SYSTEM.open(path, "wb"), b"new"),
    "text": lambda path: (SYSTEM.open(path, "w"), "new"),
    "compressed": lambda path: (SYSTEM.open(path, "wb", compression="gzip"), b"new"),
    "compressed text": lambda path: (SYSTEM.open(path, "w", compression="gzip"), "new"),
    "url": lambda path: (fsspec.open("vortex:/" + path, "w", **OPTIONS), "new"),
    "compressed url": lambda path: (fsspec.open("vortex:/" + path, "wb", compression="gzip", **OPTIONS), b"new"),
}


def succeeds_in_children(function, count=1):
    children = [multiprocessing.get_context("fork").Process(target=function) for _ in range(count)]
    for child in children:
        child.start()
    for child in children:
        child.join(60)
        child.kill()
    return all(child.exitcode == 0 for child in children)


class Files(unittest.TestCase):
    def setUp(self):
        warnings.filterwarnings("ignore", ".* was not stored")
        self.folder = "/" + self.id()
        self.path = self.folder + "/file"
        SYSTEM.pipe_file(self.path, b"old")
        self.addCleanup(SYSTEM.rm, self.folder, recursive=True)

    def content(self):
        data = SYSTEM.cat_file(self.path)
        return gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data

    def test_only_a_block_that_succeeds_replaces_the_file(self):
        for name, opener in OPENERS.items():
            with self.subTest(name):
                SYSTEM.pipe_file(self.path, b"old")
                opened, data = opener(self.path)
                with self.assertRaises(KeyError), opened as file:
                    file.write(data)
                    raise KeyError
                del opened, file
                self.assertEqual(self.content(), b"old")
                opened, data = opener(self.path)
                with opened as file:
                    file.write(data)
                self.assertEqual(self.content(), b"new")

    def test_the_end_of_a_block_reports_that_the_file_was_not_stored(self):
        for name, opener in OPENERS.items():
            with self.subTest(name):
                opened, data = opener(f"{self.folder}/{name}")
                with self.assertLogs("vortexnetfs"), self.assertRaises(OSError), opened as file:
                    file.write(data)
                    SYSTEM.mkdir(f"{self.folder}/{name}")

    def test_the_handlers_of_an_exception_can_store_files(self):
        class Report:
            def __enter__(_):
                pass

            def __exit__(*_):
                with SYSTEM.open(self.path, "w") as report:
                    report.write("report")

        file = SYSTEM.open(self.path, "w")
        try:
            with Report():
                raise KeyError
        except KeyError:
            self.assertEqual(self.content(), b"report")
            file.write("handled")
            file.close()
        self.assertEqual(self.content(), b"handled")

    def test_a_file_that_is_dropped_is_stored(self):
        pickle.dump([1], SYSTEM.open(self.path, "wb"))
        self.assertEqual(pickle.loads(self.content()), [1])
        SYSTEM.open(self.path, "w", compression="gzip").write("new")
        self.assertEqual(self.content(), b"new")

    def test_a_file_that_is_dropped_after_a_failure_is_not_stored(self):
        with self.assertWarnsRegex(RuntimeWarning, "was not stored"), contextlib.suppress(TypeError):
            pickle.dump([1, sys.stdin], SYSTEM.open(self.path, "wb"))
        file = SYSTEM.open(self.path, "wb")
        with contextlib.suppress(KeyError), gzip.GzipFile(fileobj=file, mode="wb"):
            raise KeyError
        with self.assertWarnsRegex(RuntimeWarning, "was not stored"):
            del file
        self.assertEqual(self.content(), b"old")

    def test_a_successful_exit_is_no_failure(self):
        for mode, data in (("w", "text"), ("wb", b"bytes")):
            with self.assertRaises(SystemExit), SYSTEM.open(self.path, mode) as file:
                file.write(data)
                sys.exit(0)
            self.assertEqual(len(self.content()), len(data))

    def test_a_file_that_another_block_closes_after_a_failure_causes_a_warning(self):
        with self.assertWarnsRegex(RuntimeWarning, "was not stored"), self.assertRaises(KeyError):
            with contextlib.closing(SYSTEM.open(self.path, "wb")):
                raise KeyError
        self.assertEqual(self.content(), b"old")

    def test_a_file_that_is_left_open_causes_a_warning(self):
        cycle = [SYSTEM.open(self.path, "w")]
        cycle[0].write("new")
        cycle.append(cycle)
        with self.assertWarnsRegex(RuntimeWarning, "was not stored"):
            del cycle
            gc.collect()
        program = f"import fsspec; file = fsspec.filesystem('vortex', **{OPTIONS}).open({self.path!r}, 'w'); file.write('new')"
        ended = subprocess.run([sys.executable, "-B", "-c", program], capture_output=True, text=True)
        self.assertIn(self.path + " was not stored", ended.stderr)
        self.assertEqual(self.content(), b"old")

    def test_clients_and_readers_work_after_a_fork(self):
        def child():
            assert reader.read() == data[1:]
            SYSTEM.client.append(self.path, b" child")
            vortexnetfs.Client(**OPTIONS).stat("/")
            self.assertRaises(ValueError, writer.write, b"child")
            writer.close()

        data = os.urandom(9 << 20)
        SYSTEM.pipe_file(self.folder + "/large", data)
        with SYSTEM.client.open(self.folder + "/large") as reader, SYSTEM.open(self.path, "ab") as writer:
            reader.read(1)
            writer.write(data)
            writer.write(b" parent")
            self.assertTrue(succeeds_in_children(child))
            self.assertEqual(reader.read(), data[1:])
        self.assertEqual(self.content(), b"old child" + data + b" parent")
        self.assertTrue(succeeds_in_children(lambda: [SYSTEM.cat_file(self.path, 0, 1) for _ in range(50)], 4))

    def test_a_fork_keeps_the_locks_of_the_parent(self):
        with SYSTEM.client.lock(self.path):
            self.assertTrue(succeeds_in_children(lambda: self.assertRaises(RuntimeError, SYSTEM.info, "/")))
            with self.assertRaises(vortexnetfs.InUse), SYSTEM.client.lock(self.path, wait=False):
                pass

    def test_moving_several_files(self):
        def names():
            return [path.removeprefix(self.folder) for path in SYSTEM.find(self.folder)]

        for name in ("a.txt", "b.txt", "[c]", "d/a.txt"):
            SYSTEM.pipe_file(f"{self.folder}/{name}", b"")
        self.assertRaises(ValueError, SYSTEM.mv, [self.folder + "/a.txt", self.folder + "/d/a.txt"], self.folder)
        self.assertRaises(ValueError, SYSTEM.mv, [self.path, self.folder + "/a.txt"], [self.folder + "/a.txt", self.path])
        self.assertRaises(FileNotFoundError, SYSTEM.mv, self.folder + "/*.csv", self.folder + "/new")
        self.assertRaises(OSError, SYSTEM.mv, self.folder + "/a*", self.path)
        SYSTEM.mv(self.folder + "/*.txt", self.folder + "/new")
        SYSTEM.mv(self.folder + "/[c]", self.folder + "/c")
        SYSTEM.mv([self.path, self.folder + "/d"], [self.folder + "/e", self.folder + "/f"])
        self.assertEqual(names(), ["/c", "/e", "/f/a.txt", "/new/a.txt", "/new/b.txt"])
        SYSTEM.mv(self.folder + "/f", self.folder + "/new")
        SYSTEM.mv(self.folder + "/new/**", self.folder + "/g")
        self.assertEqual([name.replace("/g/new", "/g") for name in names()], ["/c", "/e", "/g/a.txt", "/g/b.txt", "/g/f/a.txt"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
