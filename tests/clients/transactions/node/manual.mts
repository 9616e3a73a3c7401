// SPDX-License-Identifier: MIT
/** A transaction on a driver's connection, as a program writes it without `transaction()`. */
export async function transactByHand<T>(
  send: (sql: string) => Promise<unknown>, release: () => unknown, body: () => Promise<T>,
): Promise<T> {
  try {
    await send('BEGIN');
    const result = await body();
    await send('COMMIT');
    return result;
  } catch (error) {
    await send('ROLLBACK');
    throw error;
  } finally {
    await release();
  }
}
