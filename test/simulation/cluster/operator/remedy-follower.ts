import { posix } from 'node:path'
import { ADMIN_CONTEXT, type Finding } from '../../../../src/cluster/index.js'
import { QUARANTINE_DIRECTORY } from '../../../../src/eventstore/replica/detached/detached-replicas.js'
import { faultsIn } from '../../../support/findings.js'
import { pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import { Disks, EVENTS_DIRECTORY } from '../machines/disks.js'
import type { Machine } from '../machines/machine.js'
import type { Server } from '../machines/server.js'
import type { Console } from './console.js'

/** How long a finding must persist before the operator acts on it. Destructive remedies wait for the longer delay below. */
const ACTION_DELAY_MS = 3000
const RECOVERY_DELAY_MS = 10_000

/**
 * Whether a finding concerns the quarantine. A compaction reports that it is waiting for the quarantine only after a long time, so such a
 * finding can appear after the status was healthy.
 */
export function isAboutQuarantine({ meaning }: Finding): boolean {
  return meaning.includes('myelin quarantine')
}

/**
 * Reads the status of the nodes and follows its remedies. Like a human operator, it goes by the text and commands of a remedy rather than
 * by the kind of finding.
 */
export class RemedyFollower {
  /** Whether a fault has destroyed so many nodes that a quorum may be permanently lost. */
  mayHaveLostQuorum = false
  #sinceMs = new Map<string, number>()
  /** The last time that background faults were seen to be active. */
  #troubledAtMs = 0
  readonly #setAside: Disks[] = []

  constructor(private readonly console: Console) {}

  /** Follows the remedy of one persistent finding, if any. Must be called periodically, and just before the background faults stop. */
  async follow(isRelevant: (finding: Finding) => boolean = () => true): Promise<void> {
    const { world } = this.console
    const findings = this.#members().flatMap(({ administration }) => faultsIn(administration.health()))
    const nowMs = world.clock.now
    if (!world.isCalm) this.#troubledAtMs = nowMs
    this.#sinceMs = new Map(findings.map(({ remedy }) => [remedy, this.#sinceMs.get(remedy) ?? nowMs]))
    const ageOf = ({ remedy }: Finding) => nowMs - this.#sinceMs.get(remedy)!
    const lasting = findings.filter(finding => isRelevant(finding) && ageOf(finding) >= ACTION_DELAY_MS)
    if (lasting.length === 0) return
    const finding = pick(this.console.random, lasting)
    await this.#follow(finding, ageOf(finding))
  }

  /** Returns the running nodes that the cluster lists and that consider themselves part of it. */
  #members(): Server[] {
    const { servers, mostUpToDate } = this.console.world
    const { nodes = [], cluster } = mostUpToDate?.metadata ?? {}
    return servers.filter(
      ({ name, metadata }) => metadata.cluster === cluster && nodes.some(node => node.name === name)
    )
  }

  async #follow(finding: Finding, ageMs: number): Promise<unknown> {
    const { remedy, nodes } = finding
    const { console } = this
    const { world } = console
    const named = nodes.map(node => world.machine(node))
    if (/^(Start .* again|Bring .* back into service)/.test(remedy) && !named.every(({ isLost }) => isLost))
      return
    const [, newcomer, through] = /register-node -S http:\/\/(\w+):\d+ -h (\w+)/.exec(remedy) ?? []
    if (newcomer !== undefined) return console.register(world.machine(newcomer), through!)
    const [, gone] = /unregister-node -n (\w+)/.exec(remedy) ?? []
    if (gone !== undefined) return console.unregister(gone)
    const [, group, node, role] = /add-node-to-context -c (\S+) -n (\w+) -r (\w+)/.exec(remedy) ?? []
    if (group !== undefined) {
      if (/If the repair keeps failing.*delete-node-from-context/.test(remedy)) {
        if (!this.#isCertain(ageMs)) return
        await console.send(`remove ${node} from ${group}`, ({ administration }) =>
          administration.removeMember(group, node!)
        )
      }
      return console.send(`make ${node} ${role} of ${group}`, ({ administration }) =>
        administration.setMember(group, { node: node!, role: role! })
      )
    }
    const [, replaced] = /Make a node other than (\w+) a PRIMARY/.exec(remedy) ?? []
    if (replaced !== undefined) return this.#addPrimary(finding, replaced)
    const [, active] = /set-node-role -n (\w+) -r PASSIVE_BACKUP/.exec(remedy) ?? []
    if (active !== undefined)
      return console.send(`give ${active} the role PASSIVE_BACKUP`, ({ administration }) =>
        administration.setNodeRole({ node: active, role: 'PASSIVE_BACKUP' })
      )
    const [, context, survivor] = /continue-alone(?: -c (\S+))? -S http:\/\/(\w+):/.exec(remedy) ?? []
    if (survivor !== undefined && this.#isCertain(ageMs)) {
      demand(
        this.mayHaveLostQuorum,
        'correct remedies',
        () => `no quorum was lost, but the status recommends: ${remedy}`
      )
      return this.#continueAlone(world.machine(survivor), context)
    }
    const [, corrupt, holder] =
      /--from with its path to "myelin repair -c (\S+) -S http:\/\/(\w+):/.exec(remedy) ?? []
    if (holder !== undefined) return this.#repairFromOldDisk(world.machine(holder), corrupt!)
    const [, rolledBack] = /^Stop (\w+), move only its journal directory elsewhere/.exec(remedy) ?? []
    if (rolledBack !== undefined) {
      const machine = world.machine(rolledBack)
      demand(
        machine.mayExit,
        'correct remedies',
        () => `no disk was rolled back, but the status recommends: ${remedy}`
      )
      return this.#moveJournalAway(machine, 'the status recommends it')
    }
    const [, refused] = /^Move (\S+) out of the event storage/.exec(remedy) ?? []
    if (refused !== undefined) return this.#moveOut(named[0]!, refused)
    if (/move each directory out of the event storage/.test(remedy))
      return this.#moveUnclaimed(named[0]!, finding)
    if (isAboutQuarantine(finding)) return this.#purgeQuarantine(named[0]!, finding)
    if (finding.kind === 'replicaUnhealthy') return this.#readLog(named[0]!)
  }

  /** Makes a node other than `replaced` a primary of one of the finding's contexts. */
  async #addPrimary({ contexts }: Finding, replaced: string): Promise<void> {
    const { console } = this
    const metadata = await console.currentMetadata()
    const group = metadata.find(pick(console.random, contexts))?.replicationGroup
    const others = metadata.nodes.filter(({ name }) => name !== replaced)
    if (group === undefined || others.length === 0) return
    const node = pick(console.random, others).name
    await console.send(`make ${node} PRIMARY of ${group}`, ({ administration }) =>
      administration.setMember(group, { node, role: 'PRIMARY' })
    )
  }

  /** Whether a finding has persisted long enough in the absence of background faults. */
  #isCertain(ageMs: number): boolean {
    const { isCalm, clock } = this.console.world
    return isCalm && Math.min(ageMs, clock.now - this.#troubledAtMs) >= RECOVERY_DELAY_MS
  }

  /**
   * Repairs a context from a disk that was set aside during quorum-loss recovery, or from the quarantine of a former member, as the manual
   * suggests.
   */
  async #repairFromOldDisk({ serving: server, disks, world }: Machine, context: string): Promise<void> {
    const record = server?.metadata.find(context)
    if (record === undefined) return
    const quarantined = `${EVENTS_DIRECTORY}/${QUARANTINE_DIRECTORY}/${record.directory}.member-`
    const sources = [
      ...this.#setAside.map(({ events }) => ({
        events,
        directory: `${EVENTS_DIRECTORY}/${record.directory}`
      })),
      ...world.machines.flatMap(({ disks: { events } }) =>
        events.paths
          .filter(path => path.startsWith(quarantined) && path.endsWith('.events'))
          .map(path => ({ events, directory: posix.dirname(path) }))
      )
    ]
    if (sources.length === 0) return
    const { events, directory } = pick(this.console.random, sources)
    const paths = events.paths.filter(path => path.startsWith(`${directory}/`))
    const copyOf = (path: string) => path.replace(directory, '/import')
    for (const path of paths) disks.control.put(copyOf(path), events.contentOf(path))
    await this.console.send(
      `repair ${context} from an old disk`,
      ({ cluster }) => cluster.repair.repair(context, '/import'),
      server
    )
    for (const path of paths) disks.control.put(copyOf(path), undefined)
  }

  /**
   * Purges the quarantine entries that are never removed automatically. As the manual advises, the operator does so only if the members
   * have every event that the context must serve.
   */
  async #purgeQuarantine({ serving: server }: Machine, { meaning }: Finding): Promise<void> {
    const { world } = this.console
    if (server === undefined || !world.isCalm) return
    const { quarantine } = server.cluster
    const purge = async () => {
      for (const { id, context, directory, keptBecause } of await quarantine.list()) {
        // The files of a deposed leader can end with appends that were never committed.
        const isUnverifiable = /is corrupt|quorum-loss recovery|has a different event/.test(keptBecause)
        if (!meaning.includes(`entry ${id} `) && !isUnverifiable) continue
        const ids = world.durability.readableOn(server.machine.disks.events, directory)
        const events = [...ids].map(id => world.ledger.events[id]!)
        const own = this.#eventsOfSoleMember(server, context)
        const needed = events.filter(event => event.mustBeReadable && !own.has(event.id))
        if (!world.durability.isSafeWithout(server.machine, needed)) continue
        for (const event of events) event.isDestroyed ||= event.isAbandoned
        await quarantine.purge(id)
      }
    }
    await this.console.send('purge the quarantine entries that no member can verify', purge, server)
  }

  /** Returns the ids of the events in a node's replica if the context has no other member that could vouch for them, and otherwise none. */
  #eventsOfSoleMember({ name, metadata, machine }: Server, context: string): ReadonlySet<number> {
    const record = metadata.find(context)
    const members = record && metadata.membersOf(record).filter(({ role }) => role !== 'MESSAGING_ONLY')
    // The primaries offload their old events to the secondaries.
    const secondaries = members?.filter(({ role }) => role === 'SECONDARY')
    if (![members, secondaries].some(all => all?.length === 1 && all[0]!.node === name)) return new Set()
    return machine.world.durability.readableOn(
      machine.disks.events,
      `${EVENTS_DIRECTORY}/${record!.directory}`
    )
  }

  async #moveOut({ serving: server, disks: { events } }: Machine, directory: string): Promise<void> {
    if (server === undefined) return
    const move = async () => {
      await events.rename(directory, `/kept-${this.console.world.randomId()}`)
      for (const parent of ['/', EVENTS_DIRECTORY]) await events.syncDirectory(parent)
    }
    await this.console.send(`move ${directory} out of the event storage`, move, server)
  }

  async #moveUnclaimed(machine: Machine, { meaning }: Finding): Promise<void> {
    if (!this.console.world.isCalm) return
    for (const [, directory] of meaning.matchAll(/the directory (\S+) belongs to no context/g))
      await this.#moveOut(machine, `${EVENTS_DIRECTORY}/${directory}`)
    machine.isHeldDown = true
    await machine.shutDown()
    machine.start()
  }

  /** Handles a stopped replica as the manual advises: if its journal is outdated or corrupt, moves the whole journal aside. */
  async #readLog(machine: Machine): Promise<unknown> {
    // The node's log says that it was removed from its cluster, and recommends `myelin register-node`.
    if (machine.serving?.administration.isInitialised === false)
      return this.console.register(machine, this.console.world.mostUpToDate!.name)
    const failures = machine.serving?.administration.replicas().flatMap(({ failure }) => failure ?? []) ?? []
    if (!machine.mayExit || failures.length === 0) return
    return this.#moveJournalAway(machine, failures[0]!)
  }

  async #moveJournalAway(machine: Machine, reason: string): Promise<void> {
    this.console.world.note(`operator: moving the journal of ${machine.name} aside, because ${reason}`)
    machine.isHeldDown = true
    await machine.shutDown()
    machine.mount(machine.disks.withoutJournal(), { keepsOld: true })
    machine.start()
  }

  /** Performs quorum-loss recovery as the manual describes, for one context or, if `context` is undefined, for the whole cluster. */
  async #continueAlone(survivor: Machine, context: string | undefined): Promise<void> {
    const { console } = this
    const { world } = console
    const { serving: server } = survivor
    if (server === undefined) return
    const { metadata } = server
    const records = metadata.contexts.filter(({ name }) => context === undefined || name === context)
    const others = world.machines.filter(
      machine => machine !== survivor && metadata.nodes.some(({ name }) => name === machine.name)
    )
    const recover = async () => {
      const { node, cluster } = await server.cluster.quorumRecovery.preview({ context })
      for (const record of records) {
        const history = world.ledger.historyOf(record)
        const intact = world.durability.readableOn(survivor.disks.events, `/events/${record.directory}`)
        const lastToken = server.eventStore.find(record)?.lastToken() ?? -1
        history.abandon(
          history.events.filter(({ id, token }) =>
            token === undefined ? !intact.has(id) : token > lastToken
          )
        )
        history.hasOrphanedReplicas = true
        // The survivor may be missing the newest transformation.
        for (const event of history.events)
          if (event.transformation !== 'none') event.transformation = 'ordered'
      }
      await server.cluster.quorumRecovery.recover({ context, node, cluster, by: 'operator' })
      for (const record of records) world.ledger.historyOf(record).epoch++
    }
    const outcome = await console.send(`continue-alone for ${context ?? ADMIN_CONTEXT}`, recover, server)
    if (outcome === 'rejected' && context !== undefined && console.lastError.includes('omit -c')) {
      demand(
        !world.has('literalAdvice'),
        'correct remedies',
        () => `the status recommends continue-alone -c ${context}, which was rejected: ${console.lastError}`
      )
      return this.#continueAlone(survivor, undefined)
    }
    if (outcome !== 'done' || context !== undefined) return
    for (const machine of others) {
      machine.kill()
      this.#setAside.push(machine.disks)
      machine.mount(new Disks(world.random), { keepsOld: true })
      machine.autoclusterFirst &&= survivor.name
      if (!machine.isLost) machine.start()
    }
  }
}
