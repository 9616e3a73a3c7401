// SPDX-License-Identifier: MIT
/** The Node worker of the judge. ../README.md describes its commands. */
import { createInterface } from 'node:readline';
import * as holdfast from 'holdfast-locks';
import { connect, targetOf, type Library } from './library.mjs';

interface Call {
  names: string[];
  options: holdfast.TransactionOptions;
  result?: string;
  peek?: string;
  earlier?: string;
  late?: string;
  isInside: boolean;
  hasSpare?: boolean;
  steps: [verb: string, text: string][];
}

type Begin = holdfast.Begin<object>;
type Form = (call: Call, begin: Library['begin']) => Promise<unknown>;

class ApplicationError extends Error {}

const [libraryName, databaseUrl, storeUrl, charset] = process.argv.slice(2);
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const library = await connect(libraryName, targetOf(databaseUrl, charset));
const store = await holdfast.open(storeUrl);

function parse(words: string[]): Call {
  const call: Call = { names: [], options: {}, isInside: false, steps: [] };
  for (const word of words) {
    const [name] = word.split('=', 1);
    const text = word.slice(name.length + 1);
    if (name === 'name') call.names.push(text);
    else if (name === 'key' || name === 'request' || name === 'every') call.options[name] = text;
    else if (name === 'wait' || name === 'keep' || name === 'lease' || name === 'retries') call.options[name] = +text;
    else if (name === 'result' || name === 'peek' || name === 'earlier' || name === 'late') call[name] = text;
    else if (name === 'inside') call.isInside = true;
    else if (name === 'spare') call.hasSpare = true;
    else call.steps.push([name, text]);
  }
  return call;
}

function tryToSend(tx: object, text: string): PromiseLike<unknown> {
  return library.sql(tx, text).then(undefined, () => {});
}

async function sendOutside(through: Library, text: string): Promise<unknown> {
  return through.outside?.(text) ?? through.sql(through.database, text);
}

async function sendToSecond(text: string): Promise<unknown> {
  const second = await connect(libraryName, targetOf(`${databaseUrl}_second`, charset));
  return sendOutside(second, text).finally(() => second.close());
}

/** Sends the statement when Holdfast's function has returned, and so after the close. */
function withLateStatement(begin: Begin, text: string): Begin {
  return (fn) => begin(async (tx) => {
    const receipt = await fn(tx);
    await tryToSend(tx as object, text);
    return receipt;
  });
}

let spare: Awaited<ReturnType<typeof connect>> | undefined;

async function lock(call: Call, tx: object, all: string[], rest: () => Promise<void>): Promise<void> {
  const { wait } = call.options;
  const names = all.filter((name) => !name.startsWith('~'));
  const shared = all.filter((name) => name.startsWith('~')).map((name) => name.slice(1));
  const target = targetOf(databaseUrl, charset);
  const needsSpare = target.isMysql && !['typeorm', 'sequelize', 'mikroorm'].includes(libraryName);
  if (!(call.hasSpare && needsSpare)) return holdfast.lockIn(tx, names, rest, { wait, shared });
  spare ??= await connect(libraryName === 'mariadb' ? 'mariadb' : 'mysql2', target);
  const takeOverThrough = spare.database as holdfast.LockInOptions['takeOverThrough'];
  return holdfast.lockIn(tx, names, rest, { wait, shared, takeOverThrough });
}

async function work(form: Form, call: Call, tx: object): Promise<Buffer | undefined> {
  const balances = new Map<string, number>();
  const steps: Record<string, (text: string) => unknown> = {
    lock: (names) => lock(call, tx, names.split(','), takeSteps),
    read: async (id) => balances.set(id, await library.read(tx, id)),
    write: (id) => library.write(tx, id, (balances.get(id) as number) + 1),
    sql: (text) => library.sql(tx, text),
    try: (text) => tryToSend(tx, text),
    outside: (text) => sendOutside(library, text),
    second: sendToSecond,
    pause() {
      console.log('paused');
      return input.next();
    },
    nested: () => form({ ...call, steps: [] }, library.begin),
    fail: () => Promise.reject(new ApplicationError('the work has failed')),
  };
  const remaining = call.steps.values();
  async function takeSteps(): Promise<void> {
    for (const [verb, text] of remaining) await steps[verb](text);
  }
  console.log('began');
  await takeSteps();
  // The close enters the driver's queue behind the first of these two statements, and before the second.
  const { late } = call;
  if (late) void tryToSend(tx, 'SELECT 1').then(() => tryToSend(tx, late));
  return call.result === undefined ? undefined : Buffer.from(call.result);
}

const transact: Form = async (call, given) => {
  const { names, options, late } = call;
  const isLateInBegin = late !== undefined && typeof given === 'function';
  const begin = isLateInBegin ? withLateStatement(given, late) : (given as Begin); // or a driver's pool
  const body = (tx: object) => work(transact, isLateInBegin ? { ...call, late: undefined } : call, tx);
  if (call.peek) await library.peek(call.peek);
  const needsStore = names.length > 0 || options.every !== undefined;
  if (needsStore) return store.transaction(names, begin, body, options);
  return holdfast.transaction(begin, body, options as holdfast.KeyOptions);
};

/** The calls for a transaction that is already open. */
function joined(call: Call, outer?: object): Promise<unknown> {
  const { key, request, keep, wait, lease, every } = call.options;

  function guarded(grants: holdfast.Grant[], markKey: string | undefined): Promise<unknown> {
    const body = async (tx: object) => {
      const run = () => work((inner) => joined(inner), call, tx);
      if (call.peek) await library.read(tx, call.peek);
      for (const grant of grants) await grant.guard(tx);
      return markKey === undefined ? run() : holdfast.onceIn(tx, markKey, run, { request, keep, wait });
    };
    return outer ? body(outer) : library.transact(body);
  }

  function locked(names: string[], grants: holdfast.Grant[], markKey: string | undefined): Promise<unknown> {
    if (names.length === 0) return guarded(grants, markKey);
    return store.withLock(names, (grant) => guarded([...grants, grant], markKey), { wait, lease });
  }

  if (key === undefined || every === undefined) return locked(call.names, [], key);
  const others = call.names.filter((name) => name !== key);
  return store.once(key, (grant) => locked(others, [grant], `${key}:${grant.period}`), { every, request, wait, lease });
}

const commands: Record<string, (call: Call) => Promise<unknown>> = {
  transact(call) {
    if (!call.isInside) return transact(call, library.begin);
    return library.transact((tx) => transact(call, library.beginInside(tx)));
  },
  joined: (call) => (call.isInside ? library.transact((tx) => joined(call, tx)) : joined(call)),
  unguarded: (call) => library.transact((tx) => work(transact, call, tx)),
  install: () => holdfast.installGuards(library.database),
  prune: () => holdfast.pruneGuards(library.database),
};

function withCauses(error: unknown): string {
  return error instanceof Error && error.cause ? `${error}: ${withCauses(error.cause)}` : `${error}`;
}

function describe(error: unknown): string {
  if (error instanceof ApplicationError) return 'failed';
  const isOwn = error instanceof holdfast.HoldfastError;
  const line = isOwn ? `${error.code} ${error.message}` : `other ${withCauses(error)}`;
  return line.replace(/\s+/g, ' ');
}

console.log('ready');
for await (const line of input) {
  const [command, ...words] = line.split('\t');
  try {
    const call = parse(words);
    const run = async () => {
      if (call.earlier) await library.peek(call.earlier);
      return commands[command](call);
    };
    console.log(`ok ${(await (library.inRequest?.(run) ?? run())) ?? ''}`);
  } catch (error) {
    console.log(describe(error));
  }
}
process.exit();
