// SPDX-License-Identifier: MIT
// Splits a text or a query into the terms of the search.
import { stemmer } from 'stemmer';

const FILLERS = new Set(
  `a an and are as at be by can could do does for from how i if in into is it its me my of on or our should so
   that the their then there this to use using want was we what when where which why will with you your`.split(/\s+/),
);

// Each line has words that mean the same in this field. The search takes all of them for the first.
const SYNONYMS = `postgresql postgres pg
  kubernetes k8s
  zookeeper zk
  go golang
  node nodejs node.js javascript typescript
  c++ cpp
  shell bash cli
  tls ssl
  database db
  lease ttl
  asyncio async
  configure config configuration
  docker container
  read-write rwlock readwrite
  re-entrant reentrant recursive
  take-over takeover
  benchmark performance latency throughput
  leader singleton
  change switch
  tutorial quickstart
  install setup
  die dies died dead death crash
  hang stuck
  twice duplicate
  several multiple
  store backend
  permission privilege
  password auth authentication
  nonblock nonblocking non-blocking
  renew refresh heartbeat
  zone timezone
  macos mac osx
  lost lose loss
  run ran`;
const USUAL = new Map(
  SYNONYMS.split('\n').flatMap((line) => {
    const stems = line.trim().split(' ').map(stem);
    return stems.map((word) => [word, stems[0]]);
  }),
);

/** A word, a number, or a name such as HF_BUSY, max-hold, holdfast.strict or C++. */
export const WORD = /[\p{L}\d]+(?:(?:[_.-]|::)[\p{L}\d]+)*(?:\+\+)?/gu;

function stem(word) {
  return /^[a-z]+$/.test(word) ? stemmer(word) : word;
}

/** The manual has few words, and repeats them often. */
function remembering(compute) {
  const known = new Map();
  return (word) => known.get(word) ?? known.set(word, compute(word)).get(word);
}

export const term = remembering((word) => {
  const root = stem(word.toLowerCase());
  return USUAL.get(root) ?? root;
});

/** The parts of a name: LockLost has Lock and Lost. A plain word has none. */
export const parts = remembering((word) => {
  const pieces = word.split(/[_.:-]+|(?<=[a-z])(?=[A-Z][a-z])/);
  return pieces.length > 1 ? pieces : [];
});

export function words(text) {
  return (text.match(WORD) ?? []).filter((word) => !FILLERS.has(word.toLowerCase()));
}

/** Two neighbours make a term too, so that "exit code 75" prefers that phrase to three scattered words. */
export function pairs(terms) {
  return terms.slice(1).map((second, index) => `${terms[index]} ${second}`);
}

export function termsOfText(text) {
  const all = words(text);
  return [...all, ...all.flatMap(parts)].map(term);
}

export function termsAndPairsOfText(text) {
  return [...termsOfText(text), ...pairs(words(text).map(term))];
}
