import { FieldCursor, field, integerField, message } from '../grpc/protobuf.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import { type ClassicClient, PATHS } from '../systems/myelin-client.js'
import { keyOf } from '../systems/sample-event.js'
import { compareSides, EVENTS_PER_ENTITY, fill, type Workload } from '../workloads.js'

const CLASSIC = { classic: true }
const LIST_SNAPSHOTS = '/io.axoniq.axonserver.grpc.event.EventStore/ListAggregateSnapshots'
/** The time that the handler spends before each call. A framework takes at least this long. */
const HANDLER_MS = 0.2
const RATIOS_MIN = { 1: 1.1, 32: 0.95 }
const cursor = new FieldCursor()
let serial = 0

/** Compares commands whose routing key names the cold aggregate that their handler reads with the same commands without a routing key. */
export function prefetch(run: Run): Promise<void> {
  const events = run.overrides.events ?? 1_000_000
  const properties = { 'myelin.event.read-cache-size': '8MB' }
  return withMyelin({ contexts: ['classic'], properties }, async system => {
    await fill(system, events, CLASSIC)
    const handler = (await system.connect(CLASSIC)) as ClassicClient
    await handleCommands(handler)
    for (const inFlight of [1, 32] as const) {
      const title = `command for a cold aggregate, ${inFlight} in flight`
      const side = (name: string, hasKey: boolean) => {
        const loop: Workload['loop'] = client => () =>
          dispatch(client as ClassicClient, Math.floor((Math.random() * events) / EVENTS_PER_ENTITY), hasKey)
        return { name, system, workload: { ...CLASSIC, title, inFlight, loop } }
      }
      const sides = [side('no routing key', false), side('routing key', true)]
      const [without, keyed] = await compareSides(run, title, sides, { rounds: 9, seconds: 0.5 })
      run.atLeast('relative to no routing key', ratioOf(keyed!, without!, 'perSecond'), RATIOS_MIN[inFlight])
    }
    handler.close()
  })
}

/** The command's id begins with the number of its aggregate. */
function dispatch({ connection }: ClassicClient, entity: number, hasKey: boolean): Promise<void> {
  const routingKey = hasKey ? field(6, field(2, field(1, keyOf(entity)))) : ''
  const command = message(field(1, `${entity}-${serial++}`), field(2, 'Read'), routingKey, field(7, 'bench'))
  return connection.call(PATHS.dispatch, command, (bytes, from, to) => {
    if (cursor.reset(bytes, from, to).find(2)) throw new Error('a command has failed')
  })
}

/** Asks for the snapshot and then for the events of each command's aggregate, as Axon Framework 4 does. */
function handleCommands(client: ClassicClient): Promise<void> {
  const { connection } = client
  const handle = async (id: string) => {
    const entity = Number.parseInt(id, 10)
    work()
    await connection.call(LIST_SNAPSHOTS, message(field(1, keyOf(entity)), integerField(4, 1)))
    work()
    await client.source(entity, EVENTS_PER_ENTITY)
    return message(field(4, field(1, id), field(7, id)))
  }
  return new Promise((resolve, reject) => {
    const call = connection.start(PATHS.openStream, (bytes, from, to) => {
      // The only other message is the acknowledgement of the subscription.
      if (!cursor.reset(bytes, from, to).find(2)) return resolve()
      cursor.enter().find(1)
      void handle(bytes.toString('latin1', cursor.from, cursor.to)).then(reply =>
        connection.send(call, reply)
      )
    })
    call.done.catch(reject)
    const subscription = [field(2, 'Read'), field(3, 'bench'), field(4, 'handler'), integerField(5, 100)]
    connection.send(call, message(field(1, field(1, 'handler'), ...subscription), field(6, 'handler')))
    connection.send(call, message(field(3, field(2, 'handler'), integerField(3, 1e9))))
  })
}

function work(): void {
  const endMs = performance.now() + HANDLER_MS
  while (performance.now() < endMs);
}
