"""Loads real dumps into a real PostgreSQL, with the part of load.sh that runs beside the primary."""
import gzip
import os
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2

from fakes import RECIPE
from servers import PORT, Postgres

# The rows and the function look like the statements that the load leaves out. earthdistance needs a superuser.
SOURCE = r"""
    CREATE ROLE compose; CREATE ROLE reader;
    CREATE DATABASE source OWNER compose;
    ALTER DATABASE source SET work_mem = '7MB';
    \connect source
    CREATE SCHEMA heroku_ext; CREATE EXTENSION citext SCHEMA heroku_ext; CREATE EXTENSION earthdistance CASCADE;
    CREATE SCHEMA _heroku;
    CREATE FUNCTION _heroku.create_ext() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER AS 'BEGIN END';
    SET ROLE compose;
    CREATE TYPE mood AS ENUM ('good');
    CREATE TABLE "it's OWNER TO" (id int);
    CREATE TABLE notes (id serial PRIMARY KEY, text text DEFAULT 'a;
GRANT b;');
    CREATE TABLE lines (text text);
    CREATE TABLE parent (text text); CREATE TABLE child () INHERITS (parent); ALTER TABLE child ALTER text SET DEFAULT 'a DROP DEFAULT;';
    INSERT INTO lines VALUES ('GRANT ALL ON notes TO reader;'), ('\connect app'), ('it''s'), (E'a;\nDROP TABLE notes;\n');
    INSERT INTO notes DEFAULT VALUES;
    CREATE FUNCTION tidy() RETURNS void LANGUAGE plpgsql AS $body$ BEGIN PERFORM '$$';
DROP TABLE lines;
END $body$;
    CREATE FUNCTION two() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT 1; SELECT 2; END;
    CREATE MATERIALIZED VIEW counts AS SELECT count(*) FROM lines;
    SELECT lo_from_bytea(4711, 'picture');
    GRANT SELECT ON notes TO reader;
    ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader;
    RESET ROLE;
    CREATE TABLE names AS SELECT 'Ann'::heroku_ext.citext AS name;
    CREATE EVENT TRIGGER log_create_ext ON ddl_command_end EXECUTE FUNCTION _heroku.create_ext();
"""
READ = """
    TABLE lines; TABLE counts; SELECT two(), lo_get(4711), prosrc FROM pg_proc WHERE proname = 'tidy';
    BEGIN; INSERT INTO notes DEFAULT VALUES RETURNING text; INSERT INTO child DEFAULT VALUES RETURNING text; ROLLBACK"""
FORMS = {"custom": ["-Fc"], "tar": ["-Ft"], "plain": [], "inserts": ["--inserts"], "clean": ["--clean", "--create"],
         "sessions": ["--use-set-session-authorization", "--quote-all-identifiers"], "without schema": ["-Fc", "-N", "heroku_ext"]}


class LoadTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.postgres = cls.enterClassContext(Postgres(cls.root / "data", cls.root).create())
        cls.postgres.sql(SOURCE)
        cls.dumps = {name: cls.postgres.run("pg_dump", *options, "source") for name, options in FORMS.items()}
        cls.content = cls.postgres.sql(READ, "source")
        cls.postgres.sql("DROP DATABASE source; DROP ROLE compose, reader; CREATE ROLE app LOGIN; CREATE ROLE other LOGIN")

    def setUp(self):
        for name in self.list_databases():
            self.postgres.sql(f"DROP DATABASE {name}")
        self.postgres.sql("CREATE DATABASE app OWNER app")
        self.postgres.sql("CREATE TABLE rehearsal AS SELECT 7", "app", "app")

    def list_databases(self):
        return self.postgres.sql("SELECT datname FROM pg_database WHERE oid > 16383 ORDER BY 1").split()

    def start(self, database="app"):
        variables = os.environ | self.postgres.variables | {"RUNTIME_DIRECTORY": str(self.root)}
        command = [RECIPE / "patroni/load-dump", database]
        return subprocess.Popen(command, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def load(self, dump, code=0, database="app"):
        with self.start(database) as process:
            output = process.communicate(dump, timeout=60)[0].decode(errors="replace")
        self.assertEqual(code, process.returncode, output)
        return output

    def test_each_form_gives_the_user_all_objects_and_keeps_the_earlier_database(self):
        newer = b"\\restrict key\nSET transaction_timeout = 0;\n" + self.dumps["plain"] + b"\\unrestrict key\n"
        packed = {"gzipped": gzip.compress(self.dumps["plain"]), "gzipped custom": gzip.compress(self.dumps["custom"]), "newer": newer}
        for name, dump in (self.dumps | packed).items():
            with self.subTest(name):
                self.setUp()
                self.assertIn("Left out: CREATE EVENT TRIGGER", self.load(dump))
                self.assertEqual(self.content, self.postgres.sql(READ, "app", "app"))
                self.assertEqual("Ann|t|", self.postgres.sql("""
                    ALTER TABLE names ADD age int; ALTER TYPE mood ADD VALUE 'bad'; DROP FUNCTION tidy; DROP TABLE "it's OWNER TO";
                    ALTER EXTENSION citext UPDATE; COMMENT ON EXTENSION citext IS 'mine';
                    SELECT name, earth() > 0, to_regnamespace('_heroku') FROM names WHERE name = 'ann'""", "app", "app"))
                [_, kept] = self.list_databases()
                self.assertEqual("7", self.postgres.sql("TABLE rehearsal", kept))

    def test_a_setting_of_the_dumped_database_is_named(self):
        for name in "custom", "tar", "clean":
            self.setUp()
            self.assertIn("Left out: ALTER DATABASE source SET work_mem", self.load(self.dumps[name]))

    def test_a_dump_from_a_terminal_loads(self):
        self.load(self.dumps["plain"].replace(b"\n", b"\r\n"))
        self.assertEqual("1", self.postgres.sql("SELECT count(*) FROM lines WHERE text = 'it''s'", "app", "app"))

    def test_a_cut_or_broken_dump_changes_nothing(self):
        plain, custom = self.dumps["plain"], self.dumps["custom"]
        for dump, reason in [
            (b"", "cut off"), (plain[:plain.index(b"COPY public.notes")], "cut off"), (plain[:plain.index(b"it's\n")], "cut off"),
            (plain + plain[:plain.index(b"CREATE")], "cut off"), (custom[:-30], "end of file"), (gzip.compress(plain)[:-4], "gzip"),
            (custom[:6] + b"\x63" + custom[7:], "convert it"), (plain.replace(b"earthdistance", b"typo"), '"typo" is not available'),
            (b"\\! true\n" + plain, "command of psql"), (self.postgres.run("pg_dumpall", "--clean"), "pg_dumpall"),
        ]:
            with self.subTest(reason):
                self.assertIn(reason, self.load(dump, code=1))
                self.assertEqual(["app"], self.list_databases())
                self.assertEqual("7", self.postgres.sql("TABLE rehearsal", "app"))

    def test_a_database_without_its_user_is_refused(self):
        for name in "other", "postgres":
            self.assertIn("add it to DATABASES", self.load(self.dumps["plain"], code=1, database=name))

    def test_a_second_load_is_refused_while_the_first_runs(self):
        with self.start() as first:
            while len(self.list_databases()) < 2 and first.poll() is None:
                time.sleep(0.05)
            self.assertIn("another dump", self.load(self.dumps["plain"], code=1))
            first.communicate(self.dumps["plain"])
        self.assertEqual(0, first.returncode)

    def test_the_rights_and_settings_of_the_database_stay(self):
        self.postgres.sql("""
            REVOKE CONNECT ON DATABASE app FROM PUBLIC; GRANT CREATE ON DATABASE app TO other WITH GRANT OPTION;
            ALTER DATABASE app SET search_path = "$user", public, "A b"; ALTER ROLE other IN DATABASE app SET my.note = 'a=''b'""")
        read = """SELECT unnest(datacl)::text FROM pg_database WHERE datname = 'app' UNION SELECT setrole || setconfig::text
                  FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase WHERE datname = 'app' ORDER BY 1"""
        before = self.postgres.sql(read)
        self.load(self.postgres.run("pg_dump", "app"))
        self.assertEqual(before, self.postgres.sql(read))

    def test_programs_that_reconnect_at_once_do_not_stop_the_swap(self):
        def hold_connection():
            deadline = time.monotonic() + 30
            while time.monotonic() < deadline:
                try:
                    with psycopg2.connect(host=str(self.root), port=PORT, dbname="app", user="app").cursor() as cursor:
                        cursor.execute("SELECT pg_sleep(30) WHERE to_regclass('rehearsal') IS NOT NULL")
                        return cursor.rowcount
                except psycopg2.Error:
                    continue

        with ThreadPoolExecutor(5) as pool:
            programs = [pool.submit(hold_connection) for _ in range(5)]
            self.load(self.dumps["custom"])
        self.assertEqual([0] * 5, [program.result() for program in programs])
