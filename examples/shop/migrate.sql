CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, placed timestamptz DEFAULT now());
CREATE TABLE IF NOT EXISTS reports (started timestamptz, host text, orders integer);
CREATE TABLE IF NOT EXISTS migrations (ran timestamptz);
INSERT INTO migrations VALUES (now());
