-- Creates the database, and the login that the secret names. Earlier logins stay valid.
\set ON_ERROR_STOP on
\getenv name PGUSER
\getenv password PGPASSWORD

-- PostgreSQL would log a failed statement with its password.
SET log_min_error_statement = panic;

SELECT 'CREATE ROLE shop' WHERE to_regrole('shop') IS NULL \gexec
SELECT 'CREATE DATABASE shop OWNER shop' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'shop') \gexec
SELECT format('CREATE ROLE %I IN ROLE shop', :'name') WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = :'name') \gexec
ALTER ROLE :"name" LOGIN PASSWORD :'password';

-- The role "shop" owns all tables, so a login can be dropped.
ALTER ROLE :"name" SET role = shop;
