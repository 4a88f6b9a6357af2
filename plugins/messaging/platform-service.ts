import type { Logger } from '../../src/kernel/index.js'
import type { ClientSession, Messaging } from '../../src/messaging/index.js'
import { InstructionAck, InstructionResult } from '../../src/wire/generated/common.js'
import { ClientIdentification, EventProcessorInfo, PlatformInfo } from '../../src/wire/generated/control.js'
import type { GrpcService, ServerCall, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, messageSchema, validateMessage } from '../../src/wire/index.js'
import { InstructionStream } from './instruction-stream.js'

const SERVICE = '/io.axoniq.axonserver.grpc.control.PlatformService'
const IDENTIFICATION_SCHEMA = messageSchema('control.ClientIdentification')
const INSTRUCTION_SCHEMA = messageSchema('control.PlatformInboundInstruction')
/** Field numbers of `PlatformInboundInstruction` in control.proto. `outboundAck` is `PlatformOutboundInstruction.ack`. */
const FIELDS = {
  register: 1,
  eventProcessorInfo: 2,
  heartbeat: 3,
  ack: 4,
  instructionId: 5,
  result: 6,
  subscribeTopologyChanges: 7,
  unsubscribeTopologyChanges: 8,
  outboundAck: 11
}

/** Implements the gRPC service `io.axoniq.axonserver.grpc.control.PlatformService`. */
export function platformService(messaging: Messaging, log: Logger): GrpcService {
  return {
    leave: timeoutMs => messaging.drain(timeoutMs),
    drain: () => messaging.stop(),
    methods: [
      {
        path: `${SERVICE}/GetPlatformServer`,
        kind: 'unary',
        operation: 'AUTHENTICATED',
        audit: false,
        /** In a cluster, any node can direct clients of any context to the right node. */
        get anyContext() {
          return messaging.served.isInCluster
        },
        handle: (request, call) => {
          call.rights.check(call.context)
          validateMessage(request, IDENTIFICATION_SCHEMA)
          const direct = () => directClient(messaging, call, decodeMessage(ClientIdentification, request))
          messaging.scheduler
            .call(() => call.reply(direct()), call.memory.owner)
            .catch((error: unknown) => call.fail(error))
        }
      },
      {
        path: `${SERVICE}/OpenStream`,
        kind: 'bidiStream',
        isEndless: true,
        operation: 'AUTHENTICATED',
        audit: false,
        open: call => openStream(call, messaging, log)
      }
    ]
  }
}

function directClient(
  { node, placement }: Messaging,
  { context, rights }: ServerCall,
  { clientId, componentName, tags }: ClientIdentification
): Buffer {
  const client = { clientId, componentName, tags: new Map(Object.entries(tags)) }
  const best = placement.assignNode(context, rights.isObserverOf(context) ? undefined : client)
  const sameConnection = best === undefined || best.name === node.name
  const { name: nodeName, hostName, grpcPort, httpPort } = sameConnection ? node : best
  const primary = { nodeName, hostName, grpcPort, httpPort, version: 0 }
  return encodeMessage(PlatformInfo, { primary, sameConnection })
}

/** Opens the platform stream of a client. */
function openStream(call: StreamCall, { platform, node, scheduler }: Messaging, log: Logger): StreamListener {
  const { context, rights } = call
  const isObserver = rights.isObserverOf(context)
  const session = platform.openStream(context, call, { isObserver })
  return new InstructionStream({
    call,
    stream: session,
    schema: INSTRUCTION_SCHEMA,
    fields: FIELDS,
    nodeName: node.name,
    log,
    scheduler,
    sender: 'client',
    isUrgent: field => field === FIELDS.heartbeat,
    process: (field, request) => {
      // A client registers only once per stream, so one that has been granted more must open another.
      if (isObserver && !rights.isObserverOf(context)) session.terminate('no longer an observer')
      return receive(session, call, field, request)
    }
  })
}

/** Applies an instruction to the session. Returns false if the instruction is unknown. */
function receive(
  session: ClientSession,
  { context, rights }: ServerCall,
  field: number,
  request: Buffer
): boolean {
  switch (field) {
    case FIELDS.heartbeat:
      session.heartbeat()
      return true
    case FIELDS.eventProcessorInfo:
      session.processorInfo(decodeMessage(EventProcessorInfo, request), {
        isRestricted: !rights.may(context, 'PAUSE_EVENT_PROCESSOR')
      })
      return true
    case FIELDS.register: {
      const client = decodeMessage(ClientIdentification, request)
      session.register({ ...client, tags: new Map(Object.entries(client.tags)) })
      return true
    }
    case FIELDS.ack:
      session.ack(decodeMessage(InstructionAck, request))
      return true
    case FIELDS.result:
      session.result(decodeMessage(InstructionResult, request))
      return true
    case FIELDS.subscribeTopologyChanges:
      session.subscribeTopology()
      return true
    case FIELDS.unsubscribeTopologyChanges:
      session.unsubscribeTopology()
      return true
    default:
      return false
  }
}
