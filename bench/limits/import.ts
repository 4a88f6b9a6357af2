import { randomUUID } from 'node:crypto'
import { connect, rpcs } from '../../src/client/entry.js'
import { Event } from '../../src/wire/generated/event.js'
import { encodeMessage } from '../../src/wire/index.js'
import { collect } from '../../test/client/support/helpers.js'
import {
  classicEvent,
  RunningCommand,
  withoutAppendAt
} from '../../test/plugins/add-ons/import-export/fixture.js'
import { runMyelin } from '../../test/support/command-line.js'
import { ServerProcess, type ServerProcessOptions } from '../../test/support/server-process.js'
import { timed } from '../measuring/load.js'
import type { Run } from '../measuring/run.js'
import { withSystems } from '../systems/system.js'

const BATCH_EVENTS = 1000
const AGGREGATE_EVENTS = 10
const ROUNDS = 3
const DEADLINE_MS = 3_600_000

const start = (options?: ServerProcessOptions) => async () => {
  const server = await ServerProcess.start(options)
  return { server, stop: () => server.remove() }
}

/** Measures `myelin import` of a classic context, including its check and its verification. The source has only the public protocol. */
export function importRate(run: Run): Promise<void> {
  const { events = 2_000_000 } = run.overrides
  return withSystems([start({ checkout: withoutAppendAt() }), start()], async ([source, target]) => {
    await fill(source!.server, events)
    const command = new RunningCommand(
      target!.server.directory,
      'import',
      '--from',
      source!.server.address,
      '--follow'
    )
    const { elapsedMs } = await timed(() => command.following(DEADLINE_MS))
    run.atLeast('events per second', (1000 * events) / elapsedMs, 20_000)
    run.atMost('peak memory in MB', command.peakBytes()! / 1e6, 300)
    await command.signal('SIGINT')
  })
}

/** Compares a DCB context, with two tags per event, to a classic one. Each rate is that of the whole command, in its best round. */
export function dcbTransferRatio(run: Run): Promise<void> {
  const { events = 500_000 } = run.overrides
  const properties = { 'axoniq.axonserver.standalone-dcb': 'true' }
  return withSystems([start(), start({ properties }), start()], async ([classic, dcb, target]) => {
    await fill(classic!.server, events)
    await fillTagged(dcb!.server, events)
    for (const [command, destination] of Object.entries({ import: '--into', export: '--file' })) {
      const rates = { classic: 0, dcb: 0 }
      for (let round = 0; round < ROUNDS; round++)
        for (const kind of ['classic', 'dcb'] as const) {
          const { address } = { classic, dcb }[kind]!.server
          const args = [command, '--from', address, '-c', 'default', destination, `${kind}-${round}`]
          const { elapsedMs } = await timed(async () => {
            const { exitCode, errors } = await runMyelin(args, target!.server.directory)
            if (exitCode !== 0) throw new Error(errors)
          })
          rates[kind] = Math.max(rates[kind], Math.round((1000 * events) / elapsedMs))
        }
      const what = `${command}: DCB to classic (${rates.dcb} to ${rates.classic} events per second)`
      run.atLeast(what, rates.dcb / rates.classic, 0.5)
    }
  })
}

async function fillTagged(server: ServerProcess, count: number): Promise<void> {
  const client = await connect({ servers: [server.address] })
  const content = { type: 'com.example.Happened', data: Buffer.alloc(200, 'x'), metadata: { count: '7' } }
  let order = ''
  for (let from = 0; from < count; from += BATCH_EVENTS) {
    const batch = Array.from({ length: Math.min(BATCH_EVENTS, count - from) }, (_, i) => {
      if (i % AGGREGATE_EVENTS === 0) order = randomUUID()
      return { ...content, tags: { order, customer: `customer-${i}` } }
    })
    await client.events.append(batch)
  }
  await client.close()
}

async function fill(server: ServerProcess, count: number): Promise<void> {
  const client = await connect({ servers: [server.address] })
  const payload = { type: 'com.example.Happened', revision: '', data: Buffer.alloc(200, 'x') }
  let id = ''
  for (let from = 0; from < count; from += BATCH_EVENTS) {
    const batch = Array.from({ length: Math.min(BATCH_EVENTS, count - from) }, (_, i) => {
      if (i % AGGREGATE_EVENTS === 0) id = randomUUID()
      return encodeMessage(Event, classicEvent(id, i % AGGREGATE_EVENTS, { payload }))
    })
    await collect(client.call(rpcs.EventStore.AppendEvent.path, batch))
  }
  await client.close()
}
