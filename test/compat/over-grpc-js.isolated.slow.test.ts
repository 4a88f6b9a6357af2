import { join } from 'node:path'
import t from 'tap'

/** Clients must work the same over either transport. These suites normally use our own transport, and are repeated here over grpc-js. */
const suites = ['endless-streams.slow', 'node-stubs.slow', 'python-clients.slow']
// These take much longer, and `grpc-interop` tests their gRPC library with both transports.
if (process.env.CI_FULL === '1') suites.push('axon-framework.slow', 'java-connector.slow')
const env = { ...process.env, MYELIN_GRPC_TRANSPORT: 'grpc-js' }

t.setTimeout(3_600_000)
for (const suite of suites)
  t.spawn(
    process.execPath,
    [join(import.meta.dirname, `${suite}.test.js`)],
    { env, timeout: 1_800_000 },
    `${suite} over grpc-js`
  )
