import { field, integerField, message } from '../grpc/protobuf.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import { CRITERION, type DcbClient, PATHS, TAGGED_EVENT } from '../systems/myelin-client.js'
import { TENANT, Template } from '../systems/sample-event.js'
import { compareSides, fill, newEntities, STORED_EVENTS, WORKLOADS, type Workload } from '../workloads.js'

const TWENTY_CRITERIA = new Template(message(field(1, ...Array<Buffer>(20).fill(CRITERION)), TAGGED_EVENT))
const TENANT_CRITERION = field(2, field(1, field(2, field(1, 'tenant'), field(2, TENANT))))
const EVENT = new Template(message(TAGGED_EVENT))

/** Measures what the conditions of DCB appends cost the server. */
export function conditions(run: Run): Promise<void> {
  return withMyelin({}, async system => {
    const compare = async (name: string, workload: Workload, base: Workload, max: number) => {
      const sides = [
        { name: base.title, system, workload: base },
        { name, system, workload }
      ]
      const [plain, other] = await compareSides(run, name, sides, { rounds: 9 })
      run.atMost('CPU ratio', ratioOf(other!, plain!, 'cpuMicros'), max)
    }
    const one = WORKLOADS['append-1']
    await fill(system, STORED_EVENTS)
    await compare('conditional append', WORKLOADS['append-64'], WORKLOADS['classic-append-64'], 1.3)
    const twenty = (client: DcbClient) =>
      client.connection.call(PATHS.append, TWENTY_CRITERIA.fill(newEntities(21), 21))
    await compare('20 criteria', { ...one, loop: client => () => twenty(client as DcbClient) }, one, 1.5)
    // A condition that every event matches needs a current marker and a single writer. `events` prevents the concurrent warm-up.
    const update = (criterion: (entity: number) => Buffer): Workload => ({
      ...one,
      title: 'a rare tag',
      events: 1,
      loop: client => async () => {
        const entity = newEntities(1)
        const marker = integerField(1, await client.source!(entity, 0))
        await (client as DcbClient).connection.call(
          PATHS.append,
          message(field(1, marker, criterion(entity)), EVENT.fill(entity))
        )
      }
    })
    const rare = new Template(message(CRITERION))
    await compare(
      'a tag that every event has',
      update(() => TENANT_CRITERION),
      update(entity => rare.fill(entity)),
      1.2
    )
  })
}
