-- The tables of the first release, as its `holdfast schema sqlite` prints them.
CREATE TABLE IF NOT EXISTS holdfast_meta (
  key TEXT NOT NULL PRIMARY KEY,
  value NOT NULL
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS holdfast_claim (
  name BLOB NOT NULL,
  ticket INTEGER NOT NULL,
  id BLOB NOT NULL,
  kind INTEGER NOT NULL,
  mode INTEGER NOT NULL,
  capacity INTEGER NOT NULL,
  weight INTEGER NOT NULL,
  expires_us INTEGER NOT NULL,
  client BLOB NOT NULL,
  life_device INTEGER NOT NULL,
  life_inode INTEGER NOT NULL,
  host TEXT NOT NULL,
  program TEXT NOT NULL,
  note TEXT NOT NULL,
  pid INTEGER NOT NULL,
  since_ms INTEGER NOT NULL,
  PRIMARY KEY (name, ticket)
) WITHOUT ROWID;
