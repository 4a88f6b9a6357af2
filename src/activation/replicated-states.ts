import { type Cluster, storesEvents } from '../cluster/index.js'
import { pluginFeature, transformationFeature, type ValueChange } from '../eventstore/index.js'
import { type Clock, reasonOf, sleep } from '../kernel/index.js'
import { defineRpc, type NodeService } from '../peers/index.js'
import { ContextCalls } from './context-calls.js'
import type { PluginState, PluginStates } from './per-context.js'

type Values = (string | null)[]
type Request<Fields = unknown> = { readonly context: string } & Fields

const OPTIONS = { timeoutMs: 15_000, lane: 'data' } as const
const GET = defineRpc<Request<{ plugin: string; keys: readonly string[]; linearizable: boolean }>, Values>(
  '/myelin.Plugins/Get',
  OPTIONS
)
const LIST = defineRpc<Request<{ plugin: string; after: string | undefined }>, [string, string][]>(
  '/myelin.Plugins/List',
  OPTIONS
)
const CHANGE = defineRpc<Request<ValueChange>, Values>('/myelin.Plugins/Change', OPTIONS)
/** Responds with the number of the compaction. */
const COMPACT = defineRpc<Request, number>('/myelin.Plugins/Compact', OPTIONS)
/** Responds with the reason why the node has not finished that compaction, if it has not. */
const PROGRESS = defineRpc<Request<{ compaction: number }>, string | undefined>('/myelin.Plugins/Progress')

const KEY_BYTES_MAX = 1024
const VALUE_BYTES_MAX = 64 * 1024
const CHANGE_BYTES_MAX = 1024 * 1024
const PAGE_ENTRIES = 100
const POLL_MS = 100

/** Implements `PluginState` on any node. Writes go to the context's leader, and so do the reads of a node without a replica. */
export class ReplicatedStates implements PluginStates, NodeService {
  readonly methods: NodeService['methods']
  readonly #calls: ContextCalls

  constructor(
    private readonly cluster: Cluster,
    private readonly clock: Clock
  ) {
    this.#calls = new ContextCalls(cluster, clock)
    const store = (context: string) => cluster.view.eventStore.get(context)
    this.methods = [
      this.#calls.serve(GET, async ({ context, plugin, keys, linearizable }) => {
        if (linearizable) await store(context).caughtUp()
        return store(context).feature(pluginFeature).get(plugin, keys)
      }),
      this.#calls.serve(LIST, async ({ context, plugin, after }) => {
        await store(context).caughtUp()
        return store(context).feature(pluginFeature).list(plugin, after, PAGE_ENTRIES)
      }),
      this.#calls.serve(CHANGE, ({ context, ...change }) =>
        store(context).feature(pluginFeature).change(change)
      ),
      this.#calls.serve(COMPACT, async ({ context }) => {
        const transformations = store(context).feature(transformationFeature)
        await transformations.compact()
        return transformations.progress.saved.compactions
      }),
      this.#calls.serve(PROGRESS, ({ context, compaction }) => {
        const { finishedCompactions, obstacle } = store(context).feature(transformationFeature).progress
        return finishedCompactions >= compaction ? undefined : (obstacle ?? 'it is still erasing')
      })
    ]
  }

  open(plugin: string, context: string): PluginState {
    const change = async (
      entries: ReadonlyMap<string, string | undefined>,
      ifAbsent: boolean,
      { expected, erasedBy, rotatedKeys }: Parameters<PluginState['put']>[1] = {}
    ) => {
      const request = { context, plugin, entries: encodeEntries(entries), ifAbsent, erasedBy, rotatedKeys }
      if (entries.size === 0) return []
      return this.#calls.writeOnLeader(CHANGE, { ...request, expected: expected && encodeEntries(expected) })
    }
    return {
      get: async (keys, { linearizable = false } = {}) => {
        const { node, eventStore } = this.cluster.view
        const request = { context, plugin, keys, linearizable }
        // A backup node without a leader would skip the read barrier.
        const values = await (eventStore.has(context) && !linearizable
          ? this.#calls.call(node, GET, request)
          : this.#calls.callLeader(GET, request))
        return values.map(value => value ?? undefined)
      },
      watch: async () => {
        const { eventStore } = this.cluster.view
        return eventStore.has(context)
          ? eventStore.get(context).feature(pluginFeature).watch(plugin)
          : undefined
      },
      list: async after => new Map(await this.#calls.callLeader(LIST, { context, plugin, after })),
      putIfAbsent: async (entries, options) => {
        const keys = [...entries.keys()]
        return new Map((await change(entries, true, options)).map((value, i) => [keys[i]!, value!]))
      },
      put: async (entries, options) => (await change(entries, false, options)).length === entries.size,
      purge: timeoutMs => this.#purge(context, timeoutMs)
    }
  }

  async #purge(context: string, timeoutMs: number): ReturnType<PluginState['purge']> {
    const { clock } = this
    const deadlineMs = clock.monotonicMs() + timeoutMs
    const compaction = await this.#calls.writeOnLeader(COMPACT, { context })
    const members = this.cluster.admin.metadata
      .membersOf(this.#calls.find(context))
      .filter(({ role }) => storesEvents(role))
    const unfinished = members.map(async ({ node }) => {
      for (;;) {
        const reason = await this.#calls.call(node, PROGRESS, { context, compaction }).catch(reasonOf)
        if (reason === undefined) return []
        if (clock.monotonicMs() >= deadlineMs) return [{ node, reason }]
        await sleep(clock, POLL_MS)
      }
    })
    return (await Promise.all(unfinished)).flat()
  }
}

/** Validates entries, and lists them. A lone surrogate is rejected because it has no UTF-8 encoding: two such keys would be stored as one. */
function encodeEntries(entries: ReadonlyMap<string, string | undefined>): ValueChange['entries'] {
  let totalBytes = 0
  for (const [key, value = ''] of entries) {
    if (typeof key !== 'string' || typeof value !== 'string' || /\p{Surrogate}/u.test(`${key} ${value}`))
      throw new TypeError("The keys and values of a plugin's state must be well-formed strings")
    const [keyBytes, valueBytes] = [Buffer.byteLength(key), Buffer.byteLength(value)]
    totalBytes += keyBytes + valueBytes
    if (keyBytes > KEY_BYTES_MAX || valueBytes > VALUE_BYTES_MAX || totalBytes > CHANGE_BYTES_MAX)
      throw new RangeError(
        `A plugin may store keys of ${KEY_BYTES_MAX} bytes and values of ${VALUE_BYTES_MAX} bytes, and ${CHANGE_BYTES_MAX} bytes in one write`
      )
  }
  return [...entries].map(([key, value]) => [key, value ?? null])
}
