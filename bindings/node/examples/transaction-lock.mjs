// SPDX-License-Identifier: MIT
// Lets five guests ask for one room at once, of whom one gets it. $DATABASE_URL names a PostgreSQL database that has
// the table booking (room, day, guest).
import { installGuards, lockIn } from 'holdfast-locks';
import pg from 'pg';

function book(db, room, day, guest) {
  return lockIn(db, `room:${room}:${day}`, async () => {
    const { rowCount } = await db.query('SELECT 1 FROM booking WHERE room = $1 AND day = $2', [room, day]);
    if (rowCount > 0) return 'taken';
    await db.query('INSERT INTO booking VALUES ($1, $2, $3)', [room, day, guest]);
    return 'booked';
  });
}

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
pool.on('error', console.error); // or pg ends the process when the database closes an idle connection
await installGuards(pool); // when you deploy

async function handleRequest(guest) {
  const db = await pool.connect();
  try {
    await db.query('BEGIN');
    const outcome = await book(db, 12, '2030-05-01', guest);
    await db.query('COMMIT');
    console.log(`${guest}: ${outcome}`);
  } catch (error) {
    await db.query('ROLLBACK');
    throw error;
  } finally {
    db.release();
  }
}

await Promise.all(['Ada', 'Ben', 'Cem', 'Dora', 'Emil'].map(handleRequest));
await pool.end();
