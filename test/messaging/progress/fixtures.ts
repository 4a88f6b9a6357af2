import { withKnownProcessors } from '../../../src/cluster/metadata/context-changes.js'
import type { KnownProcessor, KnownProcessors } from '../../../src/messaging/index.js'
import type { EventLogs, OpenStream } from '../../../src/messaging/progress/event-logs.js'
import {
  type EventProcessorInfo,
  PlatformInboundInstruction,
  PlatformOutboundInstruction
} from '../../../src/wire/generated/control.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import type { BytesClient } from '../../support/bytes-client.js'
import { defaultOptions } from '../fixtures.js'
import { TestCluster } from '../peers/cluster.js'
import { connect, type SessionOptions } from '../platform-fixtures.js'
import { processorInfo, processorSegment } from '../processor-fixtures.js'
import { Caller, Handler, queryRequest, type RequestOptions } from '../query/fixtures.js'

/** Returns equal segments that report these tokens. Those without one are not claimed. */
export function at(...tokens: (number | undefined)[]): Pick<EventProcessorInfo, 'segmentStatus'> {
  return {
    segmentStatus: tokens.flatMap((tokenPosition, id) =>
      tokenPosition === undefined ? [] : { ...processorSegment(id, tokens.length), tokenPosition }
    )
  }
}

/** Changes all segments of a report. */
export function withSegments(
  { segmentStatus }: ReturnType<typeof at>,
  changes: { errorState?: string; replaying?: boolean }
): ReturnType<typeof at> {
  return { segmentStatus: segmentStatus.map(segment => ({ ...segment, ...changes })) }
}

/** Returns a DCB stream of these event names. A client's connection is named after its id. */
export function dcbStream(peer: string, position: number, events = 'Wanted'): OpenStream {
  return { context: 'default', peer, position, namesDigest: events }
}

/** Three nodes in virtual time. Callers use `a`, applications use `b`, and `c` has the events, at first the tokens 0 to 9. */
export class ProgressCluster extends TestCluster {
  /** The name of each event. */
  readonly events = Array<string>(10).fill('Wanted')
  leader: string | undefined = 'c'
  isDcb = false
  streams: OpenStream[] = []
  known: readonly KnownProcessor[] = []

  constructor(rule?: Record<string, string>) {
    // These clients do not follow a request to move.
    const { peers } = defaultOptions
    super(['a', 'b', 'c'], { peers: { ...peers, balancing: { ...peers.balancing, enabled: false } } })
    if (rule !== undefined) this.setRule('r', rule)
  }

  protected override clusterOf(node: string) {
    const timestampMs = this.clock.now()
    const eventLogs: EventLogs = {
      nodeFor: () => this.leader,
      isDcb: () => this.isDcb,
      pollStreams: () => (node === 'b' ? this.streams : []),
      namesDigest: events => events.join(),
      read: async ({ lookups }) => ({
        head: this.events.length,
        streams: [],
        found: lookups.map(({ position, events }) => {
          const token = this.events.findIndex(
            (name, i) => i >= position && (events.length === 0 || events.includes(name))
          )
          return { position: token < 0 ? this.events.length : token, timestampMs }
        })
      })
    }
    const knownProcessors: KnownProcessors = {
      of: context => (context === 'default' ? this.known : []),
      isKeeper: () => node === this.leader,
      save: async (_, processors) => {
        this.known = withKnownProcessors(this.known, processors)
      },
      forget: async (_, { name }) => {
        this.known = this.known.filter(one => one.name !== name)
      }
    }
    return { eventLogs, knownProcessors }
  }

  setRule(name: string, settings: Record<string, string>): void {
    const entries = Object.entries({ queries: 'find', processor: 'p', ...settings })
    this.properties = {
      ...this.properties,
      ...Object.fromEntries(entries.map(([key, value]) => [`consistency.${name}.${key}`, value]))
    }
  }

  /** Connects a client that reports its `info` on request, and every five seconds. */
  processor(
    clientId: string,
    info: Partial<EventProcessorInfo>,
    options: SessionOptions & { isRestricted?: boolean } = {}
  ) {
    const { out, session } = connect(this.get('b'), {
      clientId,
      peer: clientId,
      component: 'answers',
      ...options
    })
    const report = () => client.isHung || session.processorInfo(processorInfo(client.info), options)
    const timer = this.clock.every(5000, report)
    const kill = () => {
      timer.cancel()
      session.close('killed')
    }
    const client = { info, isHung: false, requests: 0, session, report, kill }
    out.onWrite = () => {
      const { instructionId } = out.instructions().at(-1)!
      client.requests++
      if (client.isHung) return
      report()
      session.result({ instructionId, success: true, error: undefined })
    }
    report()
    return client
  }

  handler(clientId: string, component = 'answers', caller?: string): Handler {
    const handler = new Handler(this.get('b').queries, { clientId, component, ...(caller && { caller }) })
    this.network.settle()
    return handler
  }

  query(options: RequestOptions = {}, caller = new Caller()): Caller {
    this.get('a').queries.query('default', queryRequest(options), caller)
    return caller
  }

  /** Sends a query, and returns its error message, if it has one once a wait would have timed out. */
  async failure(options: RequestOptions = {}): Promise<string | undefined> {
    const caller = this.query(options)
    await this.pass(5000)
    return caller.responses[0]?.errorMessage?.message
  }

  async pass(durationMs = 100): Promise<void> {
    const stepMs = Math.min(1000, durationMs / 5)
    await this.settle()
    for (let ms = 0; ms < durationMs; ms += stepMs) {
      this.clock.advance(stepMs)
      await this.settle()
    }
  }
}

/** Reports a processor to a real node. Returns a function that opens further calls on the same connection. */
export function reportOver(client: BytesClient, clientId: string, info: Partial<EventProcessorInfo>) {
  const call = (name: string) => client.duplex(`/io.axoniq.axonserver.grpc.${name}`).on('error', () => {})
  const platform = call('control.PlatformService/OpenStream')
  const send = (request: PlatformInboundInstruction['request']) =>
    platform.write(encodeMessage(PlatformInboundInstruction, { request, instructionId: '' }))
  platform.on('data', (bytes: Buffer) => {
    const { instructionId } = decodeMessage(PlatformOutboundInstruction, bytes)
    send({ $case: 'result', value: { instructionId, success: true, error: undefined } })
  })
  send({ $case: 'register', value: { clientId, componentName: 'shop', tags: {}, version: '4.6' } })
  send({ $case: 'eventProcessorInfo', value: processorInfo(info) })
  return call
}
