import { setTimeout as sleep } from 'node:timers/promises'
import type { CallLimits, NodeCallListener, OutgoingCall } from '../../src/peers/index.js'
import type { StreamCall, StreamListener, StreamMethod } from '../../src/wire/grpc/index.js'
import type { ServerError } from '../../src/wire/index.js'
import { linkNodes } from '../support/linked-nodes.js'

/** Path of the method that `recorded` serves. */
export const path = '/test.Service/Method'

/** Records what a caller receives. */
export class CallRecorder implements NodeCallListener {
  readonly messages: Buffer[] = []
  drains = 0
  ended = false
  failure: { readonly error: ServerError; readonly isUnprocessed: boolean } | undefined

  get isOver(): boolean {
    return this.ended || this.failure !== undefined
  }

  onMessage(message: Buffer): void {
    if (this.isOver) throw new Error('received a message after the call ended')
    this.messages.push(message)
  }

  onEnd(): void {
    if (this.isOver) throw new Error('the call ended twice')
    this.ended = true
  }

  onFail(error: ServerError, isUnprocessed: boolean): void {
    if (this.isOver) throw new Error('the call ended twice')
    this.failure = { error, isUnprocessed }
  }

  onDrain(): void {
    this.drains++
  }
}

/** A service that records what it receives. The test controls its calls. */
export class ServiceRecorder {
  readonly calls: RecordedCall[] = []

  method(path: string): StreamMethod {
    return {
      kind: 'bidiStream',
      anyContext: true,
      path,
      open: call => {
        const recorded = new RecordedCall(call)
        this.calls.push(recorded)
        return recorded
      }
    }
  }
}

export class RecordedCall implements StreamListener {
  readonly messages: Buffer[] = []
  drains = 0
  halfClosed = false
  cancelled = false

  constructor(readonly call: StreamCall) {}

  onMessage(message: Buffer): void {
    this.messages.push(message)
  }

  onHalfClose(): void {
    this.halfClosed = true
  }

  onCancel(): void {
    this.cancelled = true
  }

  onDrain(): void {
    this.drains++
  }
}

/** Creates two linked nodes, where node a calls a recording service on node b. */
export function recorded(limits: Partial<CallLimits> = {}) {
  const service = new ServiceRecorder()
  const nodes = linkNodes(['a', 'b'], { b: [service.method(path)] }, limits)
  const open = () => {
    const received = new CallRecorder()
    return { received, call: nodes.callsOf('a').open('b', { path }, received) }
  }
  const openServed = async () => {
    const count = service.calls.length
    const opened = open()
    await until('the call arrives', () => service.calls.length > count)
    return { ...opened, served: service.calls[count]! }
  }
  return { service, nodes, open, openServed, pipe: () => nodes.pipeOf('a', 'b') }
}

/** Writes until the call applies backpressure. Returns the number of messages written. */
export function writeUntilBackpressure(
  call: OutgoingCall | StreamCall,
  message: Buffer,
  countMax = 100_000
): number {
  let count = 1
  while (call.write(message) && count < countMax) count++
  return count
}

/** Waits until the condition holds. Throws an error that names `what` on timeout. */
export async function until(what: string, holds: () => boolean, timeoutMs = 10_000): Promise<void> {
  const end = Date.now() + timeoutMs
  while (!holds()) {
    if (Date.now() > end) throw new Error(`Timed out after ${timeoutMs} ms waiting until ${what}`)
    await sleep(1)
  }
}
