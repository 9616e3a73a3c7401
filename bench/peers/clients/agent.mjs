// SPDX-License-Identifier: MIT
// Holdfast's Node client, in the shape that ../node/agent.js expects.
import { open } from 'holdfast-locks';

export async function connect(url) {
  const store = await open(url);
  return { lock: (name) => store.lock(name).then((grant) => ({ unlock: () => grant.release() })) };
}
