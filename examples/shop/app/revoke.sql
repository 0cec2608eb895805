-- Drops all logins of the shop but the one that the secret names.
\set ON_ERROR_STOP on
\set name `cut -s -d : -f 1 "$CREDENTIALS_DIRECTORY/shop-login"`

SELECT format('DROP ROLE %I', rolname) FROM pg_auth_members JOIN pg_roles ON pg_roles.oid = member
WHERE roleid = 'shop'::regrole AND rolname <> :'name' \gexec
