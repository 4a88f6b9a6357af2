import { posix } from 'node:path'
import { ADMIN_CONTEXT, type Finding, type RemedyAction } from '../../../../src/cluster/index.js'
import { faultsIn } from '../../../support/findings.js'
import { pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import { Disks, EVENTS_DIRECTORY } from '../machines/disks.js'
import type { Machine } from '../machines/machine.js'
import type { Server } from '../machines/server.js'
import type { Console } from './console.js'
import { reviewQuarantine } from './quarantine-review.js'

type Action<Kind> = Extract<RemedyAction, { kind: Kind }>

/** How long a finding must persist before the operator acts on it. Destructive remedies wait for the longer delay below. */
const ACTION_DELAY_MS = 3000
const RECOVERY_DELAY_MS = 10_000

/**
 * Whether a finding concerns the quarantine. A compaction reports that it is waiting for the quarantine only after a long time, so such a
 * finding can appear after the status was healthy.
 */
export function isAboutQuarantine({ actions }: Finding): boolean {
  return actions.some(action => action.kind === 'run' && action.args[0] === 'quarantine')
}

/**
 * Reads the status of the nodes and follows its remedies. It decides by what a real operator has: the actions of a finding, the results
 * of commands, and the state of the machines themselves. It consults the ledger and the oracle only to record and to check.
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
    const keyOf = ({ kind, nodes, actions }: Finding) => JSON.stringify([kind, nodes, actions])
    this.#sinceMs = new Map(findings.map(keyOf).map(key => [key, this.#sinceMs.get(key) ?? nowMs]))
    const ageOf = (finding: Finding) => nowMs - this.#sinceMs.get(keyOf(finding))!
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

  /** Takes the actions whose conditions hold. */
  async #follow(finding: Finding, ageMs: number): Promise<void> {
    const { world } = this.console
    const machine = finding.nodes[0] === undefined ? undefined : world.machine(finding.nodes[0])
    const actions = finding.actions.filter(action => this.#isDue(action, finding, ageMs))
    for (const action of actions) {
      if (action.kind === 'run') await this.#run(action, finding, ageMs)
      else if (action.kind === 'addPrimary') await this.#addPrimary(action)
      else if (action.kind === 'moveJournal') await this.#moveJournalAway(action, finding)
      else if (action.kind === 'moveDirectory') await this.#moveDirectory(action)
    }
    // A node that has been removed from its cluster says so in its own status, and recommends `myelin register-node`.
    if (finding.kind === 'replicaUnhealthy' && machine?.serving?.administration.isInitialised === false)
      await this.console.register(machine, world.mostUpToDate!.name)
  }

  #isDue(action: RemedyAction, { nodes }: Finding, ageMs: number): boolean {
    const { world } = this.console
    switch (action.onlyIf) {
      case 'nodesLost':
        return nodes.every(node => world.machine(node).isLost)
      case 'repairFails':
        return this.#isCertain(ageMs)
      // This operator never gives up data or a protection. A directory that is moved is kept.
      case 'chosen':
        return action.kind === 'moveDirectory' && world.isCalm
      case 'noSource':
        return false
      default:
        return true
    }
  }

  /** Runs a `myelin` command. Those that only show something are skipped, because the operator reads the status anyway. */
  async #run(
    { node, args, missingOption }: Action<'run'>,
    finding: Finding,
    ageMs: number
  ): Promise<unknown> {
    const { console } = this
    const { world } = console
    const machine = world.machine(node!)
    const option = (flag: string) => (args.includes(flag) ? args[args.indexOf(flag) + 1] : undefined)
    const [context, member, role] = [option('-c'), option('-n')!, option('-r')!]
    const send = (command: (server: Server) => Promise<unknown>) => console.send(args.join(' '), command)
    switch (args[0]) {
      case 'register-node':
        return console.register(machine, option('-h')!)
      case 'unregister-node':
        return console.unregister(member)
      case 'add-node-to-context':
        return send(({ administration }) => administration.setMember(context!, { node: member, role }))
      case 'delete-node-from-context':
        return send(({ administration }) => administration.removeMember(context!, member))
      case 'set-node-role':
        return send(({ administration }) => administration.setNodeRole({ node: member, role }))
      case 'continue-alone':
        if (!this.#isCertain(ageMs)) return
        demand(
          this.mayHaveLostQuorum,
          'correct remedies',
          () => `no quorum was lost, but the status recommends: ${finding.remedy}`
        )
        return this.#continueAlone(machine, context)
      case 'repair':
        return missingOption !== undefined && this.#repairFromOldDisk(machine, context!)
      case 'quarantine':
        return world.isCalm && machine.serving && reviewQuarantine(console, machine.serving, finding.contexts)
    }
  }

  async #addPrimary({ context, otherThan }: Action<'addPrimary'>): Promise<void> {
    const { console } = this
    const metadata = await console.currentMetadata()
    const group = metadata.find(context)?.replicationGroup
    const others = metadata.nodes.filter(({ name }) => name !== otherThan)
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
    const sources = this.#setAside.map(({ events }) => ({
      events,
      directory: `${EVENTS_DIRECTORY}/${record.directory}`
    }))
    for (const other of world.servers) {
      const listed = await world.request(other, () => other.cluster.quarantine.list())
      for (const entry of listed.isOk ? listed.value : [])
        if (entry.context === context && entry.bytes > 0)
          sources.push({ events: other.machine.disks.events, directory: entry.directory })
    }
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

  async #moveDirectory({ node, path, whileStopped }: Action<'moveDirectory'>): Promise<void> {
    const { world } = this.console
    const machine = world.machine(node)
    const { serving: server, disks } = machine
    if (server === undefined) return
    const move = async () => {
      await disks.events.rename(posix.resolve(EVENTS_DIRECTORY, path), `/kept-${world.randomId()}`)
      for (const parent of ['/', EVENTS_DIRECTORY]) await disks.events.syncDirectory(parent)
    }
    await this.console.send(`move ${path} out of the event storage`, move, server)
    if (!whileStopped) return
    machine.isHeldDown = true
    await machine.shutDown()
    machine.start()
  }

  async #moveJournalAway({ node }: Action<'moveJournal'>, { remedy }: Finding): Promise<void> {
    const { world } = this.console
    const machine = world.machine(node)
    demand(
      machine.mayExit,
      'correct remedies',
      () => `no disk was rolled back, but the status recommends: ${remedy}`
    )
    world.note(`operator: moving the journal of ${node} aside`)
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
    const previewAll = () => server.cluster.quorumRecovery.preview({})
    // The whole cluster can be recovered only if `_admin` has lost its quorum too.
    if (outcome === 'rejected' && context !== undefined && (await world.request(server, previewAll)).isOk) {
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
