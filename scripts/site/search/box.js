// SPDX-License-Identifier: MIT
// The search box in the header. It loads the texts when it first gets the focus.
import { searcher } from './rank.js';
import { parts, term, WORD } from './words.js';

const MOST_HITS = 12;
const EXCERPT_LENGTH = 170;

const form = document.querySelector('.hf-search');
const input = form.querySelector('input');
const list = form.querySelector('ol');
const root = new URL(form.dataset.root, location);
let loading;

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

function load() {
  loading ??= new Promise((onload, onerror) => {
    document.head.append(element('script', { src: new URL('assets/search-data.js', root), onload, onerror }));
  }).then(() => searcher(window.searchData));
  return loading;
}

function matches(line, terms) {
  return [...line.matchAll(WORD)].filter(([word]) => [word, ...parts(word)].some((one) => terms.includes(term(one))));
}

/** Returns a part of the line that has most of the terms, with those marked. */
function excerpt(text, terms) {
  const variety = (line) => new Set(matches(line, terms).map(([word]) => term(word))).size;
  const line = text.split('\n').reduce((best, next) => (variety(next) > variety(best) ? next : best));
  const start = line.lastIndexOf(' ', (matches(line, terms)[0]?.index ?? 0) - EXCERPT_LENGTH / 3) + 1;
  const shown = line.slice(start, start + EXCERPT_LENGTH);
  const pieces = [start ? '… ' : ''];
  let end = 0;
  for (const { 0: word, index } of matches(shown, terms)) {
    pieces.push(shown.slice(end, index), element('mark', {}, word));
    end = index + word.length;
  }
  return [...pieces, shown.slice(end), start + EXCERPT_LENGTH < line.length ? '…' : ''];
}

function item(hit, terms) {
  const title = element('strong', {}, hit.heading === hit.page ? hit.page : `${hit.page} › ${hit.heading}`);
  return element('li', {}, element('a', { href: new URL(hit.url, root) }, title, ...excerpt(hit.text, terms)));
}

const notice = (text) => element('li', {}, element('span', {}, text));

async function show() {
  const search = await load().catch(() => undefined);
  const query = input.value.trim();
  const { terms, hits } = search?.(query) ?? { hits: [] };
  const items = hits.slice(0, MOST_HITS).map((hit) => item(hit, terms));
  const nothing = search ? 'No page has these words.' : 'The search could not be loaded. Reload the page.';
  list.replaceChildren(...(items.length ? items : [notice(nothing)]));
  list.dataset.query = query;
  list.hidden = !query || !form.contains(document.activeElement);
}

function onKey(event) {
  const stops = [input, ...list.querySelectorAll('a')];
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step) stops[stops.indexOf(document.activeElement) + step]?.focus();
  if (event.key === 'Escape') list.hidden = true;
  if (step || event.key === 'Escape') event.preventDefault();
}

input.addEventListener('focus', show);
input.addEventListener('input', show);
form.addEventListener('keydown', onKey);
form.addEventListener('submit', async (event) => {
  event.preventDefault();
  await show();
  list.querySelector('a')?.click();
});
document.addEventListener('click', (event) => {
  if (event.target !== input) list.hidden = true;
});
document.addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.target === input) return;
  event.preventDefault();
  input.select();
});
