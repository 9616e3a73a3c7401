-- The highest stamp of each name. used_at has no index, so that an update stays within its page.
CREATE TABLE IF NOT EXISTS holdfast_guards (
    name     text COLLATE "C" PRIMARY KEY,
    stamp    text COLLATE "C" NOT NULL,
    used_at  timestamptz NOT NULL,
    alone_at timestamptz
) WITH (fillfactor = 90);

CREATE TABLE IF NOT EXISTS holdfast_done (
    name       text COLLATE "C" PRIMARY KEY,
    request    text COLLATE "C" NOT NULL,
    result     bytea,
    keep       interval NOT NULL,
    expires_at timestamptz NOT NULL,
    alone_at   timestamptz
);
