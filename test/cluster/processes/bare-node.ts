import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { PeerNetwork } from '../../../plugins/peers/peer-network.js'
import { Consensus, type Membership, type StateMachine } from '../../../src/consensus/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { Journal, NodeFileSystem } from '../../../src/storage/index.js'
import { ProbePort } from './probe-port.js'

/** The command-line argument of this program, passed as JSON. */
export interface BareNodeOptions {
  readonly name: string
  /** Internal ports by node name, in order of member id. */
  readonly peers: Readonly<Record<string, number>>
  readonly groups: number
}

const MiB = 1024 * 1024
const options = JSON.parse(process.argv[2]!) as BareNodeOptions
const names = Object.keys(options.peers)

/**
 * This program runs the real consensus, journal and transport with a state machine that only counts, to measure the cost of many groups.
 */
const network = new PeerNetwork({
  node: options.name,
  incarnation: randomInt(1, 2 ** 47),
  advertisedHost: '127.0.0.1',
  host: '127.0.0.1',
  port: options.peers[options.name]!,
  clock: systemClock,
  log: silentLogger
})
const journal = new Journal({
  fs: new NodeFileSystem(),
  directory: join(process.cwd(), 'journal'),
  log: silentLogger,
  fileBytes: 64 * MiB,
  batchBytesMax: 4 * MiB,
  queueBytesMax: 256 * MiB,
  reserveBytes: 16 * MiB,
  onFatal: error => {
    throw error
  }
})
const consensus = new Consensus({
  node: options.name,
  log: journal,
  clock: systemClock,
  runtime: { defer: task => void setImmediate(task) },
  random: Math.random,
  logger: silentLogger,
  transport: network.transport,
  onFatal: error => {
    throw error
  }
})

await network.listen()
const others = Object.entries(options.peers).filter(([name]) => name !== options.name)
network.setMembers(new Map(others.map(([name, port]) => [name, { host: '127.0.0.1', port }])))
await consensus.open(new Map())
for (let group = 1; group <= options.groups; group++) {
  await consensus.start(group, countingMachine(group), { index: 0, term: 0, membership: initialMembership() })
}
const port = new ProbePort({
  append: () => Promise.reject(new Error('this node has no event store')),
  propose: (group, data) => consensus.propose(group, data),
  command: async op => {
    if (op === 'leads') return consensus.groups().filter(group => consensus.status(group)?.role === 'leader')
    throw new Error(`no such command: ${op}`)
  }
})
process.stdout.write(`Probe started on port: ${await port.listen('127.0.0.1')}\n`)

/** Creates a state machine that counts entries, and periodically releases old log entries as checkpoints would. */
function countingMachine(group: number): StateMachine {
  let count = 0
  let applied = 0
  return {
    prepare: () => undefined,
    apply: ({ index }) => {
      applied = index
      return ++count
    },
    endBatch: () => {
      if (count % 10_000 < 100 && applied > 10_000) consensus.checkpointed(group, consensus.applied(group))
      return undefined
    }
  }
}

function initialMembership(): Membership {
  const members = names.map((node, i) => ({ id: i + 1, node, role: 'PRIMARY' as const, priority: 0 }))
  const voters = members.map(({ id }) => id)
  const conf = { voters, outgoing: [], learners: [], learnersNext: [], autoLeave: false }
  return { self: names.indexOf(options.name) + 1, conf, members }
}
