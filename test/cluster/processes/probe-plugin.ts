import { Administration } from '../../../src/cluster/index.js'
import { ConsensusToken, NotLeaderError } from '../../../src/consensus/index.js'
import { aggregateFeature, EventStoreToken } from '../../../src/eventstore/index.js'
import { definePlugin, Logger, type Resolved, Settings } from '../../../src/plugin-api.js'
import { LogStorage } from '../../../src/storage/index.js'
import { filesDigest } from '../../eventstore/files-digest.js'
import { ProbePort } from './probe-port.js'

const CONTEXT = 'default'
const INTERNALS = { raft: ConsensusToken, eventStore: EventStoreToken, journal: LogStorage }

/**
 * Gives tests and benchmarks access to a running server: appends and proposals over a persistent connection, and internals such as the
 * status of a replication group. Load it by listing its path in `myelin.plugins`.
 */
export default definePlugin({
  name: 'probe',
  version: '1.0.0',
  kernel: '*',
  config: [
    { name: 'probe.host', type: 'string', default: '127.0.0.1', doc: 'Address that the probe listens on.' }
  ],
  // The administration is injected so that the probe starts after the cluster.
  inject: { ...INTERNALS, administration: Administration, settings: Settings, log: Logger },
  start: async ({ settings, log, ...internals }) => {
    const port = new ProbePort({
      append: events => append(internals, events),
      propose: (group, data) => internals.raft.propose(group, data),
      command: (op, args) => command(internals, op, args)
    })
    log.info(`Probe started on port: ${await port.listen(settings.string('probe.host')!)}`)
    return port
  },
  stop: (_injected, port) => port.close()
})

function append({ eventStore, raft }: Resolved<typeof INTERNALS>, events: Buffer[]): Promise<unknown> {
  const store = eventStore.get(CONTEXT)
  const { group } = store.options
  // Unlike the gRPC port, the probe still takes calls once the store has closed, which is milliseconds after the leadership has moved.
  if (store.closedReason !== undefined && raft.status(group)?.role !== 'leader')
    throw new NotLeaderError(group, raft.leaderOf(group))
  return store.feature(aggregateFeature).append(events)
}

async function command(
  { eventStore, raft, journal }: Resolved<typeof INTERNALS>,
  op: string,
  args: Readonly<Record<string, unknown>>
): Promise<unknown> {
  const context = String(args.context ?? CONTEXT)
  const group = Number(args.group ?? eventStore.stores().find(({ name }) => name === context)?.options.group)
  if (op === 'contexts') return eventStore.stores().map(store => store.name)
  if (op === 'group') return group
  if (op === 'status') return raft.status(group)
  if (op === 'metrics') return { ...raft.metrics }
  if (op === 'journal') return journal.stats
  if (op === 'transfer') return raft.transferLeadership(group, args.node as string | undefined)
  if (op === 'digest') return filesDigest(eventStore, context, Number(args.upTo))
  if (op === 'lastToken') return eventStore.get(context).currentLastToken()
  throw new Error(`no such command: ${op}`)
}
