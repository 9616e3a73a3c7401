-- The tables of the first release, as its `holdfast schema mysql` prints them.
CREATE TABLE IF NOT EXISTS holdfast_lock (
  name VARBINARY(1024) NOT NULL PRIMARY KEY COMMENT 'bytes, compared as such',
  tail BIGINT NOT NULL COMMENT 'the last ticket: it only rises'
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;
CREATE TABLE IF NOT EXISTS holdfast_claim (
  name VARBINARY(1024) NOT NULL,
  ticket BIGINT NOT NULL COMMENT 'the place in the queue, and the fence',
  id BINARY(16) NOT NULL,
  kind TINYINT NOT NULL COMMENT '1 mutex, 2 reader/writer, 3 semaphore',
  mode TINYINT NOT NULL COMMENT '1 exclusive, 2 shared, 3 counted; 0 a released claim that may come late',
  capacity BIGINT NOT NULL,
  weight BIGINT NOT NULL COMMENT 'it holds while the weights up to its ticket fit into the capacity',
  expires_us BIGINT NOT NULL COMMENT 'microseconds since 1970, UTC, by this server',
  queued_us BIGINT NOT NULL,
  entered_us BIGINT NOT NULL COMMENT '0: it has not seen yet that it holds',
  client BINARY(16) NOT NULL COMMENT 'zeros: nobody any more',
  bell TINYINT NOT NULL COMMENT '1: waiters may wait for the named lock holdfast:<id>',
  host VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,
  program VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,
  note VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL,
  pid BIGINT NOT NULL,
  PRIMARY KEY (name, ticket)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;
CREATE TABLE IF NOT EXISTS holdfast_meta (
  id INT NOT NULL PRIMARY KEY,
  version INT NOT NULL,
  floor BIGINT NOT NULL COMMENT 'new tickets are above',
  swept_us BIGINT NOT NULL COMMENT 'the last sweep'
) ENGINE=InnoDB;
INSERT IGNORE INTO holdfast_meta (id, version, floor, swept_us) VALUES (1, 1, 0, 0);
