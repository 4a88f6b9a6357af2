import { join } from 'node:path'
import t from 'tap'

/** Services must behave the same on both transports. These suites use the built-in transport by default, and are rerun here on grpc-js. */
const suites = ['flow', 'grpc-port', 'hostile.slow', 'plugin', 'sessions']
const env = { ...process.env, MYELIN_GRPC_TRANSPORT: 'grpc-js' }

for (const suite of suites)
  t.spawn(process.execPath, [join(import.meta.dirname, `${suite}.test.js`)], { env }, `${suite} over grpc-js`)
