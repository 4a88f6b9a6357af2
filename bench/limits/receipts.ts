import type { Connection } from '../grpc/connection.js'
import { FieldCursor, field, integerField, message } from '../grpc/protobuf.js'
import { closedLoop } from '../measuring/load.js'
import { ratioOf, type Subject } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { type Myelin, withMyelin } from '../systems/myelin.js'
import { CRITERION, classicEventFields, PATHS, TAGGED_EVENT } from '../systems/myelin-client.js'
import { MESSAGE_ID, Template } from '../systems/sample-event.js'
import { newEntities } from '../workloads.js'

const RATIO_MAX = 1.15
const KEYED_APPEND = '/myelin.Receipts/Append'
const COMMAND = 'Idempotent'
/** A placeholder for a command's id with its mark. It ends the request. */
const COMMAND_ID = field(7, ' '.repeat(MESSAGE_ID.length + '~myelin~'.length + 60))

/** The fields of proto/receipts.proto that each side adds to an append. */
const SIDES = {
  'no key': () => [],
  'an explicit key': () => [field(4, MESSAGE_ID)],
  'an automatic key': () => [
    field(4, MESSAGE_ID),
    integerField(5, Date.now() + 1_800_000),
    integerField(6, 1)
  ],
  'a command id': () => [COMMAND_ID]
}
const KINDS = {
  conditional: {
    path: PATHS.append,
    plain: message(field(1, CRITERION), TAGGED_EVENT),
    keyed: message(field(1, CRITERION), TAGGED_EVENT)
  },
  classic: { path: PATHS.appendEvent, plain: classicEventFields(0), keyed: field(3, classicEventFields(0)) }
}
type Kind = keyof typeof KINDS
/** A measurement has a fixed number of appends, because each needs a command beforehand. */
const ROWS = [
  { inFlight: 64, appendsPerSecond: 12_000 },
  { inFlight: 1, appendsPerSecond: 1500 }
]

/**
 * Measures what an idempotency key adds to the CPU time of an append. No receipt expires during the run. `--rows` selects a kind.
 *
 * The sides share a context. Otherwise each would count as a quiet neighbour of the next for a second, whose input the `BulkThrottle` would
 * then cut into small batches, each with an fsync of its own.
 */
export async function receipts(run: Run): Promise<void> {
  for (const kind of (run.overrides.rows?.split(',') ?? Object.keys(KINDS)) as Kind[])
    await withMyelin({ contexts: [kind] }, async system => {
      await system.run('update-context', '-c', kind, '-prop', `idempotency.all.commands=${COMMAND}`)
      const { connection } = await system.connect({ context: kind })
      const commands = await Commands.open(connection)
      // A new context keeps receipts after a moment. A command waits for that, but an automatic key would be refused.
      await commands.deliver(1)
      for (const row of ROWS) {
        const subjects = Object.entries(SIDES).map(([name, key]) =>
          appender(name, key(), { ...row, kind, system, commands, connection })
        )
        const [plain, ...keyed] = await run.compare(`${kind} append, ${row.inFlight} in flight`, subjects, {
          rounds: 31,
          seconds: 0.1,
          warmUpSeconds: 1.5
        })
        for (const series of keyed)
          run.atMost(`CPU ratio with ${series.name}`, ratioOf(series, plain!, 'cpuMicros'), RATIO_MAX)
      }
      connection.close()
    })
}

function appender(
  name: string,
  key: readonly Buffer[],
  setup: (typeof ROWS)[number] & { kind: Kind; system: Myelin; connection: Connection; commands: Commands }
): Subject {
  const { kind, system, connection, commands, inFlight, appendsPerSecond } = setup
  const { path, plain, keyed } = KINDS[kind]
  const request = new Template(message(key.length === 0 ? plain : keyed, ...key))
  return {
    name,
    async measure(seconds) {
      let remaining = Math.ceil(seconds * appendsPerSecond)
      const ids = key.includes(COMMAND_ID) ? await commands.deliver(remaining + inFlight) : undefined
      const { promise: done, resolve } = Promise.withResolvers<void>()
      const operation = () => {
        if (--remaining === 0) resolve()
        const bytes = request.fill(newEntities(1))
        const id = ids?.pop()
        if (id !== undefined) bytes.write(id, bytes.length - id.length, 'latin1')
        return connection.call(key.length === 0 ? path : KEYED_APPEND, bytes)
      }
      return closedLoop({ operation, inFlight, pids: system.pids }, done)
    }
  }
}

/** Sends and handles idempotent commands, to collect the ids under which they are delivered. Each lets one append store a receipt. */
class Commands {
  readonly #ids: string[] = []
  readonly #request = new Template(message(field(1, MESSAGE_ID), field(2, COMMAND)))

  private constructor(private readonly connection: Connection) {}

  static open(connection: Connection): Promise<Commands> {
    const commands = new Commands(connection)
    const cursor = new FieldCursor()
    return new Promise((resolve, reject) => {
      const call = connection.start(PATHS.openStream, (bytes, from, to) => {
        // The only other message is the acknowledgement of the subscription.
        if (!cursor.reset(bytes, from, to).find(2)) return resolve(commands)
        cursor.enter().find(1)
        const id = bytes.toString('latin1', cursor.from, cursor.to)
        commands.#ids.push(id)
        connection.send(call, field(4, field(1, 'response'), field(7, id)))
      })
      call.done.catch(reject)
      const subscription = field(
        1,
        field(1, 'bench'),
        field(2, COMMAND),
        field(3, 'bench'),
        field(4, 'bench')
      )
      connection.send(call, message(subscription, field(6, 'bench')))
      connection.send(call, field(3, field(2, 'bench'), integerField(3, 2 ** 30)))
    })
  }

  async deliver(count: number): Promise<string[]> {
    const loop = async () => {
      while (this.#ids.length < count) await this.connection.call(PATHS.dispatch, this.#request.fill())
    }
    await Promise.all(Array.from({ length: 64 }, loop))
    if (!this.#ids.every(id => id.includes('~myelin~')))
      throw new Error('a command was delivered without a mark')
    return this.#ids.splice(0)
  }
}
