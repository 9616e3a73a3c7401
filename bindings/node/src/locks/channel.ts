// SPDX-License-Identifier: MIT
/** The agent's process, and the lines on its pipes. */
import { spawn, type ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { HoldfastError } from '../error';
import { within } from '../timers';
import { IdMap } from './id-map';
import { IS_WINDOWS, whyNotStarted, type Launch } from './launch';
import { failure, type Reply } from './protocol';

const EXIT_UNDELIVERED = 69;
/** The end of the agent's output comes just before its exit. */
const EXIT_DELAY = 250;

export interface ChannelEvents {
  /** The agent has reported the loss of this grant. */
  onLost(id: number): void;
  /** No further reply will come. */
  onEnd(): void;
}

/** Matches replies to requests. It keeps the event loop alive only while a request awaits its reply. */
export class Channel {
  /** Why the channel has ended. Each request gets this reply from then on. */
  ended?: Reply;
  /** The agent's exit code once Node has reaped it; null if it was killed or could not be started. */
  readonly exited: Promise<number | null>;

  readonly #child: ChildProcess;
  readonly #events: ChannelEvents;
  readonly #pending = new IdMap<(reply: Reply) => void>();
  readonly #inBackground = new IdMap<(reply: Reply) => void>();
  #lastId = 0;
  #partialLine = '';
  #unsent = '';
  #keepsAlive = true;
  #wasSilent = false;

  constructor(launch: Launch, events: ChannelEvents) {
    const [command] = launch.argv;
    const child = startProcess(launch);
    this.#child = child;
    this.#events = events;
    this.exited = new Promise((resolve) => {
      child.on('exit', (code) => resolve(wasKilledOnWindows(code) ? null : code));
      child.on('error', () => resolve(null));
    });
    child.unref();
    child.on('error', (error) => this.#fail(whyNotStarted(error)));
    child.stdin?.on('error', () => {}); // the end of its output follows
    child.stdout
      ?.setEncoding('utf8')
      .on('data', (text: string) => this.#read(text))
      .on('error', () => {})
      .on('close', () => this.#fail(`the agent ${command} has ended, or is no 'holdfast serve'; see standard error`));
  }

  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  /** Returns the request's id. `done` is called once, and only after this call has returned. */
  send(request: object, done: (reply: Reply) => void): number {
    const id = ++this.#lastId;
    // The id stands apart, so that the agent refuses an option of that name.
    const line = `{"id":${id},${JSON.stringify(request).slice(1)}\n`;
    if (this.ended) {
      void Promise.resolve(this.ended).then(done);
      return id;
    }
    // Requests that are made together leave in one write. Fake timers would stop nextTick(), but not a promise.
    if (!this.#unsent) void Promise.resolve().then(() => this.#flush());
    this.#unsent += line;
    this.#pending.set(id, done);
    return id;
  }

  /** Such a request leaves the channel idle. Its reply may come after `end()`, or never. */
  sendInBackground(request: object, done: (reply: Reply) => void): void {
    const id = this.send(request, done);
    if (this.#pending.take(id)) this.#inBackground.set(id, done);
  }

  /** Sends the requests so far, and holds later ones back until `resume()`. */
  pause(): void {
    this.#flush();
    this.#child.stdin?.cork();
  }

  resume(): void {
    this.#child.stdin?.uncork();
  }

  /** Ends the agent's input after the queued requests. The agent exits once its locks are free. */
  end(reason: Reply): void {
    if (this.ended) return;
    this.ended = reason;
    this.#child.stdin?.end(this.#unsent);
    for (const [id] of this.#pending.entries()) this.#pending.take(id)?.(reason);
    this.#updateKeepAlive();
    this.#events.onEnd();
  }

  /** Like `end()`, but it drops the queued requests, since an acquire could use up a try. */
  abandon(reason: Reply): void {
    this.#child.stdin?.destroy();
    this.end(reason);
  }

  killSilentAgent(): void {
    this.#wasSilent = true;
    this.#child.kill('SIGKILL');
    this.#fail(`the agent ${this.#child.spawnfile} does not answer`);
  }

  /** Valid once the channel has failed. */
  async causeOfDeath(): Promise<string> {
    if (this.#wasSilent) return 'it did not answer, so this program has killed it';
    await within(EXIT_DELAY, this.exited);
    const { signalCode, exitCode } = this.#child;
    if (signalCode) return `killed by ${signalCode}`;
    return exitCode === null ? String(this.ended?.text) : `exit code ${exitCode}`;
  }

  #fail(text: string): void {
    this.end(failure('HF_EAGENT', text));
  }

  #flush(): void {
    if (this.ended || !this.#unsent) return;
    this.#child.stdin?.write(this.#unsent);
    this.#unsent = '';
    this.#updateKeepAlive();
  }

  /** Bun counts the calls of `ref()` and `unref()`, so they must alternate. After a failed start it has neither. */
  #updateKeepAlive(): void {
    if (this.#keepsAlive === !this.isIdle) return;
    this.#keepsAlive = !this.isIdle;
    const socket = this.#child.stdout as Partial<Socket> | null;
    if (this.#keepsAlive) socket?.ref?.();
    else socket?.unref?.();
  }

  #read(text: string): void {
    const lines = text.split('\n');
    lines[0] = this.#partialLine + lines[0];
    this.#partialLine = lines.pop() ?? '';
    for (const line of lines) this.#receive(parse(line));
    this.#updateKeepAlive();
  }

  #receive(reply: Reply | undefined): void {
    // The message does not quote the line, because a wrong command might echo the URL with its password.
    if (!reply) return this.#fail(`${this.#child.spawnfile} is no 'holdfast serve': its output is not JSON`);
    if (reply.lost !== undefined) return this.#events.onLost(reply.lost);
    const done = this.#pending.take(reply.id) ?? this.#inBackground.take(reply.id);
    done?.(reply);
  }
}

function startProcess({ argv: [command, ...args], cwd, env }: Launch): ChildProcess {
  if (cwd === process.cwd()) cwd = undefined; // a child can inherit a folder that it cannot enter
  try {
    if (IS_WINDOWS) return spawnDetached(command, args, { cwd, env });
    return spawn(command, args, { cwd, env, stdio: ['pipe', 'pipe', 'inherit'] });
  } catch (error) {
    // Node emits only the usual failures. It throws the others, such as that of a file for another system.
    throw new HoldfastError('HF_EAGENT', whyNotStarted(error as Error));
  }
}

/**
 * On Windows, a child that is not detached is killed when Node ends, so it could not free a dead program's locks.
 * A detached one has no console: it opens no window, gets no Ctrl-C, and needs a pipe for its messages.
 */
function spawnDetached(command: string, args: string[], options: Pick<Launch, 'cwd' | 'env'>): ChildProcess {
  const child = spawn(command, args, { ...options, detached: true, windowsHide: true });
  const messages = child.stderr as Socket | null;
  messages?.on('data', (text) => process.stderr.write(text));
  messages?.on('error', () => {});
  messages?.unref();
  return child;
}

/** On Windows, a killed process has an exit code too. */
function wasKilledOnWindows(code: number | null): boolean {
  return IS_WINDOWS && code !== 0 && code !== EXIT_UNDELIVERED;
}

function parse(line: string): Reply | undefined {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
