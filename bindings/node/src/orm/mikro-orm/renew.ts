// SPDX-License-Identifier: MIT
/** Brings the entities from before a lock up to date, so that only the work which uses an outdated one fails. */
import type { Session } from '../../drivers/session';
import { HoldfastError } from '../../error';
import type { RefreshOption, Renewal } from '../orm';
import { countStatement, runningTally } from '../tally';
import { ownersOf } from './borrow';
import { findOutdated, loadAgain } from './collections';
import * as entities from './entities';
import { dropAll, isGone, rowIsGone } from './gone';
import { groupsOf, type Group } from './groups';
import { flush } from './rollback';
import { apply, findChanges, type Change } from './rows';
import { TemporarySetting } from './settings';
import type { Data, EntityManager, Meta } from './types';
import { acceptVersion, newVersion, refuseWrites } from './versions';

/** A write by one of the program's hooks is not counted, so it is not rolled back. */
const COUNTING = new TemporarySetting('onQuery', (own) => (sql, parameters) => {
  const tally = runningTally.getStore();
  if (tally && /^\s*select\b/i.test(sql)) countStatement(tally.identity);
  return own?.(sql, parameters) ?? sql;
});

interface Rows {
  /** They lack the entities that are gone. */
  groups: Group[];
  changed: Set<Data>;
  gone: Data[];
}

export class EntityRenewal implements Renewal {
  readonly #isNamed: (entity: Data) => boolean;

  constructor(
    private readonly em: EntityManager,
    private readonly role: Session['role'],
    private readonly options: RefreshOption,
  ) {
    this.#isNamed = namedBy(em, options.refresh ?? []);
  }

  canReloadAhead(): boolean {
    return this.em.config.get('onQuery') !== undefined && this.#earlier().length > 0;
  }

  reloadAhead(): Promise<boolean> {
    return COUNTING.during(this.em.config, async () => {
      const rows = await this.#renewRows();
      return this.#renewRelations(rows, () => !entities.hasUnsavedChanges(this.em));
    });
  }

  async finish(areCurrent: boolean): Promise<void> {
    const rows = areCurrent ? undefined : await this.#renewRows();
    // The unsaved changes of collections must be in the rows with which they are compared.
    if (!this.options.lockOnly || rows?.groups.some(hasLoadedCollection)) await flush(this.em);
    if (rows) await this.#renewRelations(rows, () => true);
  }

  #earlier(): Data[] {
    const { em, options } = this;
    if (options.lockOnly && !options.refresh?.length) return [];
    const loaded = [...em.getUnitOfWork().getIdentityMap()].filter((entity) => entities.isLoaded(em, entity));
    return options.lockOnly ? loaded.filter(this.#isNamed) : loaded;
  }

  async #renewRows(): Promise<Rows> {
    const { em } = this;
    const earlier = this.#earlier();
    const groups = groupsOf(em, earlier);
    let changes: Change[] = [];
    for (const group of groups) {
      const found = await findChanges(em, group);
      group.members = found.map(({ entity }) => entity);
      changes = changes.concat(found);
    }
    const gone = [...new Set(earlier).difference(new Set(changes.map(({ entity }) => entity)))];
    const outdated = changes.flatMap(({ entity, hasNewVersion }) => (hasNewVersion ? [entity] : []));
    const unaccepted = outdated.filter((entity) => !this.#isNamed(entity));
    this.#refuseAtOnce(gone, rowIsGone);
    this.#refuseAtOnce(unaccepted, newVersion);
    refuseWrites(em, await ownersOf(em, unaccepted));
    for (const entity of earlier.filter(this.#isNamed)) acceptVersion(entity);
    for (const change of changes) await apply(em, change);
    const changed = changes.flatMap(({ entity, changed }) => (changed.size > 0 ? [entity] : []));
    return { groups, changed: new Set([...changed, ...gone]), gone };
  }

  /** An unsaved change is a use. And a later check could not reach the entity manager around a savepoint. */
  #refuseAtOnce(doubtful: Data[], refusal: (meta: Meta) => HoldfastError): void {
    const used = doubtful.find((entity) => this.role === 'savepoint' || entities.isUnsaved(this.em, entity));
    if (used) throw refusal(entities.metaOf(this.em, used));
  }

  /** Returns false if a collection is outdated, but may not be loaded, since that would replace unsaved changes. */
  async #renewRelations({ groups, changed, gone }: Rows, mayLoad: () => boolean): Promise<boolean> {
    for (const group of groups) {
      for (const property of group.meta.props.filter(entities.isToMany)) {
        const owners = await findOutdated(this.em, group, property, { changed, isNamed: this.#isNamed });
        if (owners.length === 0) continue;
        if (!mayLoad()) return false;
        await loadAgain(this.em, owners, property);
      }
    }
    dropAll(this.em, await ownersOf(this.em, gone));
    return true;
  }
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
