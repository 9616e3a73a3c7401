// SPDX-License-Identifier: MIT
/** Sorts entities by their tables. */
import * as entities from './entities';
import type { Data, EntityManager, Meta } from './types';

export const UNCACHED = { cache: false, connectionType: 'write', flushMode: 'commit' };

/** The entities of one class in one schema, for which one statement suffices. */
export interface Group {
  meta: Meta;
  schema?: string;
  members: Data[];
  /** Gets the copies. It has no schema of its own, which would replace a group's default schema. */
  fork: EntityManager;
}

export function groupsOf(em: EntityManager, all: Data[]): Group[] {
  const fork = em.fork({ keepTransactionContext: true });
  fork.schema = undefined;
  const groups = new Map<string, Group>();
  for (const entity of all) {
    const [meta, schema] = [entities.metaOf(em, entity), entities.pinSchema(entity)];
    const key = `${meta.className} ${schema}`;
    const group = groups.get(key) ?? { meta, schema, members: [], fork };
    groups.set(key, group);
    group.members.push(entity);
  }
  return [...groups.values()];
}
