import { BACKUP_CONTEXT_ID } from '../../../eventstore/index.js'
import { reasonOf, sleep } from '../../../kernel/index.js'
import { ServerError } from '../../../wire/index.js'
import type { InitialStore } from '../../metadata/change.js'
import type { ClusterDeps } from '../../metadata/cluster-deps.js'
import type { PreservedContext } from '../../metadata/records.js'
import type { PreservedStoreInfo, PreservedStoreRequest, PreservedStoreResponse } from '../../rpc/protocol.js'

export interface InitialStoreSelectorOptions
  extends Pick<ClusterDeps, 'node' | 'metadata' | 'connected' | 'clock'> {
  readonly query: (node: string, request: PreservedStoreRequest) => Promise<PreservedStoreResponse>
}

type Stores = ReadonlyMap<string, PreservedStoreInfo | undefined>

/** How long to wait for nodes that are still deleting the previous context. */
const WAIT_MS_MAX = 10_000
const RETRY_MS = 100

/** Selects a new context's initial store. Prefers one restored from a backup on a connected node, then the newest preserved store. */
export class InitialStoreSelector {
  constructor(private readonly options: InitialStoreSelectorOptions) {}

  /**
   * Returns the store-related fields of a `createContext` change, which are empty for an ordinary context. Rejects with AXONIQ-2107 if
   * acknowledged events may be on an unreachable node. For a recovered copy, also returns its `source`.
   */
  async fieldsFor(
    name: string,
    dcb: boolean
  ): Promise<{ follows?: number; firstStore?: InitialStore } & Pick<PreservedStoreInfo, 'source'>> {
    const { metadata } = this.options
    const before = metadata()
      .snapshot()
      .preserved?.find(context => context.name === name)
    const restored = await this.#findRestored(name, before !== undefined)
    const stores = before && restored.size === 0 ? await this.#queryAll(before) : restored
    const follows = before && { follows: before.contextId }
    const [newest] = [...stores.values()].filter(store => store !== undefined).sort(newerFirst)
    if (newest === undefined) return { ...follows }
    const nodes = [...stores]
      .filter(([, store]) => store && newerFirst(store, newest) === 0)
      .map(([one]) => one)
      .sort()
    // A manifest may wrongly mark a DCB store as classic, so also check the metadata. This applies even if the store belongs to an older
    // context with the same name. Such a store is still the newest one if the later context was deleted before it was ever opened.
    const wasDcb = newest.dcb || (newest.contextId !== BACKUP_CONTEXT_ID && before?.dcb === true)
    if (wasDcb !== dcb)
      throw new ServerError(
        'AXONIQ-2311',
        `The event store of ${name} on ${nodes.join(', ')} belongs to a ${wasDcb ? 'DCB' : 'classic'} context. Nothing was changed: create the context ${wasDcb ? 'with' : 'without'} --dcb, or use a different name`
      )
    const { contextId, plugins, source } = newest
    return {
      ...follows,
      firstStore: { nodes, contextId, ...(plugins && { plugins }) },
      ...(source && { source })
    }
  }

  /** Returns the names of the preserved contexts whose newest events may be on no reachable node but `node`. */
  async findStoresOnlyOn(node: string): Promise<string[]> {
    const { node: self, metadata, query, connected } = this.options
    const { nodes, preserved = [] } = metadata().snapshot()
    const asked = nodes
      .filter(
        ({ name, leaving }) => (name === self || connected().includes(name)) && (!leaving || name === node)
      )
      .map(({ name }) => name)
    const names: string[] = []
    for (const { name, contextId, primaries } of preserved) {
      const stores = new Map<string, PreservedStoreInfo | undefined>()
      await Promise.allSettled(
        asked.map(async one => stores.set(one, (await query(one, { name, contextId })).store))
      )
      // Half of the former primaries include a member of every quorum, and thus every acknowledged event.
      const holders = primaries.filter(one => one !== node && stores.get(one)?.contextId === contextId)
      if (holders.length > 0 && holders.length * 2 >= primaries.length) continue
      const own = stores.get(node)
      const isCopied =
        own !== undefined &&
        [...stores].some(([one, store]) => one !== node && store && newerFirst(store, own) <= 0)
      const mayHold = stores.has(node)
        ? own !== undefined
        : primaries.length === 0 || primaries.includes(node)
      if (mayHold && !isCopied) names.push(name)
    }
    return names
  }

  /**
   * Finds at most one store restored from a backup. A store on this node takes precedence, because the operator sent the command here. A
   * store on another node is used only if it is the sole candidate.
   */
  async #findRestored(name: string, isPreserved: boolean): Promise<Stores> {
    const { node: self, query, connected } = this.options
    const request = { name, contextId: BACKUP_CONTEXT_ID }
    const { store: own } = await query(self, request)
    if (own !== undefined) return new Map([[self, own]])
    const found = new Map<string, PreservedStoreInfo>()
    const queryOne = async (node: string) => {
      const { store } = await query(node, request).catch((error: unknown): PreservedStoreResponse => {
        // Fail only for a corrupt store. A node that is unreachable must not block the creation of every context.
        if (error instanceof ServerError && error.code === 'AXONIQ-9000')
          throw new ServerError('AXONIQ-9000', `${node}: ${error.message}`)
        return {}
      })
      if (store !== undefined) found.set(node, store)
    }
    await Promise.all(connected().map(queryOne))
    const candidates = [
      ...(isPreserved ? ['its preserved store'] : []),
      ...[...found.keys()].sort().map(node => `a restored store on ${node}`)
    ]
    if (candidates.length <= 1) return found
    throw new ServerError(
      'AXONIQ-2311',
      `Context ${name} could be initialised from more than one store: ${candidates.join(', and ')}. Nothing was changed: send the request to the node whose restored store you want, or move the unwanted ${name}.from.backup directories elsewhere`
    )
  }

  /**
   * Queries all nodes for their preserved stores. It is enough if a majority of the former primaries respond, because any majority includes
   * a node that has every committed entry (Raft §5.4.1).
   */
  async #queryAll({ name, contextId, primaries }: PreservedContext): Promise<Stores> {
    const { node: self, metadata, query, connected, clock } = this.options
    const stores = new Map<string, PreservedStoreInfo | undefined>()
    const failures = new Map(metadata().nodes.map(node => [node.name, 'not connected']))
    const queryOne = async (node: string) => {
      try {
        stores.set(node, (await query(node, { name, contextId })).store)
        failures.delete(node)
      } catch (error) {
        failures.set(node, reasonOf(error))
      }
    }
    const open = () => [self, ...connected()].filter(node => failures.has(node))
    const deadlineMs = clock.monotonicMs() + WAIT_MS_MAX
    for (;;) {
      await Promise.all(open().map(queryOne))
      if (open().length === 0 || clock.monotonicMs() >= deadlineMs) break
      await sleep(clock, RETRY_MS)
    }
    const holders = primaries.filter(node => stores.get(node)?.contextId === contextId)
    if (holders.length * 2 > primaries.length) {
      // If another node has a longer log, its extra entries were either never committed or abandoned in a quorum-loss recovery.
      const newest = holders.map(node => stores.get(node)!).sort(newerFirst)[0]!
      return new Map([...stores].filter(([, store]) => store && newerFirst(store, newest) === 0))
    }
    if (failures.size === 0) return stores
    const unavailable = [...failures].map(([node, reason]) => `${node} (${reason})`)
    throw new ServerError(
      'AXONIQ-2107',
      `The newest events of the preserved context ${name} may be on ${unavailable.join(', ')}. Nothing was changed: try again when these nodes are reachable, or unregister those that are permanently lost`
    )
  }
}

function newerFirst(a: PreservedStoreInfo, b: PreservedStoreInfo): number {
  return b.contextId - a.contextId || b.logEnd.term - a.logEnd.term || b.logEnd.index - a.logEnd.index
}
