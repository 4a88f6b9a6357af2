import type { OlderCopy } from '../api/index.js'
import {
  type DetachedReplica,
  type ErasureTrace,
  type EventStore,
  erasureTraceOf,
  transformationFeature
} from '../eventstore/index.js'
import { extensionPoint, reasonOf } from '../kernel/index.js'

/** A place that holds the events of one context. */
export interface Copy extends Pick<OlderCopy, 'kind' | 'directory' | 'atMs'> {
  /** Undefined if its contents are unknown. It may then hold anything, of any context. */
  readonly trace: ErasureTrace | undefined
}

/** The copies on one node. Nodes exchange it as JSON. */
export interface CopyListing {
  readonly copies: readonly Copy[]
  /** Why there may be more. */
  readonly problems: readonly string[]
}

/** Lists the copies that a plugin has made of any context, such as backups. */
export interface CopySource {
  list(): Promise<CopyListing>
}

export const CopySource = extensionPoint<CopySource>('erasures/CopySource@1')

/**
 * Lists this node's copies of the contexts with these names, except for its running replica of the first. Names are compared, and not ids,
 * because a context that is restored or recreated gets a new id, but has the same events.
 */
export async function listLocalCopies(
  eventStore: EventStore,
  sources: readonly CopySource[],
  names: readonly string[]
): Promise<CopyListing> {
  const isRelated = (trace: ErasureTrace) => trace.names.some(name => names.includes(name))
  const own = async () => ({
    copies: [
      ...otherContexts(eventStore, names[0]!, isRelated),
      ...(await Promise.all(
        (await eventStore.detached.listAll(names)).map(replica => detachedCopy(eventStore, replica))
      ))
    ],
    problems: []
  })
  const listings = await Promise.all(
    [own(), ...sources.map(source => source.list())].map(listing =>
      listing.catch((error: unknown) => ({ copies: [], problems: [reasonOf(error)] }))
    )
  )
  return {
    copies: listings.flatMap(({ copies }) => copies.filter(({ trace }) => !trace || isRelated(trace))),
    problems: listings.flatMap(({ problems }) => problems)
  }
}

function* otherContexts(
  eventStore: EventStore,
  context: string,
  isRelated: (trace: ErasureTrace) => boolean
): Iterable<Copy> {
  for (const store of eventStore.stores()) {
    const checkpoint = { transformations: store.feature(transformationFeature).progress.saved }
    // Test this before listing the segments, because most contexts are unrelated.
    if (store.name === context || !isRelated(erasureTraceOf(store.name, checkpoint))) continue
    yield { kind: 'context', trace: erasureTraceOf(store.name, checkpoint, store.state.segments.summaries()) }
  }
}

/** A replica whose state is missing or corrupt counts as one without any erasure. */
async function detachedCopy({ detachedReader }: EventStore, replica: DetachedReplica): Promise<Copy> {
  const { context, directory, reason, atMs, isPurgeable } = replica
  const manifest = await detachedReader.manifest(replica).catch(() => undefined)
  return {
    kind: isPurgeable ? 'quarantine' : reason === 'restored' ? 'restored' : 'preserved',
    directory,
    ...(atMs > 0 && { atMs }),
    trace: erasureTraceOf(context, manifest?.checkpoint, manifest?.segments)
  }
}
