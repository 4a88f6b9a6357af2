import { dcbService } from '../../plugins/eventstore/dcb/index.js'
import type { EventServiceOptions } from '../../plugins/eventstore/methods.js'
import type { EventStore } from '../../src/eventstore/index.js'
import { AdmissionControl, systemClock } from '../../src/kernel/index.js'
import type { GrpcService } from '../../src/wire/grpc/index.js'
import { ALL_RIGHTS } from '../../src/wire/index.js'
import { Caller } from '../peers/caller.js'
import { testOwner } from './admission.js'
import { NO_INTERCEPTION } from './interception.js'
import { until } from './until.js'

export function dcbServiceOf(
  eventStore: EventStore,
  options: Partial<EventServiceOptions> = {}
): GrpcService {
  return dcbService(eventStore, {
    interception: NO_INTERCEPTION,
    clock: systemClock,
    stallTimeoutMs: 30_000,
    limits: { eventsMax: 1000, transactionBytesMax: 1024 * 1024 },
    messageBytesMax: 1024 * 1024,
    ...options
  })
}

/** Calls the methods of a service directly, without a network. A method is identified by the suffix of its path. */
export class DcbPort {
  /** The caller of the next calls. */
  rights = ALL_RIGHTS

  constructor(
    private readonly service: GrpcService,
    /** The memory of the calls, which all belong to one client. */
    readonly memory = new AdmissionControl().memory
  ) {}

  /** Sends the messages and half-closes the call. As in the server, an error thrown by the service fails the call. */
  open(name: string, ...messages: Buffer[]): Caller {
    const method = this.service.methods.find(({ path }) => path.endsWith(name))!
    const memory = this.memory.reserve(testOwner())
    let caller = Object.assign(new Caller(method.path, undefined, this.rights), { memory })
    try {
      if (method.kind === 'unary') method.handle(messages[0]!, caller)
      else {
        caller = new Caller(method.path, call => method.open(Object.assign(call, { memory })), this.rights)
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
    caller.memory.close()
    if (caller.error !== undefined) throw caller.error
    return caller.messages
  }
}
