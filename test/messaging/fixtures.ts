import { messagingOptions } from '../../plugins/messaging/options.js'
import { createSettings } from '../../src/kernel/config/configuration.js'
import {
  AdmissionControl,
  type Logger,
  ManualClock,
  silentLogger,
  unlimitedReservation
} from '../../src/kernel/index.js'
import {
  Messaging,
  type MessagingCluster,
  type MessagingNode,
  type MessagingOptions,
  type OutboundStream,
  type ServingNodesProvider
} from '../../src/messaging/index.js'
import { NO_RULES } from '../../src/messaging/rules.js'
import { Command, CommandProviderInbound, CommandResponse } from '../../src/wire/generated/command.js'
import type { MetaDataValue } from '../../src/wire/generated/common.js'
import { PlatformOutboundInstruction } from '../../src/wire/generated/control.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { unhurriedScheduler } from '../support/scheduler.js'

/** The client side of a stream. Records all messages that it receives. */
export class FakeStream implements OutboundStream {
  memory = unlimitedReservation()
  readonly written: Buffer[] = []
  /** Number of messages at which writes start to signal backpressure. */
  flowingMax = Number.POSITIVE_INFINITY
  ended: 'open' | 'ended' | 'failed' = 'open'
  error: unknown
  onWrite: ((message: Buffer) => void) | undefined

  write(message: Buffer): boolean {
    this.written.push(message)
    this.onWrite?.(message)
    return this.written.length < this.flowingMax
  }

  end(): void {
    this.ended = 'ended'
  }

  fail(error: unknown): void {
    this.ended = 'failed'
    this.error = error
  }

  commands(): Command[] {
    return this.written.map(message => {
      const { request } = decodeMessage(CommandProviderInbound, message)
      if (request?.$case !== 'command') throw new Error(`not a command: ${request?.$case}`)
      return request.value
    })
  }

  commandIds(): string[] {
    return this.commands().map(({ messageIdentifier }) => messageIdentifier)
  }

  instructions(): PlatformOutboundInstruction[] {
    return this.written.map(message => decodeMessage(PlatformOutboundInstruction, message))
  }
}

const { queries, peers, entriesPerContextMax } = messagingOptions(createSettings({}))

export const defaultOptions: MessagingOptions = {
  commands: {
    messageBytesMax: queries.messageBytesMax,
    timeoutMs: 300_000,
    scanIntervalMs: 5000,
    inProgressMax: 25_000,
    inProgressPerContextMax: Number.POSITIVE_INFINITY,
    waitingMax: 10_000
  },
  queries: { ...queries, inProgressMax: 25_000, selector: 'round-robin' },
  peers,
  instructions: { timeoutMs: 10_000, scanIntervalMs: 5000, awaitedMax: 1000 },
  heartbeat: {
    enabled: true,
    sendIntervalMs: 500,
    sendInitialDelayMs: 5000,
    checkIntervalMs: 1000,
    checkInitialDelayMs: 10_000,
    timeoutMs: 5000
  },
  entriesPerContextMax,
  metricsWindowMs: 900_000,
  processorInfoTimeoutMs: 30_000
}

export const testNode = {
  name: 'node-1',
  hostName: 'host-1.example.com',
  grpcPort: 8124,
  httpPort: 8024,
  internalHostName: 'host-1',
  grpcInternalPort: 8224
}

/** A cluster view in which this node and one other serve the context `default`. */
const withPeer: ServingNodesProvider = {
  contexts: () =>
    new Map([
      [
        'default',
        [testNode, { ...testNode, name: 'node-2' }].map(node => ({
          ...node,
          connected: true,
          isPrimary: true,
          tags: {}
        }))
      ]
    ]),
  onChange: () => {},
  isBehind: () => false,
  leaderless: () => [],
  rules: () => NO_RULES
}

/** Returns a cluster that has two nodes, no events and no automatic balancing, unless `parts` say otherwise. */
export function clusterWith(parts: Partial<MessagingCluster> = {}): MessagingCluster {
  return {
    servingNodes: withPeer,
    eventLogs: {
      nodeFor: () => undefined,
      isDcb: () => false,
      pollStreams: () => [],
      namesDigest: events => events.join(),
      read: async () => ({ head: 0, found: [], streams: [] })
    },
    autoBalanced: { includes: () => false, assignedToThisNode: () => [], set: async () => {} },
    knownProcessors: { of: () => [], isKeeper: () => false, save: async () => {}, forget: async () => {} },
    ...parts
  }
}

export function messagingWith(
  changes: Partial<MessagingOptions> = {},
  node: MessagingNode = testNode,
  log: Logger = silentLogger,
  { memory } = new AdmissionControl(),
  cluster?: MessagingCluster
) {
  const clock = new ManualClock()
  let ids = 0
  const randomId = () => `id-${++ids}`
  const messaging = new Messaging(
    { ...defaultOptions, ...changes },
    {
      clock,
      scheduler: unhurriedScheduler(),
      log,
      randomId,
      random: Math.random,
      node,
      memory,
      getCluster: () => cluster
    }
  )
  messaging.start()
  return { messaging, clock }
}

/** Like `messagingWith`, in the cluster that `clusterWith` returns. */
export function messagingInCluster(parts: Partial<MessagingCluster> = {}, log?: Logger) {
  return messagingWith({}, testNode, log, undefined, clusterWith(parts))
}

export interface CommandOptions {
  readonly id?: string
  readonly name?: string
  readonly clientId?: string
  readonly routingKey?: string
  readonly priority?: number
  readonly metaData?: Record<string, MetaDataValue>
}

let commandIds = 0

export function command(options: CommandOptions = {}): Buffer {
  const { id = `command-${++commandIds}`, name = 'order', clientId = 'caller' } = options
  const { routingKey, priority, metaData = {} } = options
  const processingInstructions = []
  if (routingKey !== undefined) {
    processingInstructions.push({
      key: 0,
      value: { data: { $case: 'textValue' as const, value: routingKey } }
    })
  }
  if (priority !== undefined) {
    processingInstructions.push({
      key: 1,
      value: { data: { $case: 'numberValue' as const, value: priority } }
    })
  }
  return encodeMessage(Command, {
    messageIdentifier: id,
    name,
    timestamp: 1,
    payload: { type: 'Order', revision: '1', data: Buffer.from('payload') },
    metaData,
    processingInstructions,
    clientId,
    componentName: 'callers'
  })
}

export function commandResponse(requestIdentifier: string, errorCode = ''): Buffer {
  return encodeMessage(CommandResponse, {
    messageIdentifier: `answer-${requestIdentifier}`,
    errorCode,
    errorMessage: undefined,
    payload: { type: 'Answer', revision: '', data: Buffer.from(`answer to ${requestIdentifier}`) },
    metaData: {},
    processingInstructions: [],
    requestIdentifier
  })
}

/** Collects command responses. */
export class CommandResponses {
  readonly bytes: Buffer[] = []
  readonly reply = (response: Buffer): void => {
    this.bytes.push(response)
  }

  get all(): CommandResponse[] {
    return this.bytes.map(response => decodeMessage(CommandResponse, response))
  }

  get codes(): string[] {
    return this.all.map(({ errorCode }) => errorCode)
  }
}
