// SPDX-License-Identifier: MIT
/** The members of MikroORM that Holdfast uses. */

/** An entity, a row, or the snapshot with which a flush compares an entity. */
export type Data = Record<string, unknown>;

export type Undo = () => void;

/** The options that Holdfast changes for a moment. Early versions of MikroORM 6 lack `onQuery`. */
export interface Settings {
  filters: Data;
  onQuery?: (sql: string, parameters: unknown[]) => string;
}

export interface Config {
  get(key: 'context'): (name: string) => EntityManager | undefined;
  get(key: 'validateRequired'): boolean;
  get(key: 'driverOptions'): unknown;
  get(key: 'resultCache'): { global?: unknown };
  get<Key extends keyof Settings>(key: Key): Settings[Key];
  set<Key extends keyof Settings>(key: Key, value: Settings[Key]): void;
  getHydrator(metadata: unknown): { hydrate(entity: Data, meta: Meta, data: Data, ...more: unknown[]): void };
}

export interface EntityManager {
  name: string;
  schema: string | undefined;
  config: Config;
  getTransactionContext(): object | undefined;
  setTransactionContext(transaction: object): void;
  getConnection(type: 'write'): Connection;
  getComparator(): { prepareEntity(entity: Data): Data; diffEntities(name: string, from: Data, to: Data): Data };
  getDriver(): { find(name: string, where: object, options: object): Promise<Data[]> };
  getEntityFactory(): { create(name: string, row: Data, options: object): Data };
  getEventManager(): { registerSubscriber(subscriber: Subscriber): void };
  getMetadata(): { get(name: string): Meta };
  getUnitOfWork(useContext?: boolean): UnitOfWork;
  fork(options: { keepTransactionContext?: boolean; useContext?: boolean }): EntityManager;
  count(name: string, where: Data[], options: object): Promise<number>;
  find(name: string, where: Data[], options: object): Promise<Data[]>;
  findOne(name: string, where: Data, options: object): Promise<Data | null>;
  populate(entities: Data[], names: string[], options: object): Promise<unknown>;
  flush(): Promise<void>;
}

export interface Subscriber {
  beforeFlush?(event: { em: EntityManager; uow: UnitOfWork }): void;
  onFlush?(event: { em: EntityManager; uow: UnitOfWork }): void;
  afterFlush?(event: { em: EntityManager; uow: UnitOfWork }): void;
  afterTransactionRollback?(event: { em: EntityManager; transaction: object }): void;
}

export interface Connection {
  transactional<T>(body: (transaction: object) => Promise<T>, options?: { isolationLevel: string }): Promise<T>;
  execute(sql: string, parameters: unknown[], method: 'all', transaction?: object): Promise<Data[]>;
  close(): Promise<void>;
  ensureConnection(): Promise<void>;
  getKnex?(): object;
  getClient?(): object;
}

export interface UnitOfWork {
  getIdentityMap(): Iterable<Data>;
  getOriginalEntityData(entity: Data): Data | undefined;
  tryGetById(name: string, entity: Data, schema?: string): Data | null | undefined;
  getChangeSets(): { entity: Data }[];
  getCollectionUpdates(): { owner: Data }[];
  getPersistStack(): Iterable<Data>;
  getRemoveStack(): Set<Data>;
  getOrphanRemoveStack(): Set<Data>;
  merge(entity: Data, visited?: Set<Data>): void;
  persist(entity: Data, visited?: Set<Data>): void;
  scheduleOrphanRemoval(entity: Data): void;
  unsetIdentity(entity: Data): void;
  clear(): void;
}

export interface Wrapper {
  init(options: object): Promise<unknown>;
  isInitialized(): boolean;
  isManaged(): boolean;
  getSchema(): string | undefined;
}

export interface Meta {
  class: object;
  className: string;
  primaryKeys: string[];
  versionProperty?: string;
  props: Property[];
  relations: Property[];
  properties: Record<string, Property | undefined>;
}

export interface Property {
  name: string;
  kind: 'scalar' | 'embedded' | '1:1' | 'm:1' | '1:m' | 'm:n';
  /** For a column of an embedded value, it begins with the name of that value. */
  embedded?: string[];
  /** For the inverse side of a relation, the property of the side that has the column. */
  mappedBy?: string;
  inversedBy?: string;
  columnTypes?: string[];
  orderBy?: unknown;
  nullable?: boolean;
  defaultRaw?: string;
  generated?: unknown;
  persist?: boolean;
  hydrate?: boolean;
  /** It is false for a discriminator that the class does not declare. */
  userDefined?: boolean;
  lazy?: boolean;
  formula?: unknown;
  getter?: boolean;
  setter?: boolean;
}

export interface Collection {
  isInitialized(): boolean;
  isDirty(): boolean;
  isPartial?(): boolean;
  getItems(mustBeLoaded?: boolean): Data[];
  add(items: Data[]): void;
}
