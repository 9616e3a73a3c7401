-- The tables of the first release, as its `holdfast schema postgresql` prints them.
CREATE TABLE IF NOT EXISTS holdfast_lock (
  name bytea PRIMARY KEY,
  tail bigint NOT NULL,      -- the last ticket, which only rises
  idle smallint NOT NULL DEFAULT 0 -- 1 where the name has no row in holdfast_claim
) WITH (fillfactor = 50);
CREATE TABLE IF NOT EXISTS holdfast_claim (
  name bytea NOT NULL,
  ticket bigint NOT NULL,    -- the place in the queue, and the fence
  id bytea NOT NULL,
  kind smallint NOT NULL,    -- 1 mutex, 2 reader/writer, 3 semaphore
  mode smallint NOT NULL,    -- 1 exclusive, 2 shared, 3 counted, 0 a released claim that may come late
  capacity bigint NOT NULL,
  weight bigint NOT NULL,    -- it holds while the weights up to its ticket fit into the capacity
  expires_us bigint NOT NULL, -- microseconds since 1970, UTC, by this server
  queued_us bigint NOT NULL,
  entered_us bigint NOT NULL, -- 0 where it has not seen yet that it holds
  client bytea NOT NULL,     -- zeros: nobody any more
  host text NOT NULL,
  program text NOT NULL,
  note text NOT NULL,
  pid bigint NOT NULL,
  PRIMARY KEY (name, ticket)
) WITH (fillfactor = 50);
CREATE TABLE IF NOT EXISTS holdfast_meta (
  id integer PRIMARY KEY,
  version integer NOT NULL,
  floor bigint NOT NULL,     -- new tickets are above
  swept_us bigint NOT NULL   -- the last sweep
);
INSERT INTO holdfast_meta (id, version, floor, swept_us) VALUES (1, 1, 0, 0) ON CONFLICT DO NOTHING;
