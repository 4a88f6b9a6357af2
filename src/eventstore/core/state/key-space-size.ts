import { type Clock, Mutex, yieldToEventLoop } from '../../../kernel/index.js'
import type { KeyRange, KeyValueStore } from '../../../storage/index.js'
import type { CoreDeps } from '../event-store-options.js'
import { bucketRange } from './keys.js'

const PAGE_KEYS_MAX = 1024
const PAGE_BYTES_MAX = 4 * 1024 * 1024
/** The contexts of a state store are measured one at a time, so that measuring holds only one of its iterators. */
const mutexes = new WeakMap<KeyValueStore, Mutex>()

/**
 * Returns the total size of the keys and values in a key space, in bytes. It reads them in pages, because the engines' own estimates ignore
 * recent writes or assume that all values have the same size. Rejects once `signal` is aborted.
 */
export async function measureKeySpace(
  { store, schema, clock }: Pick<CoreDeps, 'store' | 'schema'> & { readonly clock: Clock },
  keySpace: number,
  signal: AbortSignal
): Promise<number> {
  const mutex = mutexes.get(store) ?? new Mutex()
  mutexes.set(store, mutex)
  let bytes = 0
  for (const kind of schema.keyKinds) {
    let rest: KeyRange | undefined = bucketRange(kind, keySpace)
    while (rest !== undefined) {
      signal.throwIfAborted()
      const range: KeyRange = rest
      const page = await mutex.run(() => measurePage(store, range))
      bytes += page.bytes
      rest = page.rest
      if (rest !== undefined) await yieldToEventLoop(clock)
    }
  }
  return bytes
}

async function measurePage(
  store: KeyValueStore,
  range: KeyRange
): Promise<{ bytes: number; rest?: KeyRange }> {
  let bytes = 0
  let keys = 0
  for await (const [key, value] of store.iterate(range)) {
    bytes += key.length + value.length
    if (++keys === PAGE_KEYS_MAX || bytes >= PAGE_BYTES_MAX)
      return { bytes, rest: { gte: Buffer.concat([key, Buffer.of(0)]), lt: range.lt } }
  }
  return { bytes }
}
