// SPDX-License-Identifier: MIT
// The floor of a client: it passes each call to the agent, and follows none of the protocol's safety rules.
import { spawn } from 'node:child_process';

export async function connect(url) {
  const { stdin, stdout } = spawn(process.env.HOLDFAST_AGENT, ['serve'], { stdio: ['pipe', 'pipe', 'inherit'] });
  const calls = new Map();
  let [lastId, input, output] = [0, '', ''];

  function flush() {
    stdin.write(output);
    output = '';
  }

  function call(members) {
    if (!output) process.nextTick(flush);
    output += `{"id":${++lastId},${members}}\n`;
    return new Promise((resolve) => calls.set(lastId, resolve));
  }

  stdout.setEncoding('utf8').on('data', (text) => {
    const lines = (input + text).split('\n');
    input = lines.pop();
    for (const line of lines) {
      const { id, status } = JSON.parse(line);
      if (status !== 'HF_OK') throw new Error(line);
      calls.get(id)(id);
      calls.delete(id);
    }
  });
  await call(`"op":"hello","version":1,"pid":${process.pid},"url":"${url}"`);
  const grant = (id) => ({ unlock: () => call(`"op":"release","of":${id}`) });
  return { lock: (name) => call(`"op":"mutex","names":["${name}"]`).then(grant) };
}
