// Compares the p99 append latency with and without searches that read all events. Exits with 1 if searching more than doubles it.
import assert from 'node:assert'
import { parseArgs } from 'node:util'
import { BytesClient } from '../test/support/bytes-client.js'
import { ServerProcess } from '../test/support/server-process.js'
import { measure, type Row, table } from './measure.js'
import { Appender, fill } from './scenarios/append.js'

const RATIO_MAX = 2
const { values } = parseArgs({
  options: {
    events: { type: 'string', default: '2000000' },
    seconds: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '3' },
    query: { type: 'string', default: 'not payloadData contains "needle" | groupby(payloadType, count())' }
  }
})

const server = await ServerProcess.start()
const client = new BytesClient(server.address)
try {
  await fill([client], Number(values.events))
  const rows: Row[] = []
  const ratios: number[] = []
  for (let round = 0; round < Number(values.rounds); round++) {
    const alone = await appends('alone')
    const beside = await duringSearches(appends('during a search'))
    rows.push(alone, beside)
    ratios.push(beside.p99Ms! / alone.p99Ms!)
  }
  const median = ratios.sort((a, b) => a - b)[ratios.length >> 1]!
  console.log(
    `${table(rows)}\nAppend p99 during a search: ${median.toFixed(2)}x the baseline (median; at most ${RATIO_MAX})`
  )
  process.exitCode = median <= RATIO_MAX ? 0 : 1
} finally {
  client.close()
  await server.stop()
  await server.remove()
}

function appends(name: string): Promise<Row> {
  const appender = new Appender(client, 1)
  const load = { inFlight: 1, seconds: Number(values.seconds), warmUpSeconds: 1, serverPid: server.pid }
  return measure('append', name, load, () => appender.append())
}

/** Searches repeatedly until the measurement is over, and lets the last search finish. */
async function duringSearches(measuring: Promise<Row>): Promise<Row> {
  let isOver = false
  const measured = measuring.finally(() => {
    isOver = true
  })
  while (!isOver) {
    const beganMs = performance.now()
    const response = await fetch(`${server.url}/v1/search?${new URLSearchParams({ query: values.query })}`)
    assert.match((await response.text()).slice(-1000), /event:done/)
    console.log(`A search took ${Math.round(performance.now() - beganMs)} ms`)
  }
  return measured
}
