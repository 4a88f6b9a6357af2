import type { Consensus, GroupStatus } from '../../consensus/index.js'
import type { Clock, Timer } from '../../kernel/index.js'
import type { FollowerStatus, ReplicaStatus } from '../administration.js'
import type { Catalogue } from '../catalogue/catalogue.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from '../catalogue/names.js'
import { repeatSurvey } from '../survey.js'
import { LagHistory, type LogLength } from './lag-history.js'

export interface ReplicasOptions {
  readonly catalogue: () => Catalogue
  /** How the log of `_admin` is damaged, in which case its group does not run; undefined: it is not. */
  readonly adminDamage: () => string | undefined
  readonly consensus: Pick<Consensus, 'status' | 'groups'>
  readonly clock: Clock
}

const SAMPLE_MS = 1000

/** The logs on this node and, for the groups that it leads, how far the other members are behind. */
export class Replicas {
  /** By group. Also kept for groups that other nodes lead, because this node may lead them next. */
  readonly #histories = new Map<number, LagHistory>()
  readonly #timer: Timer

  constructor(private readonly options: ReplicasOptions) {
    this.#timer = repeatSurvey(
      options.clock,
      SAMPLE_MS,
      () => this.#histories.size,
      () => this.#sample()
    )
  }

  list(): ReplicaStatus[] {
    const catalogue = this.options.catalogue()
    if (!catalogue.initialised) return []
    return [catalogue.admin, ...catalogue.contexts].flatMap(context => {
      const status = this.options.consensus.status(context.group)
      if (status === undefined) return context.group === ADMIN_GROUP ? this.#damagedAdmin() : []
      const { role, term, commit, applied, failure } = status
      // Nodes outside `_admin` follow its log as well, but are not shown to operators as members.
      const wanted = new Set(catalogue.groupOf(context).members.map(({ node }) => node))
      const followers = this.followers(status).filter(
        ({ node }) => context.group !== ADMIN_GROUP || wanted.has(node)
      )
      return [{ context: context.name, state: role, term, committed: commit, applied, failure, followers }]
    })
  }

  #damagedAdmin(): ReplicaStatus[] {
    const failure = this.options.adminDamage()
    const nothing = { term: 0, committed: 0, applied: 0, followers: [] }
    return failure === undefined ? [] : [{ context: ADMIN_CONTEXT, state: 'fatal', failure, ...nothing }]
  }

  stop(): void {
    this.#timer.cancel()
  }

  /** The other members of a group, if this node leads it. */
  followers(status: GroupStatus): FollowerStatus[] {
    const history = this.#histories.get(status.group) ?? new LagHistory()
    const length = this.#length(status)
    return status.peers.flatMap(({ id, match, isActive }) => {
      const member = status.membership.members.find(member => member.id === id)
      if (member === undefined) return []
      // A new leader does not know which entries a member has that has not answered since the election.
      const isKnown = isActive || match > 0
      const { entries, bytes, ms } = history.lag(isKnown ? match : length.last, length)
      const behind = { behindEntries: entries, behindBytes: bytes, behindMs: ms }
      return [{ node: member.node, role: member.role, isAnswering: isActive, ...behind }]
    })
  }

  #sample(): void {
    const { consensus } = this.options
    const groups = new Set(consensus.groups())
    for (const group of this.#histories.keys()) if (!groups.has(group)) this.#histories.delete(group)
    for (const group of groups) {
      const history = this.#histories.get(group) ?? new LagHistory()
      this.#histories.set(group, history)
      history.record(this.#length(consensus.status(group)!))
    }
  }

  #length({ last, writtenBytes }: GroupStatus): LogLength {
    return { atMs: this.options.clock.monotonicMs(), last, bytes: writtenBytes }
  }
}
