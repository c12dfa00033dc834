"""DuckDB with its extension httpfs."""

from commands import AWKWARD, Commands
from http_test import expect

ROWS = 400_000


class DuckdbCommands(Commands):
    program = "duckdb"
    # The extension has no signature if a distribution has built it.
    probe = ["-unsigned", "-c", "SET autoinstall_known_extensions = false; LOAD httpfs"]

    def configure(self):
        self.top = "s3://" + self.bucket

    def query(self, statement):
        secret = f"KEY_ID '{self.s3.key}', SECRET '{self.s3.secret}', ENDPOINT '{self.s3.address}', URL_STYLE 'path', USE_SSL false"
        setup = f"LOAD httpfs; SET s3_uploader_max_filesize = '50GB'; CREATE SECRET (TYPE s3, {secret})"
        return self.text("-unsigned", "-csv", "-noheader", "-c", f"{setup}; {statement}").splitlines()[-1]

    def check_tables(self, cluster):
        rows = f"(SELECT i, i % 3 AS part, md5(i::text) AS text FROM range({ROWS}) numbers(i))"
        # DuckDB cuts letters that are not ASCII off the end of a directory that it writes to.
        for path, options, pattern in ((AWKWARD + ".parquet", "FORMAT parquet", ""), (AWKWARD + ".csv", "FORMAT csv", ""),
                                       (AWKWARD + "-parts", "FORMAT parquet, PARTITION_BY (part)", "/*/*.parquet")):
            self.query(f"COPY {rows} TO '{self.top}/{path}' ({options})")
            found = self.query(f"SELECT count(*), sum(i) FROM '{self.top}/{path}{pattern}' WHERE text = md5(i::text)")
            expect(found == f"{ROWS},{sum(range(ROWS))}", f"the rows of {path}: {found}")
        self.query(f"ATTACH '{self.folder}/local.db' AS local; CREATE TABLE local.numbers AS FROM range(7)")
        cluster.run("store", self.folder + "/local.db", f"/{self.bucket}/{AWKWARD}.db")
        found = self.query(f"ATTACH '{self.top}/{AWKWARD}.db' AS remote (READ_ONLY); SELECT count(*) FROM remote.numbers")
        expect(found == "7", f"a database that was stored by a command: {found}")
