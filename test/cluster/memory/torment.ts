import { ADMIN_GROUP } from '../../../src/cluster/metadata/names.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import { ServerError, scanEvent } from '../../../src/wire/index.js'
import { event } from '../../eventstore/store-fixture.js'
import type { MemoryNode } from './memory-node.js'
import { join, type MemoryNodes, rolesOf, until } from './memory-nodes.js'

const NAMES = ['a', 'b', 'c', 'd', 'e']
const ROLES = ['PRIMARY', 'PRIMARY', 'ACTIVE_BACKUP', 'PASSIVE_BACKUP', 'MESSAGING_ONLY']
const CONTEXT = 'default'
const PAUSE_MS = 5
const CALL_MS = 4000

/**
 * Changes a cluster at random while events are appended: nodes crash and come back, alone or all at once, lose their disks, join,
 * leave, and change their roles in the middle of it. In the end every node that stores the context has every confirmed event.
 */
export class ClusterTorment {
  readonly done: string[] = []
  readonly #random: SeededRandom
  readonly #confirmed = new Set<string>()
  readonly #down = new Map<string, MemoryNode['disk']>()
  /** Nodes that may be members without knowing it, because they lost their disks or the answer to their join. They must join again. */
  readonly #emptied = new Set<string>()
  #isOver = false
  #appends = 0

  constructor(
    private readonly nodes: MemoryNodes,
    seed: number
  ) {
    this.#random = new SeededRandom(seed)
  }

  get confirmed(): number {
    return this.#confirmed.size
  }

  /** The state that each node sees, to help find a fault. */
  describe(): string {
    const lines = NAMES.filter(name => this.#isUp(name)).flatMap(name => {
      const { administration, consensus, cluster } = this.nodes.node(name)
      const contexts = administration
        .contexts()
        .map(
          ({ context, leader, roles, waitsFor = '' }) =>
            `${context} led by ${leader}: ${JSON.stringify(roles)} ${waitsFor}`
        )
      const groups = consensus.groups().map(group => {
        const {
          role,
          term,
          self,
          membership,
          commit,
          applied,
          last,
          failure = '',
          peers
        } = consensus.status(group)!
        const members = membership.members.map(member => `${member.id}=${member.node}/${member.role}`).join()
        return `group ${group}: member ${self} is ${role}, term ${term}, ${applied}/${commit}/${last}, [${members}] ${failure} ${JSON.stringify(peers)}`
      })
      return [`--- ${name}, id ${cluster.admin.ownId}`, ...contexts, ...groups]
    })
    return lines.join('\n')
  }

  async run(steps: number): Promise<void> {
    await this.nodes.form(...NAMES.slice(0, 3))
    const appending = Promise.all([this.#append(), this.#append()])
    try {
      // Faults begin only when there are confirmed events that could be lost.
      await until('events are confirmed', () => this.confirmed > 10)
      for (let step = 0; step < steps; step++) {
        await this.#step()
        await pause(this.#random.below(200))
      }
    } finally {
      this.#isOver = true
      await appending
    }
    for (const name of [...this.#down.keys()]) await this.#restart(name)
    await until('all changes are in force', async () => {
      await this.#registerAgain()
      // After a restart, a node shows an old configuration until it has applied the log of _admin.
      return this.nodes.isSettled && this.#adminNodes().every(node => hasApplied(node, ADMIN_GROUP))
    })
    await this.#verify()
  }

  async #step(): Promise<void> {
    const living = NAMES.filter(name => this.#isUp(name))
    const name = this.#pick(NAMES)
    const isMember = this.#administration()
      ?.nodes()
      .some(node => node.name === name)
    const kind = this.#random.below(10)
    if (this.#down.has(name)) await this.#restart(name)
    else if (kind === 0) for (const other of living) this.#crash(other)
    else if (kind < 4 && living.includes(name)) this.#crash(name)
    else if (isMember !== true) await this.#attempt(`${name} joins`, () => this.#join(name))
    else if (kind === 4) await this.#attempt(`${name} leaves`, admin => admin.removeNode(name))
    else if (kind === 5 && this.#isCalm()) this.#loseDisk(name)
    else {
      const role = this.#pick(ROLES)
      await this.#attempt(`${name} becomes ${role}`, admin => admin.setMember(CONTEXT, { node: name, role }))
    }
  }

  async #join(name: string): Promise<void> {
    const [first] = this.#adminNodes()
    if (first === undefined || first.name === name) return
    const node = this.#isUp(name) ? this.nodes.node(name) : await this.nodes.start(name)
    this.#emptied.add(name)
    await join(node, first)
    this.#emptied.delete(name)
  }

  /** A refused change is no failure. The final check shows whether a change was carried out in part. */
  async #attempt(
    what: string,
    change: (admin: MemoryNode['administration']) => Promise<void>
  ): Promise<void> {
    const admin = this.#administration()
    if (admin === undefined) return
    try {
      await change(admin)
      this.done.push(what)
    } catch (error) {
      if (!(error instanceof ServerError)) throw error
      this.done.push(`${what}: ${error.code}`)
    }
  }

  #crash(name: string): void {
    this.done.push(`${name} crashes`)
    this.#down.set(name, this.nodes.crash(name))
  }

  async #restart(name: string): Promise<void> {
    const disk = this.#down.get(name)
    this.#down.delete(name)
    this.done.push(`${name} is back`)
    await this.nodes.start(name, disk)
  }

  /** Only used when all other nodes are healthy, because this disk may have the only copy of some data. */
  #loseDisk(name: string): void {
    this.done.push(`${name} loses its disk`)
    this.nodes.crash(name)
    this.nodes.forget(name)
    this.#emptied.add(name)
  }

  #isCalm(): boolean {
    const contexts = this.#administration()?.contexts() ?? []
    const primaries = contexts
      .find(({ context }) => context === CONTEXT)
      ?.roles.filter(({ role }) => role === 'PRIMARY')
    return (
      this.#down.size + this.#emptied.size === 0 &&
      (primaries?.length ?? 0) >= 3 &&
      contexts.every(({ changePending }) => !changePending)
    )
  }

  #isUp(name: string): boolean {
    return this.nodes.node(name) !== undefined && !this.#down.has(name)
  }

  #administration(): MemoryNode['administration'] | undefined {
    return this.#adminNodes()[0]?.administration
  }

  #adminNodes(): MemoryNode[] {
    const living = NAMES.filter(name => this.#isUp(name)).map(name => this.nodes.node(name))
    return living.filter(node => node.administration.isAdminNode)
  }

  async #append(): Promise<void> {
    while (!this.#isOver) {
      const id = `e-${this.#appends++}`
      const leader = NAMES.map(name => this.nodes.node(name)).find(node => {
        if (node === undefined || !this.#isUp(node.name)) return false
        return node.cluster.router.nodeFor(CONTEXT, 'leader') === node.name && node.eventStore.has(CONTEXT)
      })
      if (leader !== undefined) {
        const store = leader.eventStore
        const isStored = await Promise.race([
          Promise.resolve()
            .then(() => store.get(CONTEXT).parts.aggregates.append([event(id, 0)]))
            .then(
              () => true,
              () => false
            ),
          pause(CALL_MS).then(() => false)
        ])
        if (isStored) this.#confirmed.add(id)
      }
      await pause(PAUSE_MS)
    }
  }

  /** A join without an answer may still have taken effect. This is known only when there is a leader again. */
  async #registerAgain(): Promise<void> {
    const members = this.#administration()?.nodes() ?? []
    for (const name of [...this.#emptied]) {
      if (!members.some(member => member.name === name)) continue
      // Refused while there is no leader.
      await this.#join(name).catch(() => {})
    }
  }

  async #verify(): Promise<void> {
    const roles = rolesOf(this.#administration()!, CONTEXT)
    const isStoring = ({ name }: MemoryNode) => name in roles && roles[name] !== 'MESSAGING_ONLY'
    const storing = NAMES.map(name => this.nodes.node(name)).filter(
      node => node !== undefined && isStoring(node)
    )
    for (const { name, eventStore } of storing)
      await until(`${name} has opened the context`, () => eventStore.has(CONTEXT))
    const { group } = storing[0]!.cluster.admin.metadata.find(CONTEXT)!
    await until('all have applied their logs', () => storing.every(node => hasApplied(node, group)))
    const lastToken = Math.max(...storing.map(node => node.eventStore.get(CONTEXT).lastToken()))
    for (const node of storing) {
      const store = node.eventStore.get(CONTEXT)
      await until(`${node.name} has ${lastToken + 1} events`, () => store.lastToken() === lastToken)
      const found = new Set<string>()
      const cursor = store.state.segments.cursor(0)
      for (;;) {
        const { events } = await cursor.next(1000, 1024 * 1024)
        if (events.length === 0) break
        for (const bytes of events) {
          const { aggregateIdentifier } = scanEvent(bytes)
          if (found.has(aggregateIdentifier)) throw new Error(`${node.name} has ${aggregateIdentifier} twice`)
          found.add(aggregateIdentifier)
        }
      }
      cursor.close()
      const lost = [...this.#confirmed].filter(id => !found.has(id))
      if (lost.length === 0) continue
      const has = `has ${found.size} of ${lastToken + 1} events from ${store.firstToken()} on`
      const lacks = `lacks ${lost.length} confirmed ones, ${lost[0]} to ${lost.at(-1)}`
      throw new Error(`${node.name} ${has} and ${lacks}`)
    }
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!
  }
}

function hasApplied({ consensus }: MemoryNode, group: number): boolean {
  const status = consensus.status(group)
  return status?.leader !== undefined && status.applied === status.last
}

function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}
