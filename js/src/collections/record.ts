import { utf8 } from '../bytes.js';
import { Coder, type HamokCodec, type SomeCodec } from '../codec.js';
import { define } from '../cbor/format.js';
import type { Host } from '../engine/driver.js';
import type { Value } from '../engine/values.js';
import { invalid, requireText } from '../error.js';
import { traceAll, traceMethods } from '../traces.js';
import { Call, type Condition, callOf } from '../transaction.js';
import { codecsOf, entriesOf, fieldsOf, importOf, itemsOf, optionsOf } from './arguments.js';
import { type BulkConfig, Collection, type CollectionConfig } from './collection.js';
import { type ReadConfig, changeIf, nothing, same } from './collection.js';
import { isEqual } from '../updates/batch.js';
import type { Change, FurtherCalls, State, Subject } from '../updates/subject.js';
import { encodeUpdated, synchronous, update } from '../updates/update.js';

/** What the type of a record must be. */
export type HamokRecordObject = object;

/** What `export` returns: the format of `Export` in Rust. */
export type HamokRecordSnapshot = Uint8Array;

type Key<T> = keyof T & string;

/** The options of {@link Hamok.createRecord}. Its calls have one key, so no limit splits them. */
export interface HamokRecordConfig<T> extends CollectionConfig, BulkConfig, ReadConfig {
  /** The name of the record in the group. */
  recordId: string;
  /** The codecs of fields. Other fields have {@link cbor.any}. The compiler only checks an object. */
  payloadsCodec?: ReadonlyMap<Key<T>, SomeCodec> | { [K in Key<T>]?: HamokCodec<T[K]> } | undefined;
  /**
   * The initial fields, which apply only if the group does not have the record yet. `ready` resolves
   * once they can be read.
   */
  initialObject?: Partial<T> | undefined;
  /** Further initial fields, as a map. They are copied. */
  baseMap?: Iterable<readonly [Key<T>, T[Key<T>]]> | undefined;
  /**
   * Compares the values in `updateIf`, on the node that makes the call. It costs one more round trip
   * than the default, which compares their encodings.
   */
  equalValues?: ((a: T[Key<T>], b: T[Key<T>]) => boolean) | undefined;
}

/** A field and its value. A check of `key` narrows the type of `value`. */
export type RecordField<T> = { [K in Key<T>]: { key: K; value: T[K] } }[Key<T>];

/** The events of a {@link HamokRecord}. All nodes emit them in the same order. */
export interface HamokRecordEvents<T> {
  insert: [payload: RecordField<T>];
  update: [payload: { [K in Key<T>]: { key: K; oldValue: T[K]; newValue: T[K] } }[Key<T>]];
  remove: [payload: RecordField<T>];
  clear: [];
}

/** The changes of a record for [transactions]{@link Hamok.transaction}. */
export interface RecordCalls<T> {
  set<K extends Key<T>>(key: K, value: T[K]): Call<T[K] | undefined>;
  insert<K extends Key<T>>(key: K, value: T[K]): Call<T[K] | undefined>;
  delete(key: Key<T>): Call<boolean>;
  clear(): Call<void>;
}

/** The conditions on a record for [transactions]{@link Hamok.transaction}. */
export interface RecordConditions<T> {
  /** The field has a value with this encoding. `equalValues` does not apply. */
  equals<K extends Key<T>>(key: K, value: T[K]): Condition;
  /** The field has a value. */
  has(key: Key<T>): Condition;
  /** The field has no value. */
  lacks(key: Key<T>): Condition;
}

/** One object, whose fields are changed separately. */
export class HamokRecord<T extends HamokRecordObject> extends Collection<HamokRecordEvents<T>> {
  static {
    traceMethods(this, [
      'instance',
      'get',
      'read',
      'set',
      'insert',
      'insertInstance',
      'update',
      'updateIf',
      'updateInstanceIf',
      'delete',
      'clear',
      'export',
      'import',
    ]);
  }

  /** Compares two values. Unless it was given as an option, it compares as {@link cbor.any} encodes. */
  readonly equalValues: <K extends Key<T>>(a: T[K], b: T[K]) => boolean;

  /** Changes for a [transaction]{@link Hamok.transaction}. */
  readonly calls: RecordCalls<T> = traceAll<RecordCalls<T>>(this, 'calls', {
    set: (key, value) => this.#write('set', key, value),
    insert: (key, value) => this.#write('insert', key, value),
    delete: (key) => this.call('delete', [requireText('key', key)], same<boolean>),
    clear: () => this.call('clear', [], nothing),
  });

  /** Conditions for a [transaction]{@link Hamok.transaction}. */
  readonly conditions: RecordConditions<T> = traceAll<RecordConditions<T>>(this, 'conditions', {
    equals: (key, value) => this.condition('equals', key, this.#expected(key, value)),
    has: (key) => this.condition('has', requireText('key', key)),
    lacks: (key) => this.condition('lacks', requireText('key', key)),
  });

  readonly #codecs: ReadonlyMap<string, HamokCodec<unknown>>;
  readonly #comparesBytes: boolean;

  /** @internal */
  constructor(driver: Host, config: HamokRecordConfig<T>) {
    super(driver, 'record', config);
    const { initialObject = {}, baseMap = [], equalValues } = config;
    this.#codecs = codecsOf(config.payloadsCodec);
    this.#comparesBytes = !equalValues;
    this.equalValues = equalValues ?? new Coder(undefined, `a value of "${this.id}"`).equals;
    const given = [...entriesOf('baseMap', baseMap), ...fieldsOf('initialObject', initialObject)];
    const initial = [...new Map<string, unknown>(given)]
      .filter(([, value]) => value !== undefined)
      .flatMap(([key, value]) => [key, this.#coder(key as Key<T>).encode(value as never)]);
    this.register(initial.length > 0 ? [initial] : undefined);
  }

  /** A copy of the fields that have a value on this node. */
  get instance(): Partial<T> {
    const fields = this.local<[Key<T>, Uint8Array][]>('entries');
    return this.#instance(this.decodeItems(fields, this.#decodeField));
  }

  /** Returns a copy of the value on this node. {@link read} asks the group. */
  get<K extends Key<T>>(key: K): T[K] | undefined {
    return this.#coder(key).decodeOptional(this.local('get', key));
  }

  /** Reads linearizably: it sees every change that has completed before, on any node. */
  read<K extends Key<T>>(key: K): Promise<T[K] | undefined> {
    return this.run(() => this.call('read', [key], this.#coder(key).decodeOptional));
  }

  /** Sets the value of a field. Returns the previous one. */
  set<K extends Key<T>>(key: K, value: T[K]): Promise<T[K] | undefined> {
    return this.run(() => this.calls.set(key, value));
  }

  /** Sets the value of a field that has none. Returns the existing value otherwise. */
  insert<K extends Key<T>>(key: K, value: T[K]): Promise<T[K] | undefined> {
    return this.run(() => this.calls.insert(key, value));
  }

  /**
   * Sets those of these fields that have no value, atomically. Returns the existing values of the
   * others, or `undefined` if there are none.
   */
  insertInstance(instance: Partial<T>): Promise<Partial<T> | undefined> {
    return this.run(() => {
      const fields = fieldsOf('instance', instance) as [Key<T>, never][];
      const calls = fields.map(([key, value]) => this.calls.insert(key, value));
      const { request, prepare } = callOf({ calls });
      const decode = (results: Value[]) => {
        const found = fields.map(([key], i): [Key<T>, Value] => [key, results[i]]);
        const existing = found.filter((field) => field[1] !== undefined);
        return existing.length > 0 ? this.#instance(existing.map(this.#decodeField)) : undefined;
      };
      return new Call(request, decode, prepare);
    });
  }

  /**
   * Changes these fields with a function, as [a map]{@link HamokMap.update} changes an entry. The function gets a private object
   * with those that have a value. It can set or delete each of them. The other fields of the record remain.
   */
  async update<K extends Key<T>, R>(
    keys: readonly K[],
    change: (fields: Partial<Pick<T, K>>, also: FurtherCalls) => R,
    options?: { signal?: AbortSignal | undefined },
  ): Promise<R> {
    const checked = synchronous(change);
    const { signal } = optionsOf('options', options, ['signal']);
    const names = [...new Set(itemsOf('keys', keys))];
    const coders = names.map((name) => this.#coder(name));
    this.requireOpen();

    const subject: Subject = {
      kind: 'record',
      id: this.id,
      keys: names,
      options: JSON.stringify(names),
      collection: this,
      renewsUnchanged: false,
      timeout: this.timeout,
      local: this.continuing((key) => this.local('get', key)),
      read: this.continuing(() => {
        const fields = names.map(utf8);
        const decode = (found: [Uint8Array, Uint8Array][]): State =>
          fields.map((field) => found.find(([name]) => isEqual(name, field))?.[1]);
        return this.call('readAll', [fields], decode);
      }),
      expect: (key, value) => this.condition(value ? 'equals' : 'lacks', key, value),
      write: this.continuing((key, value) =>
        this.call(value ? 'set' : 'delete', [key, value], nothing),
      ),
    };
    const encoded: Change<R> = (stored, also) => {
      const before = coders.map((coder, at) => coder.decodeOptional(stored[at]));
      const found = names.map((name, at): [K, unknown] => [name, before[at]]);
      const fields = this.#instance(found.filter(([, value]) => value !== undefined));
      const result = checked(fields, also);

      const after = new Map(fieldsOf('the fields', fields));
      const state = names.map((name, at) =>
        encodeUpdated(coders[at]!, stored[at], before[at], after.get(name) as T[K] | undefined),
      );
      const other = [...after.keys()].find((name) => !names.includes(name as K));
      if (other !== undefined) throw invalid('each changed field', 'one of the keys', other);
      return { state, result };
    };
    return update(this.driver, subject, this.continuing(encoded), signal);
  }

  /** Sets the value of a field if it equals `oldValue`. Returns whether it did. */
  async updateIf<K extends Key<T>>(key: K, value: T[K], oldValue: T[K]): Promise<boolean> {
    const coder = this.#coder(key);
    const args = [key, coder.encode(value)];
    const run = this.series();
    const change = (expected: Uint8Array) =>
      run(() => this.call('updateIf', [...args, expected], same<boolean>));
    if (this.#comparesBytes) return change(this.#expected(key, oldValue));
    return changeIf(
      () => run(() => this.call('read', [key], same<Uint8Array | undefined>)),
      (stored) => this.equalValues(coder.decode(stored), oldValue),
      change,
    );
  }

  /**
   * Sets the fields of `newValue` atomically, if each field of `oldValue` has that value. Returns
   * whether it did. A field of `oldValue` that is `undefined` must have no value.
   */
  async updateInstanceIf(newValue: Partial<T>, oldValue: Partial<T>): Promise<boolean> {
    const fields = fieldsOf('newValue', newValue) as [Key<T>, never][];
    const calls = fields.map(([key, value]) => this.calls.set(key, value));
    const expected = fieldsOf('oldValue', oldValue) as [Key<T>, never][];
    const missing = (Object.keys(oldValue) as Key<T>[]).filter(
      (key) => oldValue[key] === undefined,
    );
    const run = this.series();
    const change = (stored: Value[]) => {
      const conditions = [
        ...expected.map(([key], i) => this.condition('equals', key, stored[i])),
        ...missing.map((key) => this.conditions.lacks(key)),
      ];
      const { request, prepare } = callOf({ conditions, calls });
      return run(() => new Call(request, Array.isArray, prepare));
    };
    if (this.#comparesBytes) return change(expected.map((field) => this.#expected(...field)));
    const read = (key: string) => run(() => this.call('read', [key], same<Value>));
    const matches = (stored: Value[]) =>
      expected.every(
        ([key, value], i) =>
          stored[i] !== undefined && this.equalValues(this.#coder(key).decode(stored[i]), value),
      );
    return changeIf(
      () => Promise.all([...expected.map(([key]) => key), ...missing].map(read)),
      (stored) => matches(stored) && stored.slice(expected.length).every((it) => !it),
      change,
    );
  }

  /** Removes the value of a field. Returns whether it had one. */
  delete(key: Key<T>): Promise<boolean> {
    return this.run(() => this.calls.delete(key));
  }

  /** Removes the values of all fields. */
  clear(): Promise<void> {
    return this.run(this.calls.clear);
  }

  /** Returns the fields on this node. */
  export(): HamokRecordSnapshot {
    return this.local('export');
  }

  /** Replaces the fields on all nodes. With `eventing`, they emit an event for each. */
  import(data: HamokRecordSnapshot, eventing = false): Promise<void> {
    return this.run(() => this.call('import', importOf(data, eventing), nothing));
  }

  /** @internal */
  protected decodeEvent(name: string, [key, ...values]: Value[]): unknown[] {
    if (name === 'clear') return [];
    const [value, newValue] = values.map(this.#coder(key as Key<T>).decode);
    return [name === 'update' ? { key, oldValue: value, newValue } : { key, value }];
  }

  readonly #decodeField = ([key, value]: [Key<T>, Value]): [Key<T>, unknown] => [
    key,
    this.#coder(key).decode(value),
  ];

  #instance(fields: [Key<T>, unknown][]): Partial<T> {
    const instance = {};
    for (const [key, value] of fields) define(instance, key, value);
    return instance;
  }

  #coder<K extends Key<T>>(key: K): Coder<T[K]> {
    const codec = this.#codecs.get(requireText('key', key)) as HamokCodec<T[K]> | undefined;
    return new Coder(codec, `the field "${key}" of "${this.id}"`);
  }

  #write<K extends Key<T>>(method: string, key: K, value: T[K]): Call<T[K] | undefined> {
    const coder = this.#coder(key);
    return this.call(method, [key, coder.encode(value)], coder.decodeOptional);
  }

  #expected<K extends Key<T>>(key: K, value: T[K]): Uint8Array {
    return this.expected(key, this.#coder(key), value);
  }
}
