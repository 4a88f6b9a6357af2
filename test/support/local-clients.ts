import type { Test } from 'tap'
import { GrpcServer } from '../../plugins/grpc/grpc-server.js'
import { AdmissionControl, silentLogger, systemClock } from '../../src/kernel/index.js'
import { LocalClients, LocalTransport } from '../../src/local-client/index.js'
import type { GrpcMethod } from '../../src/wire/grpc/index.js'
import { defaults } from '../plugins/grpc/fixture.js'

/** Returns the in-process clients of a node that has only these methods, and no open port. */
export function clientsOf(t: Test, methods: readonly GrpcMethod[], admission = new AdmissionControl()) {
  const transport = new LocalTransport(systemClock)
  const clients = new LocalClients({ transport, admission, clock: systemClock, log: silentLogger })
  const { dispatch } = new GrpcServer({ ...defaults, services: [{ methods }] })
  transport.serve({ dispatch, messageBytesMax: defaults.messageBytesMax })
  t.teardown(() => transport.close())
  return { clients, transport }
}
