"""A job of Spark whose node dies between a rename of the committer and its response. The argument is the file for the kill point."""

import pathlib
import sys

from pyspark.sql import SparkSession

trap, table = pathlib.Path(sys.argv[1]), "swebhdfs://vortex/lake/table"
# No task is repeated, so that a failure of its commit ends the job, like one of the job's own commit.
spark = SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false").config("spark.log.level", "WARN").getOrCreate()
trap.write_text("gateway: renamed")
spark.range(1000).selectExpr("id", "id % 3 AS part").write.partitionBy("part").parquet(table)
assert not trap.exists()
assert tuple(spark.read.parquet(table).selectExpr("count(*)", "sum(id)").first()) == (1000, sum(range(1000)))
