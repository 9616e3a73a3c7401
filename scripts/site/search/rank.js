// SPDX-License-Identifier: MIT
// Finds the pages that answer a query. MiniSearch scores each section, and each page as a whole, with BM25.
import MiniSearch from 'minisearch';
import { pairs, parts, term, termsAndPairsOfText, termsOfText, words } from './words.js';

// The title of the page, the heading, the texts of the links that lead there, and the text.
const FIELDS = { page: 1, heading: 1.5, links: 1, text: 1 };
// Most readers want to use today's Holdfast, so these pages come first only if they fit much better.
const WEIGHTS = [
  [/^repository\/CHANGELOG/, 0.55],
  [/^(repository\/(ARCHITECTURE|CONTRIBUTING|RELEASING|bench)|reference\/bench)/, 0.65],
  [/^repository\/(src|cli|bindings\/java\/(core|spring-boot-starter))\//, 0.65],
  [/^(man\/|repository\/|index|guide\/migration)/, 0.8],
];
// A long table explains each of its codes as well as a short one does, so its length (b) does not count.
const DEFINITIONS = { fields: ['defines'], boost: { defines: 1 }, bm25: { k: 0.2, b: 0, d: 0 } };
const PAIR_WEIGHT = 0.6;
const WHOLE_PAGE_WEIGHT = 0.7;

const fileOf = (record) => record.url.split('#')[0];
const weightOf = (file) => WEIGHTS.find(([pattern]) => pattern.test(file))?.[1] ?? 1;
const firstOfEach = (items, key) => items.filter((item, at) => items.findIndex((one) => key(one) === key(item)) === at);

function indexOf(records, tokenize) {
  const index = new MiniSearch({
    fields: [...Object.keys(FIELDS), 'defines'],
    tokenize,
    processTerm: (one) => one,
    searchOptions: { fields: Object.keys(FIELDS), boost: FIELDS, tokenize: (one) => [one] },
  });
  index.addAll(records.map((record, id) => ({ ...record, id })));
  return index;
}

/** A page's first section has the page's own URL. */
function wholePages(sections) {
  const pages = new Map();
  for (const section of sections) {
    const page = pages.get(fileOf(section)) ?? { ...section, heading: '', defines: '', text: '' };
    page.heading += `${section.heading}\n`;
    page.defines += section.defines;
    page.text += section.text;
    pages.set(page.url, page);
  }
  return [...pages.values()];
}

/** Returns the terms of the index that a word stands for. An unknown word may be a name, unfinished or mistyped. */
function termsOf(word, index) {
  const nearest = (options) => index.search(term(word), options)[0]?.terms[0];
  const ofParts = parts(word).flatMap((part) => termsOf(part, index));
  // Writers differ in their hyphens, so "read-write" also finds "read and write".
  if (nearest({})) return word.includes('-') ? [term(word), ...ofParts] : [term(word)];
  const guess = nearest({ prefix: true }) ?? (/^[a-z]{5,}$/i.test(word) ? nearest({ fuzzy: 0.2 }) : undefined);
  return guess ? [guess] : ofParts;
}

/** Returns each record's score, from 0 to 1. A record that lacks some of the terms loses that share of its score. */
function scores(index, terms) {
  const found = new Map();
  for (const one of [...terms, ...pairs(terms)]) {
    const isPair = !terms.includes(one);
    const defining = new Map(index.search(one, DEFINITIONS).map(({ id, score }) => [id, score]));
    for (const { id, score: ofText } of index.search(one)) {
      const score = ofText + (defining.get(id) ?? 0);
      const { sum, count } = found.get(id) ?? { sum: 0, count: 0 };
      found.set(id, isPair ? { sum: sum + score * PAIR_WEIGHT, count } : { sum: sum + score, count: count + 1 });
    }
  }
  const best = Math.max(...[...found.values()].map(({ sum, count }) => sum * count));
  return [...found].map(([id, { sum, count }]) => [id, (sum * count) / best]).sort((a, b) => b[1] - a[1]);
}

/** Returns the names of the references that end with the query, one for each language. */
function named(names, query) {
  const wanted = query.replace(/^@|\(\)$/g, '').toLowerCase();
  const endings = (name) => [name, name.replace(/.*[.:]/, ''), name.replace(/^holdfast[.:]+/, '')];
  const found = names.filter(({ name }) => endings(name.toLowerCase()).includes(wanted));
  found.sort((a, b) => a.name.length - b.name.length);
  return firstOfEach(found, ({ page }) => page).map((record) => ({ ...record, heading: record.name, text: '' }));
}

/** Returns a function that takes a query. It returns the terms, and the best section of each page, best first. */
export function searcher(records) {
  const sections = records.filter((record) => !record.name);
  const names = records.filter((record) => record.name);
  const pages = wholePages(sections);
  const sectionIndex = indexOf(sections, termsAndPairsOfText);
  const pageIndex = indexOf(pages, termsOfText);

  return (query) => {
    const terms = words(query).flatMap((word) => termsOf(word, pageIndex));
    const ofPages = new Map(scores(pageIndex, terms).map(([id, score]) => [pages[id].url, score]));
    const ofSections = scores(sectionIndex, terms).map(([id, score]) => ({ ...sections[id], score }));
    const total = (hit) => (hit.score + WHOLE_PAGE_WEIGHT * ofPages.get(fileOf(hit))) * weightOf(fileOf(hit));
    const hits = firstOfEach(ofSections, fileOf).sort((a, b) => total(b) - total(a));
    // The manual explains a name better than its reference does, and a plain word may be a name only by chance.
    hits.splice(parts(query).length ? 2 : 3, 0, ...named(names, query));
    return { terms, hits };
  };
}
