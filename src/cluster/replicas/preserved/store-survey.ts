import { FROM_BACKUP } from '../../../eventstore/index.js'
import { type Clock, reasonOf, sleep } from '../../../kernel/index.js'
import { ServerError } from '../../../wire/index.js'
import type { FirstStore } from '../../metadata/change.js'
import type { ClusterMetadata } from '../../metadata/cluster-metadata.js'
import type { PreservedContext } from '../../metadata/records.js'
import type { StoreAnswer, StoreCall, StoreFacts } from '../../rpc/protocol.js'

export interface StoreSurveyOptions {
  /** Name of this node. */
  readonly node: string
  readonly metadata: () => ClusterMetadata
  readonly ask: (node: string, call: StoreCall) => Promise<StoreAnswer>
  readonly connected: () => readonly string[]
  readonly clock: Clock
}

type Stores = ReadonlyMap<string, StoreFacts | undefined>

/** Longest wait for nodes that still carry out the deletion. */
const WAIT_MS_MAX = 10_000
const RETRY_MS = 100

/** Finds the store with which a new context begins: one that was restored on a connected node, or else the newest preserved one. */
export class StoreSurvey {
  constructor(private readonly options: StoreSurveyOptions) {}

  /** The fields for the change `createContext`; none for an ordinary context. Throws if confirmed events might be left behind. */
  async fieldsFor(name: string, dcb: boolean): Promise<{ follows?: number; firstStore?: FirstStore }> {
    const { metadata } = this.options
    const before = metadata()
      .snapshot()
      .preserved?.find(context => context.name === name)
    const restored = await this.#findRestored(name, before !== undefined)
    const stores = before && restored.size === 0 ? await this.#askAll(before) : restored
    const follows = before && { follows: before.contextId }
    const [newest] = [...stores.values()].filter(store => store !== undefined).sort(newerFirst)
    if (newest === undefined) return { ...follows }
    const nodes = [...stores]
      .filter(([, store]) => store && newerFirst(store, newest) === 0)
      .map(([one]) => one)
      .sort()
    // A manifest may wrongly say "classic", so the metadata decides too. That includes the store of an earlier context of this name,
    // which is still the newest if its successor was deleted before it opened.
    const wasDcb = newest.dcb || (newest.contextId !== FROM_BACKUP && before?.dcb === true)
    if (wasDcb !== dcb)
      throw new ServerError(
        'AXONIQ-2311',
        `The event store of ${name} on ${nodes.join(', ')} is that of a ${wasDcb ? 'DCB' : 'classic'} context. Nothing was changed: create the context ${wasDcb ? 'with' : 'without'} --dcb, or under another name`
      )
    return { ...follows, firstStore: { nodes, contextId: newest.contextId } }
  }

  /** At most one store. By sending the command to a node, the operator chooses its store; any other must be the only candidate. */
  async #findRestored(name: string, isPreserved: boolean): Promise<Stores> {
    const { node: self, ask, connected } = this.options
    const call = { name, contextId: FROM_BACKUP }
    const { store: own } = await ask(self, call)
    if (own !== undefined) return new Map([[self, own]])
    const found = new Map<string, StoreFacts>()
    const askOne = async (node: string) => {
      const { store } = await ask(node, call).catch((error: unknown): StoreAnswer => {
        // A corrupt store. A node that does not answer, or is of release 0.3.0, must not prevent every new context.
        if (error instanceof ServerError && error.code === 'AXONIQ-9000')
          throw new ServerError('AXONIQ-9000', `${node}: ${error.message}`)
        return {}
      })
      if (store !== undefined) found.set(node, store)
    }
    await Promise.all(connected().map(askOne))
    const candidates = [
      ...(isPreserved ? ['its preserved store'] : []),
      ...[...found.keys()].sort().map(node => `a restored store on ${node}`)
    ]
    if (candidates.length <= 1) return found
    throw new ServerError(
      'AXONIQ-2311',
      `Context ${name} could begin with ${candidates.join(', and ')}. Nothing was changed: send this to the node whose restored store you want, or move the unwanted directories ${name}.from.backup away`
    )
  }

  /** A majority of the former primaries is enough, because one of them has every confirmed entry (Raft 5.4.1). */
  async #askAll({ name, contextId, primaries }: PreservedContext): Promise<Stores> {
    const { node: self, metadata, ask, connected, clock } = this.options
    const stores = new Map<string, StoreFacts | undefined>()
    const failures = new Map(metadata().nodes.map(node => [node.name, 'not connected']))
    const askOne = async (node: string) => {
      try {
        stores.set(node, (await ask(node, { name, contextId })).store)
        failures.delete(node)
      } catch (error) {
        failures.set(node, reasonOf(error))
      }
    }
    const open = () => [self, ...connected()].filter(node => failures.has(node))
    const untilMs = clock.monotonicMs() + WAIT_MS_MAX
    for (;;) {
      await Promise.all(open().map(askOne))
      if (open().length === 0 || clock.monotonicMs() >= untilMs) break
      await sleep(clock, RETRY_MS)
    }
    const holders = primaries.filter(node => stores.get(node)?.contextId === contextId)
    if (holders.length * 2 > primaries.length) {
      // A longer log on another node was never confirmed, or was given up with a lost majority.
      const newest = holders.map(node => stores.get(node)!).sort(newerFirst)[0]!
      return new Map([...stores].filter(([, store]) => store && newerFirst(store, newest) === 0))
    }
    if (failures.size === 0) return stores
    const silent = [...failures].map(([node, reason]) => `${node} (${reason})`)
    throw new ServerError(
      'AXONIQ-2107',
      `The newest events of the preserved context ${name} may be on ${silent.join(', ')}. Nothing was changed: repeat this when these nodes answer, or unregister those that are gone for good`
    )
  }
}

function newerFirst(a: StoreFacts, b: StoreFacts): number {
  return b.contextId - a.contextId || b.logEnd.term - a.logEnd.term || b.logEnd.index - a.logEnd.index
}
