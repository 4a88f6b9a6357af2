import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { cpus, loadavg } from 'node:os'
import { parseArgs } from 'node:util'
import { calibrate } from '../scenarios/calibrate.js'
import { benchmarks } from './benchmarks.js'
import { findEtcd } from './etcd-binary.js'

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: Object.keys(benchmarks).join(',') },
    seconds: { type: 'string', default: '5' },
    rounds: { type: 'string', default: '3' },
    failovers: { type: 'string', default: '20' },
    events: { type: 'string', default: '2000000' },
    payload: { type: 'string', default: '300' },
    etcd: { type: 'string' },
    'etcd-from-source': { type: 'boolean', default: false },
    connector: { type: 'string' },
    json: { type: 'string' }
  }
})

// Exits normally on a signal, so that the exit handlers stop the child processes.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const selected = values.only.split(',')
const unknown = selected.filter(name => !(name in benchmarks))
if (unknown.length > 0) {
  console.error(`unknown benchmark: ${unknown.join(', ')}; available: ${Object.keys(benchmarks).join(', ')}`)
  process.exit(2)
}
const etcd = findEtcd(values.etcd, values['etcd-from-source'])
console.log(typeof etcd === 'string' ? `without etcd: ${etcd}` : `etcd ${etcd.version}`)
const results: Record<string, unknown> = {}
try {
  const calibration = await calibrate({ seconds: 3, warmUpSeconds: 1 })
  for (const row of calibration) console.log(`calibration, ${row.case}: ${Math.round(row.perSecond)}/s`)
  for (const name of selected) {
    results[name] = await benchmarks[name]!({
      payloadBytes: Number(values.payload),
      seconds: Number(values.seconds),
      warmUpSeconds: 2,
      rounds: Number(values.rounds),
      failovers: Number(values.failovers),
      events: Number(values.events),
      etcd: typeof etcd === 'string' ? undefined : etcd.path,
      connector: values.connector,
      print: line => console.log(line)
    })
    // Writes the results so far, in case a later benchmark fails.
    if (values.json !== undefined) writeFileSync(values.json, report(calibration))
  }
} finally {
  if (typeof etcd !== 'string') etcd.remove()
}

function report(calibration: unknown): string {
  const all = {
    commit: spawnSync('git', ['rev-parse', '--short', 'HEAD']).stdout?.toString().trim(),
    date: new Date().toISOString().slice(0, 10),
    machine: {
      cpu: cpus()[0]?.model,
      cores: cpus().length,
      kernel: readFileSync('/proc/version', 'utf8').split(' ')[2],
      node: process.version,
      load: loadavg()
    },
    etcd: typeof etcd === 'string' ? etcd : etcd.version,
    payloadBytes: Number(values.payload),
    calibration,
    figures: results
  }
  return `${JSON.stringify(all, null, 2)}\n`
}
