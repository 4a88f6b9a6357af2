import type { Test } from 'tap'
import { CallAuthorizer } from '../../plugins/grpc/call-authorizer.js'
import { MethodTable } from '../../plugins/grpc/method-table.js'
import { AdmissionControl, silentLogger, systemClock } from '../../src/kernel/index.js'
import { LocalClients, LocalTransport } from '../../src/local-client/index.js'
import type { GrpcMethod } from '../../src/wire/grpc/index.js'
import { defaults } from '../plugins/grpc/fixture.js'

/** Returns the in-process clients of a node that has only these methods, and no open port. */
export function clientsOf(t: Test, methods: readonly GrpcMethod[], admission = new AdmissionControl()) {
  const transport = new LocalTransport(systemClock)
  const clients = new LocalClients({ transport, admission, clock: systemClock, log: silentLogger })
  const table = new MethodTable()
  for (const method of methods) table.add(method)
  const authorizer = new CallAuthorizer(silentLogger, {
    certificateOf: () => undefined,
    markAuthenticated() {}
  })
  transport.serve({
    dispatch: (path, call) => table.dispatch(path, call, authorizer),
    messageBytesMax: defaults.messageBytesMax
  })
  t.teardown(() => transport.close())
  return { clients, transport }
}
