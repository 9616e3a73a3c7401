// SPDX-License-Identifier: MIT
/** Brings the entities from before a lock up to date, so that only the work which uses an outdated one fails. */
import type { Session } from '../../drivers/session';
import { HoldfastError } from '../../error';
import type { Holders, Horizon, RefreshOption, Renewal } from '../orm';
import { countStatement, runningTally } from '../tally';
import { ownersOf } from './borrow';
import { findOutdated, loadAgain } from './collections';
import { conflict } from './conflict';
import * as entities from './entities';
import { dropAll, isGone, rowIsGone } from './gone';
import { groupsOf, type Group } from './groups';
import { latestReader, type ReadLatest } from './latest';
import { forgetReload, horizonsOf, prepareNote } from './reloads';
import { flush } from './rollback';
import { apply, findChanges, type Comparison } from './rows';
import { TemporarySetting } from './settings';
import type { Data, EntityManager, Meta, Property } from './types';
import { acceptVersion, newVersion, refuseWrites } from './versions';

/** A write by one of the program's hooks is not counted, so it is not rolled back. */
const COUNTING = new TemporarySetting('onQuery', (own) => (sql, parameters) => {
  const tally = runningTally.getStore();
  if (tally && /^\s*select\b/i.test(sql)) countStatement(tally.identity);
  return own?.(sql, parameters) ?? sql;
});

const MANY_ENTITIES = 100;

interface Rows {
  /** They lack the entities that are gone. */
  groups: Group[];
  changed: Set<Data>;
  gone: Data[];
  /** The entities that are newer than the transaction's snapshot. */
  newer: Data[];
}

export class EntityRenewal implements Renewal {
  readonly #isNamed: (entity: Data) => boolean;
  /** The entities for which `lastHorizon()` has answered. */
  #reloaded = new Map<Data, Horizon>();
  /** It is missing while the transaction's snapshot is known to be newer than all entities. */
  #readLatest?: ReadLatest;

  constructor(
    private readonly em: EntityManager,
    private readonly session: Session,
    private readonly options: RefreshOption,
  ) {
    this.#isNamed = namedBy(em, options.refresh ?? []);
  }

  canReloadAhead(): boolean {
    return this.em.config.get('onQuery') !== undefined && this.#earlier().length > 0;
  }

  reloadAhead(): Promise<boolean> {
    return COUNTING.during(this.em.config, async () => {
      const rows = await this.#renewRows(this.#earlier());
      return this.#renewRelations(rows, () => !entities.hasUnsavedChanges(this.em));
    });
  }

  hasManyObjects(): boolean {
    return !this.options.lockOnly && [...this.em.getUnitOfWork().getIdentityMap()].length >= MANY_ENTITIES;
  }

  lastHorizon(): Horizon | undefined {
    const unnamed = [...this.em.getUnitOfWork().getIdentityMap()].filter((entity) => !this.#isNamed(entity));
    this.#reloaded = horizonsOf(this.em, unnamed);
    return this.#reloaded.size > 0 ? this.#reloaded.values().reduce((a, b) => (a < b ? a : b)) : undefined;
  }

  async finish({ noneSince, horizon, isFirst }: Holders): Promise<void> {
    if (this.session.dialect === 'mysql' && !isFirst) this.#readLatest = latestReader(this.em);
    const rows = await this.#renewDueRows(noneSince);
    // A new value may stem from this transaction's own SQL, which a rollback would undo.
    const unchanged = rows.groups.flatMap(({ members }) => members.filter((entity) => !rows.changed.has(entity)));
    const noteReload = horizon ? prepareNote(this.em, unchanged, horizon) : undefined;
    // The unsaved changes of collections must be in the rows with which they are compared.
    if (!this.options.lockOnly || rows.groups.some(hasLoadedCollection)) await flush(this.em);
    await this.#renewRelations(rows, () => true);
    noteReload?.();
  }

  /** An entity that is gone must also leave the collections of those that were not due. */
  async #renewDueRows(noneSince: Holders['noneSince']): Promise<Rows> {
    if (noneSince === undefined) return this.#renewRows(this.#earlier());
    const due = noneSince === 'ahead' ? [] : this.#earlier().filter((entity) => !this.#reloaded.has(entity));
    const rows = await this.#renewRows(due);
    return rows.gone.length > 0 ? this.#renewRows(this.#earlier()) : rows;
  }

  #earlier(): Data[] {
    const { em, options } = this;
    if (options.lockOnly && !options.refresh?.length) return [];
    const loaded = [...em.getUnitOfWork().getIdentityMap()].filter((entity) => entities.isLoaded(em, entity));
    return options.lockOnly ? loaded.filter(this.#isNamed) : loaded;
  }

  async #renewRows(earlier: Data[]): Promise<Rows> {
    const { em } = this;
    earlier.forEach(forgetReload);
    const groups = groupsOf(em, earlier);
    const found: Comparison[] = [];
    for (const group of groups) {
      const comparison = await findChanges(em, group, this.#readLatest);
      group.members = comparison.changes.map(({ entity }) => entity);
      found.push(comparison);
    }
    const [changes, newer] = [found.flatMap(({ changes }) => changes), found.flatMap(({ newer }) => newer)];
    const gone = [...new Set(earlier).difference(new Set([...changes.map(({ entity }) => entity), ...newer]))];
    const outdated = changes.flatMap(({ entity, hasNewVersion }) => (hasNewVersion ? [entity] : []));
    const unaccepted = outdated.filter((entity) => !this.#isNamed(entity));
    this.#refuseAtOnce(gone, rowIsGone);
    this.#refuseAtOnce(unaccepted, newVersion);
    refuseWrites(em, await ownersOf(em, unaccepted));
    for (const entity of earlier.filter(this.#isNamed)) acceptVersion(entity);
    for (const change of changes) await apply(em, change);
    const changed = changes.flatMap(({ entity, changed }) => (changed.size > 0 ? [entity] : []));
    return { groups, changed: new Set([...changed, ...gone]), gone, newer };
  }

  /** An unsaved change is a use. And a later check could not reach the entity manager around a savepoint. */
  #refuseAtOnce(doubtful: Data[], refusal: (meta: Meta) => HoldfastError): void {
    const used = doubtful.find((entity) => this.session.role === 'savepoint' || entities.isUnsaved(this.em, entity));
    if (used) throw refusal(entities.metaOf(this.em, used));
  }

  /** Returns false if a collection is outdated, but may not be loaded, since that would replace unsaved changes. */
  async #renewRelations({ groups, changed, gone, newer }: Rows, mayLoad: () => boolean): Promise<boolean> {
    const findings = { changed, isNamed: this.#isNamed, readLatest: this.#readLatest };
    for (const group of groups) {
      for (const property of group.meta.props.filter(entities.isToMany)) {
        const owners = await findOutdated(this.em, group, property, findings);
        if (owners.length === 0) continue;
        if (!mayLoad()) return false;
        if (newer.length > 0) throw wouldAge(group.meta, property);
        await loadAgain(this.em, owners, property);
      }
    }
    dropAll(this.em, await ownersOf(this.em, gone));
    return true;
  }
}

/** That load would also refresh other entities from the snapshot. */
function wouldAge(meta: Meta, { name }: Property): HoldfastError {
  const finding = `its collection ${name} cannot be loaded again after a locking read`;
  return conflict(meta, finding, "take the lock before the transaction's first query");
}

function hasLoadedCollection({ meta, members }: Group): boolean {
  const names = meta.props.filter(entities.isToMany).map(({ name }) => name);
  return members.some((member) => names.some((name) => entities.loadedCollection(member, name)));
}

function namedBy(em: EntityManager, refresh: readonly object[]): (entity: Data) => boolean {
  const managed = new Set<object>(refresh.length > 0 ? em.getUnitOfWork().getIdentityMap() : []);
  const classOf = (named: { meta?: Meta }) => (named.meta ? em.getMetadata().get(named.meta.className).class : named);
  const classes = refresh.filter((named) => !managed.has(named) && !isGone(named)).map(classOf);
  if (classes.every((each) => typeof each === 'function')) {
    const named = new Set(refresh);
    return (entity) => named.has(entity) || classes.some((each) => entity instanceof each);
  }
  throw new HoldfastError('HF_EINVALID', "refresh takes classes of entities, and this entity manager's entities");
}
