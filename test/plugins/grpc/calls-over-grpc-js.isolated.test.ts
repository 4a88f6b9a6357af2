import { join } from 'node:path'
import t from 'tap'

// The other suites are rerun by over-grpc-js.isolated.slow.test.ts.
const env = { ...process.env, MYELIN_GRPC_TRANSPORT: 'grpc-js' }
t.spawn(process.execPath, [join(import.meta.dirname, 'calls.test.js')], { env }, 'calls over grpc-js')
