import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { rpcs } from '../../src/client/entry.js'
import {
  Context,
  classicEvent,
  RunningCommand,
  startServer,
  withoutAppendAt
} from '../plugins/add-ons/import-export/fixture.js'
import { missingProgram } from '../support/client-checks.js'
import { taggedEvent } from '../support/dcb-messages.js'
import { javaProject } from '../support/java-project.js'
import { counterProgram } from './support/counter-program.js'

const IS_FULL = process.env.CI_FULL === '1'
const KILLS = IS_FULL ? 10 : 2
const DEADLINE_MS = IS_FULL ? 3_600_000 : 150_000
const MEMORY_BYTES_MAX = 300 * 1000 * 1000
const BATCH_EVENTS = 1000
const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 4 * DEADLINE_MS }
const CASES = [
  { kind: 'classic', project: 'framework', version: '4', events: IS_FULL ? 2_000_000 : 15_000 },
  { kind: 'DCB', project: 'framework5', version: '5', events: IS_FULL ? 2_000_000 : 5000 }
] as const

for (const { kind, project, version, events } of CASES)
  t.test(
    `an Axon Framework ${version} application moves with its ${kind} context, although the import is killed`,
    options,
    async t => {
      const isDcb = kind === 'DCB'
      const classPath = await javaProject(project)
      const [source, target] = await Promise.all([
        startServer(t, { checkout: withoutAppendAt() }),
        startServer(t)
      ])
      const [original, copy] = [
        await Context.create(t, source, 'shop', isDcb),
        await Context.create(t, target, 'shop', isDcb)
      ]
      await fill(original, events)

      const application = counterProgram(classPath, source.address, version, 'shop')
      t.teardown(() => application.end(0))
      await application.printed('projecting', 1, DEADLINE_MS)
      const updates: string[] = []
      const update = async () => {
        updates.push(`update-${updates.length}`)
        application.send(`counter-${updates.length % (IS_FULL ? 100 : 2)} ${updates.at(-1)}`)
        await application.printed('done', updates.length, DEADLINE_MS)
      }
      let isWriting = true
      const writing = (async () => {
        while (isWriting) await update()
      })()
      t.teardown(() => {
        isWriting = false
      })

      const startImport = () =>
        new RunningCommand(
          target.directory,
          'import',
          '--from',
          source.address,
          '-S',
          target.url,
          '-c',
          'shop',
          '--follow'
        )
      // Each run verifies the copy from its start. In a DCB context that takes a call per event, so late kills would cost hours.
      const killsBeforeToken = isDcb ? Math.min(events, 100_000) : events
      for (let kill = 1; kill <= KILLS; kill++) {
        const command = startImport()
        const goal = Math.max(await copy.head(), (killsBeforeToken * (kill - 0.5)) / KILLS)
        await command.until('the copy has advanced', async () => (await copy.head()) > goal, DEADLINE_MS)
        await delay(Math.random() * 20)
        t.ok((command.peakBytes() ?? 0) < MEMORY_BYTES_MAX)
        await command.signal('SIGKILL')
      }
      const command = startImport()
      await command.following(DEADLINE_MS)
      t.comment(`peak memory of the import: ${command.peakBytes()} bytes`)
      t.ok((command.peakBytes() ?? 0) < MEMORY_BYTES_MAX)
      isWriting = false
      await writing
      for (let i = 0; i < 12; i++) await update()
      await application.printed(`projected ${updates.at(-1)}`, 1, DEADLINE_MS)
      t.match(await command.signal('SIGINT'), {
        exitCode: 0,
        output: /The copy is complete/
      })
      t.equal(await copy.head(), events + updates.length)

      // The application's tokens are in its memory, so it keeps running, and the target takes over the source's address.
      await Promise.all([source.stop(), target.stop()])
      const moved = await startServer(t, {
        directory: target.directory,
        properties: { 'axoniq.axonserver.port': `${source.grpcPort}` }
      })
      const context = await Context.open(t, moved, 'shop', isDcb)
      const confirmed = () => application.output.match(/(?<=^confirmed ).*/gm)!
      const before = confirmed().length
      for (let attempts = 0; confirmed().length < before + 4 && attempts < 1000; attempts++) await update()
      t.equal(confirmed().length, before + 4, 'the application works with the target')
      await application.printed(`projected ${confirmed().at(-1)}`, 1, DEADLINE_MS)
      t.same(
        application.output.match(/(?<=^projected ).*/gm),
        confirmed(),
        'the projection has seen each event once, and in order'
      )

      const values = new Map<string, number[]>()
      const lastToken = events + confirmed().length - 1
      for await (const { data, position } of context.client.events.stream({ from: events })) {
        const { counter, value } = data as { counter: string; value: number }
        values.set(counter, [...(values.get(counter) ?? []), value])
        if (position === lastToken) break
      }
      for (const [counter, seen] of values)
        t.same(seen, [...seen.keys()], `each update of ${counter} saw all earlier ones`)
    }
  )

/** Appends events that the application ignores. In a classic context, every other batch has no sequence numbers that could prevent a duplicate. */
async function fill(context: Context, count: number): Promise<void> {
  const payload = {
    type: 'Earlier',
    revision: '1',
    data: Buffer.from(JSON.stringify({ text: 'x'.repeat(200) }))
  }
  for (let from = 0; from < count; from += BATCH_EVENTS) {
    const tokens = Array.from({ length: BATCH_EVENTS }, (_, i) => from + i)
    const idOf = (token: number) =>
      Math.floor(token / 5000) % 2 === 0 ? '' : `order-${Math.floor(token / 10)}`
    if (!context.isDcb)
      await context.append(...tokens.map(token => classicEvent(idOf(token), token % 10, { payload })))
    else {
      const plain = tokens.map(token => ({
        id: `${token}`,
        name: 'Earlier',
        tags: [`order=${Math.floor(token / 10)}`, `shop=${token % 7}`],
        payloadBytes: 200
      }))
      await context.call(rpcs.DcbEventStore.Append, { event: plain.map(taggedEvent) })
    }
  }
}
