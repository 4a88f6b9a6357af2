import { parseArgs } from 'node:util'
import { faults as links } from './faults.js'
import { CATCH_UP_BYTES_MAX, freezeFaults } from './freeze-faults.js'
import { partitionFaults } from './partition-faults.js'
import { RaftProcesses } from './raft-processes.js'
import { roleFaults } from './role-faults.js'
import { runNemesis } from './run-nemesis.js'

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '20' },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    /** Comma-separated names of the faults to inject. Defaults to all. */
    only: { type: 'string' },
    /** Enables TLS on every port, and access control. */
    secured: { type: 'boolean', default: false }
  }
})

// `process.exit` runs the exit handlers, which kill the servers.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const faults = { ...links, ...partitionFaults, ...roleFaults, ...freezeFaults }
const only = values.only?.split(',') ?? Object.keys(faults)
const unknown = only.filter(name => !(name in faults))
if (unknown.length > 0) {
  console.error(`unknown faults: ${unknown.join(', ')}; available faults: ${Object.keys(faults).join(', ')}`)
  process.exit(2)
}
console.log(`seed ${values.seed}`)
const processes = await RaftProcesses.start({
  proxies: true,
  others: true,
  dcb: true,
  secured: values.secured,
  properties: { 'myelin.raft.catch-up-bytes-max': String(CATCH_UP_BYTES_MAX) }
})
try {
  const report = await runNemesis(processes, {
    minutes: Number(values.minutes),
    seed: Number(values.seed),
    plantsFaults: true,
    log: line => console.log(line),
    faults: Object.fromEntries(only.map(name => [name, faults[name]!]))
  })
  console.log(JSON.stringify(report, null, 2))
} catch (error) {
  console.error(processes.outputs())
  console.error(error)
  process.exitCode = 1
} finally {
  await processes.remove()
  // Open connections to killed processes must not keep this process alive.
  process.exit()
}
