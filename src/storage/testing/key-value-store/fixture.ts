import type { KeyRange, KeyValueBatch, KeyValueStore } from '../../key-value-store.js'

/** The subset of tap that the suites need. Any test runner with these methods can run them. */
export interface SuiteTest {
  test(name: string, body: (t: SuiteTest) => Promise<void>): unknown
  equal(actual: unknown, expected: unknown, message?: string): unknown
  same(actual: unknown, expected: unknown, message?: string): unknown
  rejects(promise: Promise<unknown>, expected?: unknown, message?: string): Promise<unknown>
}

/** An unopened store, with its optional capabilities. */
export interface StoreUnderTest {
  readonly store: KeyValueStore
  /** Returns another store over the same data. Omit it for engines that are not persistent. */
  reopen?(): KeyValueStore
  /** Whether opening a second store over the same data fails while this one is open. */
  readonly isExclusive?: boolean
  /** Whether the store rejects the reuse of a batch, fails open iterators when it is closed, and returns buffers that it does not share. */
  readonly refusesMisuse?: boolean
  remove(): Promise<void>
}

export type CreateStore = () => Promise<StoreUnderTest>

type Body = (t: SuiteTest, store: KeyValueStore, underTest: StoreUnderTest) => Promise<void>

/** Defines a test that runs against a newly opened store. */
export function testWithStore(
  t: SuiteTest,
  create: CreateStore,
  [name, body]: readonly [words: string, body: Body]
): void {
  t.test(name, async t => {
    const underTest = await create()
    await underTest.store.open()
    try {
      await body(t, underTest.store, underTest)
    } finally {
      await underTest.store.close()
      await underTest.remove()
    }
  })
}

/** Runs the operation, converting a synchronous throw into a rejection. */
export async function asPromise(operation: () => unknown): Promise<unknown> {
  return operation()
}

export function key(text: string): Buffer {
  return Buffer.from(text, 'latin1')
}

/** Returns the range of keys that start with the ASCII string `prefix`. */
export function prefixRange(prefix: string): KeyRange {
  return { gte: key(prefix), lt: key(`${prefix}\xff`) }
}

export async function put(store: KeyValueStore, name: string, value: string): Promise<void> {
  await write(store, batch => batch.put(key(name), key(value)))
}

/** Stores the value `value of <name>` under each name. */
export async function putMany(store: KeyValueStore, names: readonly string[]): Promise<void> {
  await write(store, batch => {
    for (const name of names) batch.put(key(name), key(`value of ${name}`))
  })
}

export async function write(store: KeyValueStore, fill: (batch: KeyValueBatch) => void): Promise<void> {
  const batch = store.batch()
  fill(batch)
  await batch.write({ sync: false })
}

export async function read(store: KeyValueStore, name: string): Promise<string | undefined> {
  return (await store.get(key(name)))?.toString('latin1')
}

export async function readKeys(store: KeyValueStore, range: KeyRange): Promise<string[]> {
  const keys: string[] = []
  for await (const [name] of store.iterate(range)) keys.push(name.toString('latin1'))
  return keys
}
