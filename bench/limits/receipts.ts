import { field, integerField, message } from '../grpc/protobuf.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withMyelin } from '../systems/myelin.js'
import { CRITERION, type DcbClient, PATHS, TAGGED_EVENT } from '../systems/myelin-client.js'
import { MESSAGE_ID, Template } from '../systems/sample-event.js'
import { compareSides, WORKLOADS, type Workload } from '../workloads.js'

/** The fields of proto/receipts.proto that each side adds to a conditional append. Each side has a context of the same name. */
const KEYS = {
  plain: () => [],
  explicit: () => [field(4, MESSAGE_ID)],
  automatic: () => [field(4, MESSAGE_ID), integerField(5, Date.now() + 1_800_000), integerField(6, 1)]
}
let nextEntity = 0

/** Measures what an idempotency key adds to the CPU time of an append. No receipt expires during the run. */
export function receipts(run: Run): Promise<void> {
  return withMyelin({ contexts: Object.keys(KEYS) }, async system => {
    for (const row of [WORKLOADS['append-64'], WORKLOADS['append-1']]) {
      const sides = Object.entries(KEYS).map(([context, key]) => {
        const request = new Template(message(field(1, CRITERION), TAGGED_EVENT, ...key()))
        const path = context === 'plain' ? PATHS.append : '/myelin.Receipts/Append'
        const loop: Workload['loop'] = client => () =>
          (client as DcbClient).connection.call(path, request.fill(nextEntity++))
        return { name: context, system, workload: { ...row, context, loop } }
      })
      const [plain, explicit, automatic] = await compareSides(run, row.title, sides, {
        rounds: 15,
        warmUpSeconds: 3
      })
      run.atMost('CPU ratio with an explicit key', ratioOf(explicit!, plain!, 'cpuMicros'), 1.15)
      run.atMost('CPU ratio with an automatic key', ratioOf(automatic!, plain!, 'cpuMicros'), 1.15)
    }
  })
}
