"""Hadoop's FsShell and streams, and a job of Spark that loses the node which it uses, once while it writes and once while it reads.

Arguments: BUCKET BUCKET_WITH_VERSIONS VORTEX ROWS
"""

import os
import pathlib
import subprocess
import sys
import time

from pyspark.sql import SparkSession, functions

top, versioned = ("webhdfs://vortex/" + bucket for bucket in sys.argv[1:3])
vortex, rows = sys.argv[3], int(sys.argv[4])
spark = SparkSession.builder.config("spark.ui.enabled", "false").config("spark.log.level", "WARN").getOrCreate()
java, hadoop, configuration = spark._jvm.java, spark._jvm.org.apache.hadoop.fs, spark._jsc.hadoopConfiguration()
fs = hadoop.Path(top).getFileSystem(configuration)


def shell(line, shows="", status=0):
    """@ stands for the bucket."""
    output, usual = java.io.ByteArrayOutputStream(), java.lang.System.out
    java.lang.System.setOut(java.io.PrintStream(output))
    ended = hadoop.FsShell(configuration).run(java.util.regex.Pattern.compile(" ").split(line.replace("@", top)))
    java.lang.System.setOut(usual)
    assert ended == status and shows in " ".join(output.toString().split()), f"{line}: {ended} {output.toString()}"


def shell_commands():
    pathlib.Path("local").write_text("bar\n")
    for step in (("-mkdir -p @/a/b",), ("-put local @/a/f",), ("-put local @/a/f", "", 1), ("-put -f local @/a/f",),
                 ("-checksum @/a/f", "27c076e4987344253650d3335a5d08ce"), ("-appendToFile local @/a/f",), ("-cat @/a/f", "bar bar"),
                 ("-truncate 6 @/a/f",), ("-tail @/a/f", "bar ba"), ("-head @/a/f", "bar"), ("-chmod 640 @/a/f",), ("-chown 7:8 @/a/f",),
                 ("-touch -m -t 20200615:120000 @/a/f",), ("-cp -p @/a/f @/a/g+ü=1",), ("-mv @/a/g+ü=1 @/a/b",),
                 ("-ls -R @/a/b", "-rw-r----- 1 7 8 6 2020-06-15"), ("-find @ -name g*", "/a/b/g+ü=1"), ("-stat %b @/a/f", "6"),
                 ("-du -s @/a", "12 12"), ("-count -q @/a", "none inf none inf 2 2 12"), ("-df @", "webhdfs://vortex"),
                 ("-setfattr -n user.a -v b @/a/f",), ("-getfattr -d @/a/f", 'user.a="b"'), ("-getfacl @/a/f", "group::r--"),
                 ("-touchz @/a/empty",), ("-test -z @/a/empty",), ("-checksum @/a/empty", "0CRC32"), ("-put local @/a/more",),
                 ("-concat @/a/f @/a/empty @/a/more",), ("-get @/a/f fetched",), ("-createSnapshot @/a s", "", 1),
                 ("-rmdir @/a", "", 1), ("-rm -r @/a",), ("-test -e @/a", "", 1)):
        shell(*step)
    assert pathlib.Path("fetched").read_text() == "bar\nbabar\n"


def streams():
    path, renamed = hadoop.Path(top + "/paused"), hadoop.Path(top + "/renamed")
    stream = fs.create(path)
    stream.write(bytes(300_000))
    stream.flush()
    time.sleep(65)  # longer than other requests may pause
    stream.write(b"x")
    stream.close()
    options = spark.sparkContext._gateway.new_array(hadoop.Options.Rename, 1)
    options[0] = hadoop.Options.Rename.OVERWRITE
    fs.rename(path, renamed, options)
    stream = fs.open(renamed)
    stream.seek(300_000)
    assert [stream.read(), stream.read()] == [ord("x"), -1]
    # The request of clients before Hadoop 3.4.
    older = java.lang.Class.forName("org.apache.hadoop.hdfs.web.WebHdfsFileSystem").getDeclaredField("isServerHCFSCompatible")
    older.setAccessible(True)
    for compatible in (False, True):
        older.setBoolean(fs, compatible)
        assert [each.getLength() for each in fs.getFileBlockLocations(renamed, 0, 5)] == [300_001]


def killing(node, at_row):
    """The column id. Computing it kills a node."""
    marker = os.path.abspath(f"killed-{node}")

    def same(number):
        if number == at_row and not os.path.exists(marker):
            pathlib.Path(marker).touch()
            subprocess.run([vortex, "dev", "kill", node], check=True)
        return number
    return functions.udf(same, "long", useArrow=False)("id").alias("id")


def table(ids):
    return ids.selectExpr("id", "concat('a b+%:', id % 3) AS part", "md5(string(id)) AS text")


def verify(path, count, ids="id"):
    right = spark.read.parquet(path).where("text = md5(string(id)) AND part = concat('a b+%:', id % 3)")
    assert tuple(right.select(ids).selectExpr("count(*)", "sum(id)").first()) == (count, sum(range(count)))
    assert fs.exists(hadoop.Path(path + "/_SUCCESS")) and not fs.exists(hadoop.Path(path + "/_temporary"))


shell_commands()
streams()
for size in (50, 20):
    table(spark.range(size)).write.mode("overwrite").partitionBy("part").parquet(versioned + "/table")
    verify(versioned + "/table", size)
# Tasks then write while they compute, so their streams are open when the node dies.
spark.conf.set("spark.sql.maxConcurrentOutputFileWriters", 4)
began = time.monotonic()
table(spark.range(rows, numPartitions=4).select(killing("3", rows * 5 // 8))).write.partitionBy("part").parquet(top + "/table")
print(f"{rows} rows written in {time.monotonic() - began:.1f} s: {fs.getContentSummary(hadoop.Path(top + '/table')).getLength()} bytes")
subprocess.run([vortex, "dev", "start", "3"], check=True)
subprocess.run([vortex, "wait", "healthy", "--timeout", "300"], check=True)
# Several tasks may have failed over, so the client is asked which node it uses.
used = fs.getClass().getDeclaredField("currentNNAddrIndex")
used.setAccessible(True)
os.remove("killed-3")
victim = str(3 - used.getInt(fs))
verify(top + "/table", rows, killing(victim, rows // 2))
assert str(3 - used.getInt(fs)) != victim
