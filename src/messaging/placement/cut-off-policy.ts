/** Decides what a node does with the clients of a context whose leader it cannot reach (ADR 54). Nothing here reads the time or sends. */

/** How long a change must last to alter the conclusion, because the nodes do not lose or find a leader at the same moment. */
const SETTLE_MS = 1_000
/** A client that keeps asking is accepted after this many refusals. Behind a load balancer, each refusal is another chance to get away. */
const REFUSALS_MAX = 3
/** A client is also accepted once it has searched for this long, so that it does not wait for each dead machine several times. */
const SEARCH_MS = 3_000
/** Instances of a component that start within this time are all refused. Later ones may be restarts of one that was. */
const RESTART_MS = 6_000
/** A client that has found nothing better is back within this time. It may first wait 5 s for each machine that does not respond. */
const RETURN_MS = 20_000
/** How long the old connection of a client may stay open after it has moved. The Java connector closes it within 5 s. */
const LINGER_MS = 6_000
/** The shortest pause before a client is sent away again, depending on whether another node is known to serve it. */
const PAUSE_MS_MIN = { certain: 2_000, uncertain: 60_000 }
const PAUSE_MS_MAX = 300_000
/** A client that has neither been connected nor asked for this long is refused like a new one. */
const ABSENT_MS = 60_000
/** A client that has come back is remembered for longer, so that its pauses also grow if it alternates between two nodes without a quorum. */
const REMEMBER_MS = 2 * PAUSE_MS_MAX
/** Beyond this many clients of one context, further ones are left alone. */
const CLIENTS_MAX = 10_000

/** Another node that serves the clients of a context. */
export interface OtherNode {
  readonly isPrimary: boolean
  /** Whether it reaches the leader. Undefined if it cannot be asked. */
  readonly hasLeader: boolean | undefined
}

/** Whether the context has a leader, as far as a node that reaches none can tell. */
export type LeaderElsewhere = 'yes' | 'maybe' | 'no'

/** Concludes from the other nodes' answers. A leader needs a majority of the primaries, so it can hide only behind a silent majority. */
export function findLeaderElsewhere(isPrimary: boolean, others: readonly OtherNode[]): LeaderElsewhere {
  if (others.some(({ hasLeader }) => hasLeader === true)) return 'yes'
  const primaries = others.filter(other => other.isPrimary)
  const silent = primaries.filter(({ hasLeader }) => hasLeader === undefined)
  return 2 * silent.length > primaries.length + Number(isPrimary) ? 'maybe' : 'no'
}

/** A client that has been sent away or refused. */
interface DismissedClient {
  readonly firstMs: number
  /** When it was last sent away or accepted, or else first refused. */
  pausedMs: number
  seenMs: number
  /** The refusals since it was last sent away. `searchMs` is the time of the first one in the current search. */
  refusals: number
  searchMs: number
  isAccepted: boolean
}

/** One period in which this node reaches no leader of a context. Times are monotonic. */
export class LeaderlessPeriod {
  readonly #clients = new Map<string, DismissedClient>()
  /** How many unknown clients of each component have asked for a node, and when the first did. */
  readonly #components = new Map<string, { count: number; readonly firstMs: number }>()
  #conclusion: LeaderElsewhere | undefined
  #ageMs = 0
  /** The latest observation, and how long it has held. */
  #observed: LeaderElsewhere | undefined
  #observedMs = 0
  /** When clients were sent away, unless one has returned or stayed since. */
  #dismissedMs: number | undefined

  /** `graceMs` is the time that an election may take. */
  constructor(private readonly graceMs: number) {}

  /** Whether the clients may be better off on another node. */
  get isCutOff(): boolean {
    return this.#conclusion === 'yes' || this.#conclusion === 'maybe'
  }

  /** Whether another node is known to reach the leader. */
  get isCertain(): boolean {
    return this.#conclusion === 'yes'
  }

  /** Records an observation that stands for `elapsedMs`. The first conclusion waits for the grace period. */
  observe(elsewhere: LeaderElsewhere, elapsedMs: number, nowMs: number): void {
    for (const [id, { firstMs, pausedMs, seenMs }] of this.#clients)
      if (nowMs - seenMs > (pausedMs > firstMs ? REMEMBER_MS : ABSENT_MS)) this.#clients.delete(id)
    this.#ageMs += elapsedMs
    this.#observedMs = elapsedMs + (elsewhere === this.#observed ? this.#observedMs : 0)
    this.#observed = elsewhere
    if (elsewhere === this.#conclusion || this.#ageMs < this.graceMs || this.#observedMs < SETTLE_MS) return
    this.#conclusion = elsewhere
    // The clients that have found nothing better would find it now.
    if (elsewhere === 'yes') this.#clients.clear()
  }

  /** Returns whether to send a connected client away now. Each pause lasts as long as all earlier ones together, within its bounds. */
  dismisses(clientId: string, nowMs: number): boolean {
    if (!this.isCutOff) return false
    const known = this.#clients.get(clientId)
    if (known !== undefined) {
      known.seenMs = nowMs
      const shortestMs = this.isCertain ? PAUSE_MS_MIN.certain : PAUSE_MS_MIN.uncertain
      const pauseMs = Math.min(PAUSE_MS_MAX, Math.max(shortestMs, known.pausedMs - known.firstMs))
      if (nowMs - known.pausedMs > LINGER_MS) this.#dismissedMs = undefined
      if (nowMs - known.pausedMs < pauseMs) return false
      known.pausedMs = nowMs
      known.refusals = 0
    } else if (this.#add(clientId, nowMs) === undefined) return false
    this.#dismissedMs ??= nowMs
    return true
  }

  /** Returns whether to refuse a client that asks for a node, so that it tries its other addresses first. */
  refuses(clientId: string, nowMs: number, component = ''): boolean {
    if (!this.isCutOff) return false
    if (!this.#clients.has(clientId) && this.#mayBeRestart(component, nowMs)) return false
    const client = this.#clients.get(clientId) ?? this.#add(clientId, nowMs)
    if (client === undefined) return false
    if (nowMs - client.seenMs > ABSENT_MS) client.refusals = 0
    client.seenMs = nowMs
    // After a long absence, the client has been on another node, and is searching anew.
    if (client.refusals === 0 || nowMs - client.searchMs > RETURN_MS) client.searchMs = nowMs
    if (client.refusals < REFUSALS_MAX && nowMs - client.searchMs < SEARCH_MS) {
      client.refusals++
      client.isAccepted = false
      return true
    }
    // The pause starts now, or the client would be sent away as soon as it has connected.
    if (!client.isAccepted) client.pausedMs = nowMs
    client.isAccepted = true
    this.#dismissedMs = undefined
    return false
  }

  /**
   * Returns whether there is evidence that other nodes serve the context: one of them says so, or the clients have left and none has come
   * back. The latter expires, because clients cannot come back through a load balancer that has dropped this node.
   */
  isServedElsewhere(nowMs: number): boolean {
    const absentMs = nowMs - (this.#dismissedMs ?? nowMs)
    return this.isCertain || (this.isCutOff && absentMs >= RETURN_MS && absentMs < PAUSE_MS_MAX)
  }

  /**
   * Counts an unknown client, and returns whether it may be one that exits when it is refused, and restarts under a new id. It may as well
   * be a further instance that has not tried its other addresses, so it is not recorded as accepted, and is sent away once it has connected.
   */
  #mayBeRestart(component: string, nowMs: number): boolean {
    const asked = this.#components.get(component) ?? { count: 0, firstMs: nowMs }
    if (this.#components.size < CLIENTS_MAX) this.#components.set(component, asked)
    return ++asked.count > REFUSALS_MAX && nowMs - asked.firstMs >= RESTART_MS
  }

  #add(clientId: string, nowMs: number): DismissedClient | undefined {
    if (this.#clients.size >= CLIENTS_MAX) return undefined
    const client = {
      firstMs: nowMs,
      pausedMs: nowMs,
      seenMs: nowMs,
      refusals: 0,
      searchMs: nowMs,
      isAccepted: false
    }
    this.#clients.set(clientId, client)
    return client
  }
}
