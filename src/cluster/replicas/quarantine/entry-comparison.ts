import type { EventSelection, QuarantineComparison } from '../../../api/index.js'
import { type DetachedReplica, isClassic, mergeRanges } from '../../../eventstore/index.js'
import { formatAddress, reasonOf } from '../../../kernel/index.js'
import type { PeerAddress } from '../../../peers/index.js'
import type { TokenRange } from '../../../storage/index.js'
import { GrpcStatus, ServerError } from '../../../wire/index.js'
import type { ClusterDeps } from '../../metadata/cluster-deps.js'
import { storesEvents } from '../../metadata/records.js'
import type { CompareRequest, CompareResponse } from '../../rpc/protocol.js'
import { type EntryEvent, readEntryEvents } from './entry-events.js'
import { eventDigest, transactionKey } from './replica-comparer.js'

export interface EntryComparisonOptions extends ClusterDeps {
  /** Sends a request to a node, possibly this one. Cluster members are identified by name, and other nodes by address. */
  readonly compare: (node: string | PeerAddress, request: CompareRequest) => Promise<CompareResponse>
}

type Target = string | PeerAddress
type Answer = Exclude<CompareResponse, { refusal: string }>

/** Beyond this many ranges, the last one also covers events that are not part of the selection. */
const RANGES_MAX = 1000

/**
 * Compares a quarantine entry with the members of the context that has its name, in one pass over its events (ADR 74). A member has an
 * event if it has the same transaction, with that event intact. Its content may then differ, because of a transformation. In another
 * transaction, only an identical event at the same token counts.
 */
export class EntryComparison {
  readonly #cluster: string | undefined
  /** The nodes to ask. One that fails is removed, so that it delays the comparison only once. */
  readonly #targets: Set<Target>
  /** The members that store events, as far as they are known. */
  readonly #members = new Set<string>()
  readonly #failures: string[] = []
  readonly #notes = new Set<string>()
  readonly #unique = new Tally()
  readonly #unknown = new Tally()
  #isMembershipKnown: boolean
  #isNeeded = false

  constructor(
    private readonly options: EntryComparisonOptions,
    private readonly entry: DetachedReplica
  ) {
    const metadata = options.metadata()
    const isOurs =
      entry.cluster === undefined ? metadata.initialised : metadata.hasHadClusterId(entry.cluster)
    const record = isOurs ? metadata.find(entry.context) : undefined
    for (const { node, role } of record ? metadata.membersOf(record) : [])
      if (storesEvents(role)) this.#members.add(node)
    this.#isMembershipKnown = isOurs
    this.#cluster = isOurs ? metadata.cluster : entry.cluster
    this.#targets = new Set<Target>(isOurs ? this.#members : entry.peers)
  }

  /** Rejects if the entry cannot be read, or once `isCancelled` returns true. */
  async run(isCancelled: () => boolean): Promise<QuarantineComparison> {
    const { eventStore, clock } = this.options
    const { detachedReader: reader } = eventStore
    const atMs = clock.now()
    let dcb = (await reader.findManifest(this.entry).catch(() => undefined))?.dcb ?? false
    let isCorrupt = false
    const onCorruption = () => {
      isCorrupt = true
    }
    for await (const events of readEntryEvents(reader, this.entry, { onCorruption })) {
      if (isCancelled()) throw new Error('the comparison was cancelled')
      dcb ||= events.some(({ bytes }) => !isClassic(bytes))
      await this.#compare(events)
    }
    if (isCorrupt) this.#notes.add('a part of the entry is corrupt, and is neither counted nor exported')
    return {
      atMs,
      dcb,
      unique: this.#unique.selection,
      unknown: this.#unknown.selection,
      isCorrupt,
      isNeeded: this.#isNeeded,
      notes: [...this.#notes]
    }
  }

  async #compare(events: readonly EntryEvent[]): Promise<void> {
    const first = events[0]!
    const request = {
      cluster: this.#cluster!,
      name: this.entry.context,
      from: first.transaction?.firstToken ?? first.token,
      to: events.at(-1)!.token + 1,
      transactions: [...new Set(events.flatMap(({ transaction }) => transaction ?? []))].map(transactionKey)
    }
    const answers: Answer[] = []
    let lacking = events
    for (const target of this.#targets) {
      let answer = await this.#ask(target, request)
      // Digests are expensive, so they are sent only for the tokens at which the member has other transactions.
      const differing = answer === undefined ? [] : findDiffering(lacking, answer)
      if (differing.length > 0)
        answer = await this.#ask(target, { ...request, digests: digestsOf(differing) })
      if (answer === undefined) continue
      answers.push(answer)
      const { held } = answer
      lacking = lacking.filter(({ token, transaction }) => !transaction || !includes(held, token))
      if (lacking.length === 0) return
    }
    const doubts = this.#doubtsAfter(answers)
    for (const event of lacking) this.#classify(event, answers, doubts)
  }

  async #ask(target: Target, request: CompareRequest): Promise<Answer | undefined> {
    const response = await this.options.compare(target, request).catch((error: unknown) => ({
      refusal:
        error instanceof ServerError && error.status === GrpcStatus.UNIMPLEMENTED
          ? 'it runs an earlier release'
          : reasonOf(error)
    }))
    if ('refusal' in response) {
      const name = typeof target === 'string' ? target : formatAddress(target.host, target.port)
      this.#failures.push(`${name} cannot compare them (${response.refusal})`)
      this.#targets.delete(target)
      return undefined
    }
    this.#isMembershipKnown = true
    for (const member of response.members) this.#members.add(member)
    return response
  }

  /** Returns why a member may have events that none of the answers mentions. */
  #doubtsAfter(answers: readonly Answer[]): string[] {
    const silent = [...this.#members].filter(member => !answers.some(({ node }) => node === member))
    const behind = answers.filter(({ mayBeBehind }) => mayBeBehind).map(({ node }) => `${node} may be behind`)
    if (this.#isMembershipKnown && silent.length === 0) return behind
    if (this.#failures.length > 0) return [...this.#failures, ...behind]
    return this.#isMembershipKnown
      ? [...silent.map(node => `the address of the member ${node} is unknown`), ...behind]
      : ["this node is not in the entry's cluster, and knows none of its nodes"]
  }

  #classify(event: EntryEvent, answers: readonly Answer[], memberDoubts: readonly string[]): void {
    const { token, transaction, isUnapplied } = event
    const doubts = [...memberDoubts]
    if (isUnapplied) doubts.push("some appends are only in the entry's log, and may have been refused")
    if (transaction === undefined) doubts.push('the header of a transaction is corrupt')
    ;(doubts.length > 0 ? this.#unknown : this.#unique).add(token)
    for (const doubt of doubts) this.#notes.add(doubt)
    if (this.#isMembershipKnown && this.#members.size === 0)
      this.#notes.add(`there is no context named ${this.entry.context}`)
    const covering = answers.filter(({ tokens }) => includes([tokens], token))
    if (answers.some(({ tokens: [firstToken] }) => token < firstToken))
      this.#notes.add('retention has deleted some of these tokens from the context')
    else if (covering.length > 0 && covering.every(({ gaps }) => includes(gaps, token))) {
      this.#isNeeded = true
      this.#notes.add('the context cannot read some of these tokens, and may need the entry to repair them')
    }
  }
}

function findDiffering(events: readonly EntryEvent[], { tokens, held, gaps }: Answer): EntryEvent[] {
  return events.filter(
    ({ token }) => includes([tokens], token) && !includes(held, token) && !includes(gaps, token)
  )
}

function digestsOf(events: readonly EntryEvent[]): Record<number, string> {
  return Object.fromEntries(events.map(({ token, bytes }) => [token, eventDigest(bytes)]))
}

/** Returns the tokens of the events that no member is known to have. */
export function rangesAtRisk({ unique, unknown }: QuarantineComparison): TokenRange[] {
  return mergeRanges([...unique.tokens, ...unknown.tokens].map(({ first, last }) => [first, last + 1]))
}

export function includes(ranges: readonly TokenRange[], token: number): boolean {
  return ranges.some(([from, to]) => from <= token && token < to)
}

/** Collects ascending tokens. */
class Tally {
  #events = 0
  readonly #tokens: { first: number; last: number }[] = []

  get selection(): EventSelection {
    return { events: this.#events, tokens: this.#tokens }
  }

  add(token: number): void {
    const range = this.#tokens.at(-1)
    if (range?.last === token - 1 || this.#tokens.length === RANGES_MAX) range!.last = token
    else this.#tokens.push({ first: token, last: token })
    this.#events++
  }
}
