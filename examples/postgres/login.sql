-- Creates the database "app", and its owner of the same name.
\set ON_ERROR_STOP on
\getenv password APP_PASSWORD

-- PostgreSQL would log a failed statement with its password.
SET log_min_error_statement = panic;

SELECT 'CREATE ROLE app' WHERE to_regrole('app') IS NULL \gexec
SELECT 'CREATE DATABASE app OWNER app' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'app') \gexec
ALTER ROLE app LOGIN PASSWORD :'password';
