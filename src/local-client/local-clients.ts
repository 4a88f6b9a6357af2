import { randomUUID } from 'node:crypto'
import { rightsOfRoles } from '../access/index.js'
import { type Channel, createClient, HandlerError, MyelinError, type Schema } from '../client/index.js'
import { type AdmissionControl, type Clock, type Logger, reasonOf, withoutMessage } from '../kernel/index.js'
import { ownerOf, pluginId } from '../wire/index.js'
import type { Caller, Client, Clients, PluginClientOptions } from './clients.js'
import type { CallOrigin } from './local-call.js'
import type { LocalTransport } from './local-transport.js'

export interface LocalClientsDeps {
  readonly transport: LocalTransport
  readonly admission: AdmissionControl
  readonly clock: Clock
  readonly log: Logger
}

/** The name under which HTTP callers appear in metrics and client lists. */
const HTTP_CLIENT = 'REST'
/** How long a client does not log an error again that it has just logged. */
const REPEAT_MS = 60_000
/** A secret, because a route has its caller's identity. That caller could otherwise save a snapshot that the plugin trusts. */
const SNAPSHOT_SCOPE = randomUUID()

export class LocalClients implements Clients {
  readonly #open = new Set<Pick<Client, 'close'>>()

  constructor(private readonly deps: LocalClientsDeps) {}

  /** Does not keep the request, which may be large. A service may hold a cancelled call for minutes, without a charge. */
  for<S extends Schema>({ context, rights, from, memory, signal }: Caller): Client<S> {
    const { transport, clock } = this.deps
    const channel = localChannel(transport, { context, rights, from, memory })
    const client = createClient<S>(channel, {
      name: HTTP_CLIENT,
      clientId: HTTP_CLIENT,
      retryTimeoutMs: 0,
      causation: false,
      tracing: false,
      clock
    })
    closeOnAbort(client, signal)
    return client
  }

  open<S extends Schema>(options: PluginClientOptions): Client<S> {
    const { name, context, roles, signal, onError, describeError } = options
    if (typeof name !== 'string' || typeof context !== 'string' || !Array.isArray(roles))
      throw new TypeError('Clients.open needs a name, a context and an array of roles')
    const { transport, admission, clock, log } = this.deps
    const caller = pluginId(name)
    const rights = rightsOfRoles(
      caller,
      roles.map(role => `${role}@${context}`)
    )
    const memory = admission.memory.reserve(ownerOf(context, rights, caller))
    const channel = localChannel(transport, { context, rights, memory }, () => {
      memory.close()
      this.#open.delete(client)
    })
    const report = onError ?? retryLogger(log.child({ plugin: name, context }), clock)
    const client = createClient<S>(channel, {
      name: caller,
      clock,
      describeError,
      causation: options.causation ?? false,
      tracing: options.tracing ?? false,
      middleware: options.middleware,
      // A stopping node ends all streams, which is no reason for a warning.
      onError: error => transport.isStopping || report(error)
    })
    this.#open.add(client)
    if (signal !== undefined) closeOnAbort(client, signal)
    return client
  }

  /** Closes the clients that their plugins have left open. */
  async close(): Promise<void> {
    await Promise.all(Array.from(this.#open, client => client.close()))
  }
}

/** Returns the channel of one client. What the client holds is charged to the owner of its calls. */
function localChannel(transport: LocalTransport, origin: CallOrigin, onClose = () => {}): Channel {
  return {
    open: (path, listener) => transport.open(path, origin, listener),
    reserve: () => origin.memory.fork(),
    snapshotScope: SNAPSHOT_SCOPE,
    close: async () => onClose()
  }
}

/** Returns a function that logs a client's retried errors and the bugs of its handlers, without repeating itself. */
export function retryLogger(
  log: Logger,
  clock: Clock,
  redact = (error: unknown) => error
): (error: unknown) => void {
  let last = { reason: '', loggedMs: 0 }
  return error => {
    const reason = reasonOf(redact(error))
    if (reason === last.reason && clock.monotonicMs() - last.loggedMs < REPEAT_MS) return
    last = { reason, loggedMs: clock.monotonicMs() }
    if (isHandlerBug(error))
      log.error({ error: withoutMessage(redact(error.cause)) }, "plugin's handler failed")
    else
      log.warn(
        isAboutAccess(error) ? { reason } : { error: withoutMessage(redact(error)) },
        "plugin's stream or handler failed; retrying"
      )
  }
}

/** Returns whether an error says that a context is unavailable or closed to the plugin. The server has written its message. */
function isAboutAccess(error: unknown): boolean {
  return (
    error instanceof MyelinError &&
    !(error instanceof HandlerError) &&
    /^AXONIQ-(1\d{3}|2100)$/.test(error.code)
  )
}

/** Returns whether a client reports the failure of one command or query, which it does not retry. */
export function isHandlerBug(error: unknown): error is HandlerError {
  return error instanceof HandlerError && 'cause' in error
}

function closeOnAbort(client: Pick<Client, 'close'>, signal: AbortSignal): void {
  if (signal.aborted) void client.close()
  else signal.addEventListener('abort', () => void client.close(), { once: true })
}
