import { join } from 'node:path'
import t from 'tap'

/** Clients must work the same over either transport. These suites normally use our own transport, and are repeated here over grpc-js. */
const suites = [
  'axon-framework.slow',
  'endless-streams.slow',
  'grpc-interop.slow',
  'node-stubs',
  'python-clients.slow'
]
// This suite takes longer than the others together, and `axon-framework` uses the same connector.
if (process.env.CI_FULL === '1') suites.push('java-connector.slow')
const env = { ...process.env, MYELIN_GRPC_TRANSPORT: 'grpc-js' }

t.setTimeout(3_600_000)
for (const suite of suites)
  t.spawn(
    process.execPath,
    [join(import.meta.dirname, `${suite}.test.js`)],
    { env, timeout: 1_800_000 },
    `${suite} over grpc-js`
  )
