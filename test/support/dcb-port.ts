import { dcbService } from '../../plugins/eventstore/dcb/index.js'
import { ReadLimits } from '../../plugins/eventstore/read-limits.js'
import type { EventServiceOptions } from '../../plugins/eventstore/service-options.js'
import type { EventStore } from '../../src/eventstore/index.js'
import { systemClock } from '../../src/kernel/index.js'
import { type GrpcService, MemoryQuota } from '../../src/wire/grpc/index.js'
import { Caller } from '../peers/caller.js'
import { until } from './cluster-processes.js'

export function dcbServiceOf(
  eventStore: EventStore,
  options: Partial<EventServiceOptions> = {}
): GrpcService {
  return dcbService(eventStore, {
    clock: systemClock,
    stallTimeoutMs: 30_000,
    budget: new MemoryQuota(1024 * 1024),
    readLimits: new ReadLimits(),
    limits: { eventsMax: 1000, transactionBytesMax: 1024 * 1024 },
    messageBytesMax: 1024 * 1024,
    ...options
  })
}

/** Calls the methods of a service directly, without a network. A method is identified by the suffix of its path. */
export class DcbPort {
  constructor(private readonly service: GrpcService) {}

  /** Sends the messages and half-closes the call. As in the server, an error thrown by the service fails the call. */
  open(name: string, ...messages: Buffer[]): Caller {
    const method = this.service.methods.find(({ path }) => path.endsWith(name))!
    let caller = new Caller(method.path)
    try {
      if (method.kind === 'unary') method.handle(messages[0]!, caller)
      else {
        caller = new Caller(method.path, method.open)
        for (const message of messages) caller.send(message)
        caller.halfClose()
      }
    } catch (error) {
      caller.fail(error)
      caller.cancel()
    }
    return caller
  }

  /** Resolves with all responses, or rejects with the call's error. */
  async call(name: string, ...messages: Buffer[]): Promise<Buffer[]> {
    const caller = this.open(name, ...messages)
    await new Promise(resolve => setImmediate(resolve))
    await until(`${name} completes`, async () => caller.isOver)
    if (caller.error !== undefined) throw caller.error
    return caller.messages
  }
}
