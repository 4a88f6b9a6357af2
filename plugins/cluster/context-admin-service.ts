import type { Administration, ContextDescription } from '../../src/cluster/index.js'
import {
  ContextOverview,
  ContextUpdate,
  ContextUpdateType,
  CreateContextRequest,
  DeleteContextRequest,
  GetContextRequest,
  UpdateContextPropertiesRequest
} from '../../src/wire/generated/admin.js'
import {
  type AuditTable,
  type GrpcService,
  listStreamMethod,
  type StreamCall,
  type StreamListener,
  streamClosedError,
  unaryMethod,
  withAudit
} from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, type Operation } from '../../src/wire/index.js'
import { clusterChangeMethod, clusterMethodOptions, toGroupOverview } from './admin-protocol.js'
import { getContextOrThrow } from './lookups.js'

const SERVICE = '/io.axoniq.axonserver.grpc.admin.ContextAdminService'

const AUDIT: AuditTable = {
  CreateContext(request) {
    const { name, replicationGroupName, metaData, dcbContext } = decodeMessage(CreateContextRequest, request)
    return { context: name, replicationGroup: replicationGroupName, dcbContext, properties: metaData }
  },
  UpdateContextProperties(request) {
    const { name, metaData } = decodeMessage(UpdateContextPropertiesRequest, request)
    return { context: name, properties: metaData }
  },
  DeleteContext(request) {
    const { name, preserveEventStore } = decodeMessage(DeleteContextRequest, request)
    return { context: name, preserveEventStore }
  },
  GetContext: false,
  GetContexts: false,
  SubscribeContextUpdates: false
}

/** Implements `io.axoniq.axonserver.grpc.admin.ContextAdminService`. A change completes as soon as it is accepted. */
export function contextAdminService(administration: Administration): GrpcService {
  const updates = new ContextUpdatePublisher(administration)
  const change = (method: string, operation: Operation, run: (request: Buffer) => Promise<void>) =>
    clusterChangeMethod(`${SERVICE}/${method}`, operation, run)
  return {
    methods: withAudit(AUDIT, [
      change('CreateContext', 'CREATE_CONTEXT', async request => {
        const { name, replicationGroupName, metaData, dcbContext } = decodeMessage(
          CreateContextRequest,
          request
        )
        await administration.createContext({
          context: name,
          replicationGroup: replicationGroupName || undefined,
          metaData,
          ...(dcbContext && { dcbContext })
        })
      }),
      change('UpdateContextProperties', 'UPDATE_CONTEXT_PROPERTIES', request => {
        const { name, metaData } = decodeMessage(UpdateContextPropertiesRequest, request)
        return administration.updateContext(name, metaData)
      }),
      change('DeleteContext', 'DELETE_CONTEXT', async request => {
        const { name, preserveEventStore } = decodeMessage(DeleteContextRequest, request)
        await administration.deleteContext(name, { preserveEventStore })
      }),
      unaryMethod(
        `${SERVICE}/GetContext`,
        (request, { rights }) => {
          const { name } = decodeMessage(GetContextRequest, request)
          rights.check(name)
          return contextMessage(administration, getContextOrThrow(administration, name))
        },
        clusterMethodOptions('AUTHENTICATED')
      ),
      listStreamMethod(
        `${SERVICE}/GetContexts`,
        async (_request, { rights }) =>
          administration
            .contexts()
            .filter(({ context }) => rights.sees(context))
            .map(context => contextMessage(administration, context)),
        clusterMethodOptions('AUTHENTICATED')
      ),
      {
        ...clusterMethodOptions('AUTHENTICATED'),
        kind: 'serverStream',
        isEndless: true,
        path: `${SERVICE}/SubscribeContextUpdates`,
        open: call => updates.subscribe(call)
      }
    ]),
    drain: () => updates.end()
  }
}

function contextMessage(administration: Administration, context: ContextDescription): Buffer {
  const group = administration.groups().find(({ name }) => name === context.replicationGroup)
  return encodeMessage(ContextOverview, {
    name: context.context,
    replicationGroup: group === undefined ? undefined : toGroupOverview(administration, group),
    metaData: { ...context.metaData },
    pendingSince: context.pendingSince,
    changePending: context.changePending,
    dcbContext: context.dcbContext ?? false
  })
}

/** Notifies subscribed clients when contexts are created, updated or deleted. */
class ContextUpdatePublisher {
  readonly #subscribers = new Set<Subscriber>()

  constructor(private readonly administration: Administration) {
    administration.onChange(() => {
      if (this.#subscribers.size === 0) return
      const contexts = describeAll(administration)
      for (const subscriber of this.#subscribers) subscriber.notify(contexts)
    })
  }

  /** Subscribes a client to future changes. Existing contexts are not sent. */
  subscribe(call: StreamCall): StreamListener {
    const subscriber = new Subscriber(call, describeAll(this.administration))
    this.#subscribers.add(subscriber)
    return {
      onMessage: () => {},
      onHalfClose: () => {},
      onCancel: () => this.#subscribers.delete(subscriber),
      onDrain: () => subscriber.drained(describeAll(this.administration))
    }
  }

  /** Ends all subscriptions at shutdown. Clients then resubscribe on other nodes. */
  end(): void {
    for (const subscriber of this.#subscribers) subscriber.call.fail(streamClosedError())
    this.#subscribers.clear()
  }
}

/**
 * Tracks the contexts that one client has seen. Updates are not queued under backpressure. Instead, a slow client receives the net changes
 * once its stream has drained.
 */
class Subscriber {
  #isBehind = false
  /** The description of each context that the client has seen, by name. */
  #seen: ReadonlyMap<string, string>

  constructor(
    readonly call: StreamCall,
    all: ReadonlyMap<string, string>
  ) {
    this.#seen = this.#visible(all)
  }

  drained(contexts: ReadonlyMap<string, string>): void {
    this.#isBehind = false
    this.notify(contexts)
  }

  notify(all: ReadonlyMap<string, string>): void {
    if (this.#isBehind) return
    const seen = this.#seen
    const contexts = this.#visible(all)
    this.#seen = contexts
    for (const name of seen.keys()) if (!contexts.has(name)) this.#send(name, ContextUpdateType.DELETED)
    for (const [name, description] of contexts) {
      if (!seen.has(name)) this.#send(name, ContextUpdateType.CREATED)
      else if (seen.get(name) !== description) this.#send(name, ContextUpdateType.UPDATED)
    }
  }

  #visible(contexts: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
    const { rights } = this.call
    return new Map([...contexts].filter(([name]) => rights.sees(name)))
  }

  #send(context: string, type: ContextUpdateType): void {
    if (!this.call.write(encodeMessage(ContextUpdate, { context, type }))) this.#isBehind = true
  }
}

/** Maps each context name to a JSON description. A change in the description triggers an update. The leader is not included. */
function describeAll(administration: Administration): ReadonlyMap<string, string> {
  const describe = ({ replicationGroup, metaData, roles }: ContextDescription) =>
    JSON.stringify([replicationGroup, metaData, roles])
  return new Map(administration.contexts().map(context => [context.context, describe(context)]))
}
