import { randomUUID } from 'node:crypto'
import { connect, rpcs } from '../../src/client/entry.js'
import { Event } from '../../src/wire/generated/event.js'
import { encodeMessage } from '../../src/wire/index.js'
import { classicEvent, RunningCommand, withoutAppendAt } from '../../test/cli/import-export/fixture.js'
import { collect } from '../../test/client/support/helpers.js'
import { ServerProcess, type ServerProcessOptions } from '../../test/support/server-process.js'
import { timed } from '../measuring/load.js'
import type { Run } from '../measuring/run.js'
import { withSystems } from '../systems/system.js'

const BATCH_EVENTS = 1000
const AGGREGATE_EVENTS = 10
const DEADLINE_MS = 3_600_000

/** Measures `myelin import` of a classic context, including its check and its verification. The source has only the public protocol. */
export function importRate(run: Run): Promise<void> {
  const { events = 2_000_000 } = run.overrides
  const start = (options?: ServerProcessOptions) => async () => {
    const server = await ServerProcess.start(options)
    return { server, stop: () => server.remove() }
  }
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
