import type { Clock, Reservation } from '../../kernel/index.js'
import type { EventProcessorInfo } from '../../wire/generated/control.js'
import { overloadError, ServerError } from '../../wire/index.js'
import { checkName, truncate } from '../client-text.js'
import type { ConnectedClient } from '../clients/client-registry.js'
import { type EntryQuota, entriesOf } from '../clients/entry-quota.js'
import { isSharedStore, type ProcessorIdentity, processorKey } from './processor-identity.js'
import { RevivedSegments } from './revived-segments.js'
import { isSteady, type PastReports, SegmentHistory } from './segment-history.js'

interface StoredReport {
  readonly isRestricted: boolean
  readonly info: EventProcessorInfo
  readonly receivedAtMs: number
  readonly steadySinceMs: number
  readonly revived: RevivedSegments
  /** What the report counts as in the `EntryQuota`. */
  readonly entries: number
  readonly bytes: number
  readonly memory: Reservation
}

/** A client's latest report about one of its event processors. */
export interface ProcessorReport {
  readonly client: ConnectedClient
  readonly info: EventProcessorInfo
  /** Set if the client may not control event processors. */
  readonly isRestricted?: boolean | undefined
  /** For how long the client's reports have been `isSteady`. A node of release 0.5 does not say. */
  readonly steadyMs?: number | undefined
}

const PROCESSORS_PER_CLIENT_MAX = 1000
const ERROR_CHARACTERS_MAX = 1000
/** The memory of a decoded report and of one of its segments, without the characters of their strings. */
const REPORT_BYTES = 512
const SEGMENT_BYTES = 128
/** A report becomes a status, an overview and a row in each list, which costs about as much as this many rows of other lists. */
const REPORT_ENTRIES = 5
/** A segment has more members than a row of any other list. */
const SEGMENT_ENTRIES = 2

/** Stores the latest event processor reports of each client stream. A report is discarded when it times out or its stream closes. */
export class ProcessorReports {
  /** Has only the reports of clients that are not restricted. */
  readonly history: SegmentHistory
  readonly #byClient = new Map<ConnectedClient, Map<string, StoredReport>>()

  constructor(
    private readonly clock: Clock,
    private readonly timeoutMs: number,
    private readonly quota: EntryQuota,
    /** Asks all nodes for their `history` of a processor. Leaves out those that do not respond. */
    private readonly fetchHistory: (processor: ProcessorIdentity) => Promise<readonly PastReports[]>
  ) {
    this.history = new SegmentHistory(clock)
  }

  /** Stores a report, with its error texts truncated. Throws AXONIQ-2001 for a name that is too long, and AXONIQ-1900 at a limit. */
  put(
    client: ConnectedClient,
    received: EventProcessorInfo,
    memory: Reservation,
    isRestricted = false
  ): void {
    const reports = this.#byClient.get(client) ?? new Map<string, StoredReport>()
    this.#byClient.set(client, reports)
    const report = {
      ...prepare(client, received),
      receivedAtMs: this.clock.monotonicMs(),
      memory,
      isRestricted
    }
    const name = received.processorName
    if (!reports.has(name)) this.#removeExpired(client, reports)
    const previous = reports.get(name)
    if (previous === undefined && reports.size >= PROCESSORS_PER_CLIENT_MAX) {
      const message = `Cannot track ${name}: ${client.clientId} has reached the limit of ${PROCESSORS_PER_CLIENT_MAX} event processors. Distribute them over several applications.`
      throw new ServerError('AXONIQ-1900', message)
    }
    const moreBytes = report.bytes - (previous?.bytes ?? 0)
    if (moreBytes > 0 && !memory.fits(moreBytes)) throw overloadError(memory, moreBytes)
    this.quota.change(client, 'event processors and segments', report.entries - (previous?.entries ?? 0))
    memory.charge(moreBytes)
    const { receivedAtMs } = report
    const processor = { context: client.context, name, tokenStoreIdentifier: received.tokenStoreIdentifier }
    const revived =
      previous?.info.tokenStoreIdentifier === processor.tokenStoreIdentifier
        ? previous.revived
        : new RevivedSegments(() => this.fetchHistory(processor))
    const mayRevive = !isRestricted && isSharedStore(received) && received.mode !== 'Tracking'
    const info = mayRevive
      ? { ...report.info, segmentStatus: revived.correct(report.info.segmentStatus, receivedAtMs) }
      : report.info
    const steadySinceMs = isSteady(previous?.info, info) ? previous!.steadySinceMs : undefined
    reports.set(name, { ...report, info, revived, steadySinceMs: steadySinceMs ?? receivedAtMs })
    if (!isRestricted)
      this.history.record(processorKey(processor), info.segmentStatus, steadySinceMs !== undefined)
  }

  drop(client: ConnectedClient): void {
    for (const report of this.#byClient.get(client)?.values() ?? []) this.#release(client, report)
    this.#byClient.delete(client)
  }

  /** Returns the current reports of one context or of all, ordered by when each client first reported. */
  *all(context?: string): Iterable<ProcessorReport> {
    for (const [client, reports] of this.#byClient) {
      if (client.context !== (context ?? client.context)) continue
      this.#removeExpired(client, reports)
      const nowMs = this.clock.monotonicMs()
      for (const { info, isRestricted, steadySinceMs } of reports.values())
        yield { client, info, isRestricted, steadyMs: nowMs - steadySinceMs }
    }
  }

  #removeExpired(client: ConnectedClient, reports: Map<string, StoredReport>): void {
    const cutoffMs = this.clock.monotonicMs() - this.timeoutMs
    for (const [name, report] of reports) {
      if (report.receivedAtMs >= cutoffMs) continue
      reports.delete(name)
      this.#release(client, report)
    }
  }

  #release(client: ConnectedClient, { entries, bytes, memory }: StoredReport): void {
    this.quota.change(client, 'event processors and segments', -entries)
    memory.release(bytes)
  }
}

/** Checks a report, truncates its error texts, and measures it. The lists repeat the client's id for each segment. */
function prepare({ clientId, componentName, version }: ConnectedClient, info: EventProcessorInfo) {
  const names = [info.processorName, info.tokenStoreIdentifier, info.mode, info.loadBalancingStrategyName]
  for (const name of names) checkName('event processor name or setting', name)
  const healthyEntries = entriesOf(clientId)
  let entries = REPORT_ENTRIES - 1 + entriesOf(clientId, componentName, version, ...names)
  let bytes = REPORT_BYTES + 2 * names.join('').length
  const segmentStatus = info.segmentStatus.map(segment => {
    const errorState = truncate(segment.errorState, ERROR_CHARACTERS_MAX)
    entries += SEGMENT_ENTRIES - 1 + (errorState === '' ? healthyEntries : entriesOf(clientId, errorState))
    bytes += SEGMENT_BYTES + 2 * errorState.length
    return errorState === segment.errorState ? segment : { ...segment, errorState }
  })
  return { info: { ...info, segmentStatus }, entries, bytes }
}

/** A report as nodes exchange it. */
export interface ReportJson extends Omit<ProcessorReport, 'client'> {
  readonly client: Omit<ConnectedClient, 'tags' | 'node'> & {
    readonly tags: Readonly<Record<string, string>>
  }
}

/** Omits the client's tags. No node needs them, and they would be repeated for each event processor. */
export function toReportJson({ client, ...report }: ProcessorReport): ReportJson {
  const { clientId, componentName, version, context, streamId, caller, peer } = client
  return {
    client: { clientId, componentName, version, context, streamId, caller, peer, tags: {} },
    ...report
  }
}

export function fromReportJson({ client, ...report }: ReportJson, node: string): ProcessorReport {
  return { client: { ...client, tags: new Map(Object.entries(client.tags)), node }, ...report }
}
