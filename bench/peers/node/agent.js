// SPDX-License-Identifier: MIT
//
// node-redlock on one server, with unlimited retries at its default delay, and a 30 s lease without renewal.
// ../agents.py describes the protocol. Each of its threads is a promise chain here.
'use strict';
const readline = require('readline');
const { performance } = require('perf_hooks');

const LEASE_MS = 30000;
let redlock;
let held = [];

const wallNs = () => Math.round((performance.timeOrigin + performance.now()) * 1e6);
const sleep = (us) => (us ? new Promise((resolve) => setTimeout(resolve, us / 1000)) : undefined);

async function open(url) {
    if (process.argv[2]) { // a module that stands in for node-redlock
        redlock = await (await import(process.argv[2])).connect(url);
        return 'ok -';
    }
    const Redis = require('ioredis');
    const Redlock = require('redlock');
    const client = new Redis(url);
    await client.ping();
    redlock = new Redlock([client], { retryCount: -1 });
    return `ok ${require('redlock/package.json').version}`;
}

async function pairs(name, ms) {
    const began = wallNs();
    let count = 0, now;
    do {
        await (await redlock.lock(name, LEASE_MS)).unlock();
        count++;
        now = wallNs();
    } while (now < began + ms * 1e6);
    return `ok ${count} ${now - began}`;
}

async function hold(prefix, count) {
    const began = wallNs();
    for (let i = 0; i < count; i++) held.push(await redlock.lock(`${prefix}/${i}`, LEASE_MS));
    return `ok ${count} ${wallNs() - began}`;
}

async function free() {
    const began = wallNs();
    for (const lock of held) await lock.unlock();
    const reply = `ok ${held.length} ${wallNs() - began}`;
    held = [];
    return reply;
}

async function turns(name, threads, count, holdUs, pauseUs) {
    const done = [];
    async function contend() {
        for (let i = 0; i < count; i++) {
            const lock = await redlock.lock(name, LEASE_MS);
            const began = wallNs();
            await sleep(holdUs);
            const ended = wallNs();
            await lock.unlock();
            done.push(`${began}:${ended}`);
            await sleep(pauseUs);
        }
    }
    await Promise.all(Array.from({ length: threads }, contend));
    return ['ok', ...done].join(' ');
}

async function orders(prefix, threads, ms) {
    const began = wallNs();
    let count = 0;
    await Promise.all(Array.from({ length: threads }, async () => {
        do await (await redlock.lock(`${prefix}-${++count}`, LEASE_MS)).unlock();
        while (wallNs() < began + ms * 1e6);
    }));
    return `ok ${count} ${wallNs() - began} 0 -1`;
}

const commands = { open, pairs, orders, hold, free, turns, reenter: async () => 'none' };
let last = Promise.resolve();

readline.createInterface({ input: process.stdin })
    .on('line', (line) => {
        const [command, name, ...numbers] = line.trim().split(/ +/);
        last = last.then(() => commands[command](name, ...numbers.map(Number)))
            .then((text) => process.stdout.write(`${text}\n`), (error) => {
                process.stdout.write(`failed ${String(error).replace(/\n/g, ' ')}\n`);
                process.exit(1);
            });
    })
    .on('close', () => process.exit(0));
