import { Clock, contribute, definePlugin, Mutex } from '../../../src/kernel/index.js'
import { Clients } from '../../../src/local-client/index.js'
import { EraseRequest } from '../../../src/wire/generated/erasure.js'
import { GrpcService, type ServerCall, unaryMethod } from '../../../src/wire/grpc/index.js'
import { requestDecoder, ServerError } from '../../../src/wire/index.js'
import { Erasers } from './erasers.js'

const decodeEraseRequest = requestDecoder('myelin.EraseRequest', EraseRequest)
const TIMEOUT_MS = 600_000

/** Lets applications erase the personal fields that they declare, without the right to transform events. */
export default definePlugin({
  name: 'erase',
  version: '1.0.0',
  kernel: '*',
  services: [
    contribute(GrpcService, { clients: Clients, clock: Clock }, ({ clients, clock }) =>
      personalDataService(clients, clock)
    )
  ]
})

function personalDataService(clients: Clients, clock: Clock): GrpcService {
  /** A context runs one transformation at a time. Admission control bounds the calls that wait. */
  const queues = new Map<string, Mutex>()
  const running = new Set<AbortController>()
  const erasers = new Erasers(clock)

  async function handle(encoded: Buffer, call: ServerCall): Promise<Buffer> {
    // A preview contains events.
    call.rights.forOperation('LIST_EVENTS').check(call.context)
    const queue = queues.get(call.context) ?? new Mutex()
    queues.set(call.context, queue)
    try {
      return await queue.run(() => (call.cancelled ? Buffer.alloc(0) : erase(encoded, call)))
    } finally {
      if (queue.pending === 0) queues.delete(call.context)
    }
  }

  /** Goes on if the caller leaves, so that no erasure stays half done. */
  async function erase(encoded: Buffer, { context, rights, memory: parent }: ServerCall): Promise<Buffer> {
    // Not decoded while it waits, when it would take more memory than it is charged for.
    const { tagKey, isPreview } = decodeEraseRequest(encoded)
    if (tagKey === '') throw new ServerError('AXONIQ-2311', 'The request has no tag')
    const abort = new AbortController()
    const { signal } = abort
    const timer = clock.after(TIMEOUT_MS, () => abort.abort())
    const memory = parent.fork()
    const client = clients.open({
      // The record of the erasure and the audit log show this name.
      name: rights.isIdentified ? `erase for ${rights.identity.name}` : 'erase',
      context,
      roles: ['TRANSFORM_ADMIN', 'READ_EVENTS', 'PUBLISH_EVENTS'],
      signal
    })
    running.add(abort)
    try {
      return await erasers.run({ request: encoded, client, memory, signal })
    } catch (error) {
      if (signal.aborted)
        throw new ServerError(
          'AXONIQ-1400',
          'The erasure is not finished, because the node is stopping or ten minutes have passed. Repeat it'
        )
      // An open transformation would block all others, and a process that has died could not cancel it.
      if (!isPreview) await (await import('./erasure.js')).cancelOpenErasure(client).catch(() => {})
      throw error
    } finally {
      running.delete(abort)
      timer.cancel()
      memory.close()
      await client.close()
    }
  }

  return {
    methods: [
      unaryMethod('/myelin.PersonalData/Erase', handle, {
        route: 'leader',
        operation: 'ERASE_FIELDS',
        // The tag's value names the person, so no record has it.
        audit: request => ({ isPreview: decodeEraseRequest(request).isPreview })
      })
    ],
    drain() {
      for (const abort of running) abort.abort()
      erasers.stopIdle()
    }
  }
}
