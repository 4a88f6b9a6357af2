import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { Webhook } from 'standardwebhooks'
import type { Test } from 'tap'
import { Receiver } from '../../../../plugins/add-ons/webhook/receiver.js'
import { ManualClock } from '../../../../src/kernel/index.js'
import { becomes } from '../../../support/retry.js'

export const KEY = `whsec_${Buffer.alloc(32, 'first').toString('base64')}`
export const TIMEOUT_MS = 12_345
export const OPTIONS = {
  url: new URL('http://localhost'),
  signingKey: KEY,
  authorization: undefined,
  timeoutMs: TIMEOUT_MS
}

export interface SentEvent {
  readonly position: number
  readonly id: string
  readonly [member: string]: unknown
}

export interface Delivery {
  readonly path: string
  readonly headers: IncomingHttpHeaders
  readonly body: string
  readonly events: readonly SentEvent[]
}

/** A receiver that verifies each request with the library of the Standard Webhooks project. */
export class TestReceiver {
  url = ''
  connections = 0
  readonly requests: Delivery[] = []
  readonly accepted: Delivery[] = []
  /** Responds to a request. It counts as accepted if the status is 2xx once this returns. */
  respond: (response: ServerResponse, delivery: Delivery) => unknown = response => response.end('thanks')

  static async start(t: Test): Promise<TestReceiver> {
    const receiver = new TestReceiver()
    const server = createServer(async (request, response) => {
      const body = await text(request).catch(() => undefined)
      if (body === undefined) return
      const { url: path = '', headers } = request
      // An invalid signature fails the test, as an unhandled rejection.
      const { events } = verify(KEY, { body, headers })
      const delivery = { path, headers, body, events }
      receiver.requests.push(delivery)
      receiver.respond(response, delivery)
      if (response.headersSent && response.statusCode < 300) receiver.accepted.push(delivery)
    })
    server.on('connection', () => receiver.connections++).listen(0, '127.0.0.1')
    t.teardown(() => server.close().closeAllConnections())
    await once(server, 'listening')
    receiver.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    return receiver
  }

  get events(): SentEvent[] {
    return this.accepted.flatMap(({ events }) => events)
  }

  /** Waits until exactly these positions have been accepted, in this order. */
  hasAccepted(...positions: number[]): Promise<void> {
    return becomes('the events arrive', () => this.events.map(({ position }) => position), positions)
  }
}

export function verify(key: string, { body, headers }: Pick<Delivery, 'body' | 'headers'>) {
  return new Webhook(key).verify(body, headers as Record<string, string>) as { events: SentEvent[] }
}

/** Creates the plugin's `Receiver`. Each backoff is recorded in `waits` and passes at once, without moving the time in the signature. */
export function receiverWithoutDelays(changes: Partial<ConstructorParameters<typeof Receiver>[0]>) {
  const clock = new ManualClock(Math.floor(Date.now() / 1000) * 1000)
  const waits: number[] = []
  const after = clock.after.bind(clock)
  clock.after = (delayMs, task) => {
    if (delayMs === TIMEOUT_MS) return after(delayMs, task)
    waits.push(delayMs)
    const timer = setImmediate(task)
    return { cancel: () => clearImmediate(timer) }
  }
  return { receiver: new Receiver({ ...OPTIONS, ...changes }, clock), clock, waits }
}
