import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { GroupStatus } from '../../../src/consensus/index.js'
import { demand } from '../../simulation/world/violation.js'
import { until } from '../../support/until.js'
import { between, both, type Fault, type FaultContext, HELD, heal } from './faults.js'
import { PROGRESS_DEADLINE_MS } from './partition-faults.js'
import type { RaftProcess } from './raft-process.js'
import { anyOf, changeRole, ROLES, settled } from './role-faults.js'
import { CLEAR } from './tcp-proxy.js'

/** The nodes' `myelin.raft.catch-up-bytes-max`. Members catch up from the log after most faults, but a few large appends exceed it. */
export const CATCH_UP_BYTES_MAX = 1024 * 1024
const FILLER_APPENDS = 8
const PREPARE_DEADLINE_MS = 60_000
/** Longer than an election timeout, so that the others notice the silence. */
const FROZEN_MS_MIN = 4000
/** Stretches a state transfer or a membership change, so that a node can be frozen in the middle of it. */
const SLOW = { delayMs: 100, held: false }

/**
 * Faults that freeze nodes with SIGSTOP, which leaves their connections open, while others wait for them. The nodes stay frozen until the
 * rest, which are a quorum, have shown that they acknowledge appends.
 */
export const freezeFaults: Readonly<Record<string, Fault>> = {
  'freeze the sender of a state transfer': context => freezeDuringTransfer(context, 'sender'),
  'freeze the receiver of a state transfer': context => freezeDuringTransfer(context, 'receiver'),
  'freeze a node during a membership change': freezeDuringChange
}

async function freezeDuringTransfer(context: FaultContext, side: 'sender' | 'receiver'): Promise<string> {
  const { processes, random, clients } = context
  const statusOf = async (node: RaftProcess) => (await node.status(clients.context))!
  const findLeader = () => processes.leader(clients.context)
  await prepare(context)
  const first = await findLeader()
  const receiver = anyOf(
    processes.core.filter(node => node !== first),
    random
  )
  await receiver.stop()
  const { last } = await statusOf(await findLeader())
  for (let i = 0; i < FILLER_APPENDS; i++)
    await until(
      'a large append is acknowledged',
      async () => clients.appendOn(await findLeader(), CATCH_UP_BYTES_MAX / FILLER_APPENDS),
      PREPARE_DEADLINE_MS
    )
  await until(
    `the leader has discarded the entries that ${receiver.name} needs`,
    async () => (await statusOf(await findLeader())).first > last + 1,
    PREPARE_DEADLINE_MS
  )
  const links = processes.nodes
    .filter(node => node !== receiver)
    .flatMap(node => both(context, node, receiver))
  try {
    for (const link of links) link.apply(HELD)
    await receiver.start()
    const sender = await findLeader()
    const frozen =
      side === 'receiver' ? [receiver] : largestMinority(context, await statusOf(sender), sender, receiver)
    const stagings = () =>
      readdirSync(join(receiver.server.directory, 'data', clients.context)).filter(name =>
        name.startsWith('incoming-')
      )
    const earlier = stagings()
    for (const link of links) link.apply(SLOW)
    await until(
      `${receiver.name} is receiving a state transfer`,
      () => stagings().some(name => !earlier.includes(name)),
      PREPARE_DEADLINE_MS
    )
    return `${sender.name} to ${receiver.name}; ${await demandProgressWithout(context, frozen)}`
  } finally {
    await heal(context)
  }
}

/** Returns the sender, and so many other primaries that the rest have no quorum without the receiver. */
function largestMinority(
  { processes }: FaultContext,
  { membership: { conf, members } }: GroupStatus,
  sender: RaftProcess,
  receiver: RaftProcess
): RaftProcess[] {
  const voters = members.filter(({ id }) => conf.voters.includes(id)).map(({ node }) => node)
  const spare = processes.nodes.filter(
    node => voters.includes(node.name) && node !== sender && node !== receiver
  )
  return [sender, ...spare].slice(0, Math.floor((voters.length - 1) / 2))
}

async function freezeDuringChange(context: FaultContext): Promise<string> {
  const { processes, random, clients } = context
  await prepare(context)
  const leader = await processes.leader(clients.context)
  const { members } = (await leader.status(clients.context))!.membership
  const roleOf = ({ name }: RaftProcess) =>
    members.find(({ node }) => node === name)?.role ?? 'MESSAGING_ONLY'
  const changing = anyOf(processes.others, random)
  const role = anyOf(
    ROLES.filter(one => one !== roleOf(changing)),
    random
  )
  // Appends wait for an active backup, so freezing one may stop them.
  const mayFreeze = (node: RaftProcess) =>
    roleOf(node) !== 'ACTIVE_BACKUP' && (node !== changing || role !== 'ACTIVE_BACKUP')
  const victim = anyOf([leader, changing, anyOf(processes.core, random)].filter(mayFreeze), random)
  for (const link of processes.links) link.apply(SLOW)
  try {
    const description = await changeRole(context, changing, role)
    await pause(between(random, 0, 6 * SLOW.delayMs))
    const { conf, members: now } = (await leader.status(clients.context))!.membership
    const hasRole = now.find(({ node }) => node === changing.name)?.role === role
    const stage =
      conf.outgoing.length > 0 ? 'in joint consensus' : hasRole ? 'committed' : 'not yet committed'
    return `${description}, ${stage}; ${await demandProgressWithout(context, [victim])}`
  } finally {
    await heal(context)
  }
}

/** Waits until no earlier fault has left a change behind, during which the nodes that are not frozen may not be a quorum. */
async function prepare({ processes }: FaultContext): Promise<void> {
  await settled(processes, PREPARE_DEADLINE_MS)
  await processes.serving()
}

/** Freezes nodes and restores all links. Throws unless appends through the other core nodes keep being acknowledged in time. */
async function demandProgressWithout(context: FaultContext, frozen: readonly RaftProcess[]): Promise<string> {
  const { processes, random, clients } = context
  const names = frozen.map(({ name }) => name).join(' and ')
  const running = processes.core.filter(node => !frozen.includes(node))
  for (const node of frozen) node.pause()
  try {
    for (const link of processes.links) link.apply(CLEAR)
    const frozenMs = performance.now()
    let [lastOkMs, longestGapMs] = [frozenMs, 0]
    while (lastOkMs < frozenMs + FROZEN_MS_MIN) {
      const isAcknowledged = await clients.appendOn(anyOf(running, random))
      const gapMs = Math.round(performance.now() - lastOkMs)
      demand(
        gapMs < PROGRESS_DEADLINE_MS,
        'client progress',
        () => `with ${names} frozen, ${clients.context} acknowledged no append for ${gapMs} ms`
      )
      longestGapMs = Math.max(longestGapMs, gapMs)
      if (isAcknowledged) lastOkMs = performance.now()
      await pause(50)
    }
    return `${names} frozen, appends paused for ${longestGapMs} ms`
  } finally {
    for (const node of frozen) node.resume()
  }
}
