import os
import subprocess
import time

import psycopg2

from fakes import RECIPE
from server import PORT, PROGRAMS, ServerTest

# It stands in for fleet. While a secret changes, programs connect with the old value and with the new one.
FLEETCTL = """#!/bin/bash
set -e
[ "$1" != exec ] || exec "${@:5}"
cat >"$PGHOST/new"
for value in "$PGHOST/$3" "$PGHOST/new"; do
  [ ! -e "$value" ] || env $(<"$value") psql -c 'SELECT 1' "$DATABASE"
done
[ -z "$ROLLS_BACK" ] || exit 1
mv "$PGHOST/new" "$PGHOST/$3"
"""
FIRST = {"PGUSER": "app_20261224100000", "PGPASSWORD": "first"}


class LoginTest(ServerTest):
    def setUp(self):
        (self.root / "data/pg_hba.conf").write_text("local all postgres trust\nlocal all all scram-sha-256\n")
        (self.root / "fleetctl").write_text(FLEETCTL)
        (self.root / "fleetctl").chmod(0o755)
        self.start_server({"log_statement": "all", "log_min_duration_statement": 0})
        self.variables = {"PATH": f"{self.root}:{PROGRAMS}:{os.environ['PATH']}", "PGHOST": self.root, "PGPORT": str(PORT)}
        self.variables |= {"PGUSER": "postgres", "PATRONI_SUPERUSER_PASSWORD": "unused", "APP_PASSWORD": "old", "shop": "teapot"}
        self.run_unit()

    def run_unit(self, **variables):
        subprocess.run([RECIPE / "scripts/login", "shop"], env=self.variables | variables, check=True)

    def renew(self, *database, **variables):
        # The name of a login has the second.
        time.sleep(1 - time.time() % 1)
        variables = self.variables | {"DATABASE": "".join(database) or "app"} | variables
        return subprocess.run([RECIPE / "new-login.sh", "pg", *database], env=variables, capture_output=True, text=True)

    def read_secret(self, name="pg-login"):
        return dict(line.split("=") for line in (self.root / name).read_text().split())

    def find_owner(self, login, database="app"):
        """Returns who owns a new table of the login, or None if that is locked out."""
        try:
            connection = psycopg2.connect(host=self.root, port=PORT, dbname=database, user=login["PGUSER"], password=login["PGPASSWORD"])
        except psycopg2.OperationalError:
            return None
        self.addCleanup(connection.close)
        with connection.cursor() as cursor:
            cursor.execute("CREATE TABLE notes (); SELECT tableowner FROM pg_tables WHERE tablename = 'notes'")
            [(owner,)] = cursor.fetchall()
        connection.rollback()
        return owner

    def test_the_earlier_login_is_locked_only_after_all_programs_have_the_new_one_and_stays_locked(self):
        first = {"FIRST_LOGIN_USERNAME": FIRST["PGUSER"], "FIRST_LOGIN_PASSWORD": FIRST["PGPASSWORD"]}
        self.run_unit(**first)
        (self.root / "pg-login").write_text("".join(f"{name}={value}\n" for name, value in FIRST.items()))
        self.assertIn("the earlier ones stay valid", self.renew(ROLLS_BACK="yes").stderr)
        self.assertEqual("app", self.find_owner(FIRST))

        self.assertEqual("", self.renew().stderr)
        self.run_unit(**first)
        logins = [FIRST, self.read_secret(), {"PGUSER": "app", "PGPASSWORD": "old"}]
        self.assertEqual([None, "app", "app"], [self.find_owner(login) for login in logins])
        self.assertNotIn(self.read_secret()["PGPASSWORD"], (self.root / "log").read_text())

    def test_each_database_has_logins_of_its_own(self):
        self.assertEqual(["", ""], [self.renew("shop").stderr, self.renew().stderr])
        self.assertEqual("shop", self.find_owner(self.read_secret("pg-shop-login"), "shop"))
        self.assertIsNone(self.find_owner(self.read_secret(), "shop"))

    def test_a_wrong_database_gets_no_secret(self):
        for name, reason in ("postgres", "take one from DATABASES"), ("a'b", "take one from DATABASES"), ("typo", "does not exist"):
            self.assertIn(reason, self.renew(name).stderr)
            self.assertFalse((self.root / f"pg-{name}-login").exists())
