import t from 'tap'
import { type Journal, StorageFullError } from '../../../src/storage/index.js'
import { FaultyFileSystem, type Operation, SeededRandom } from '../../../src/storage/testing.js'
import { journalOn, NO_CHECKPOINTS } from './fixture.js'
import { RaftGroupModel } from './raft-model.js'

function dropCheckpointedEntries(journal: Journal, model: RaftGroupModel): void {
  const checkpoint = model.takeCheckpoint()
  if (checkpoint !== undefined) journal.dropPrefix(model.group, checkpoint)
}

const ERRORS = {
  EIO: () => new Error('EIO: i/o error'),
  ENOSPC: () => new StorageFullError('ENOSPC: no space left on device')
} as const
const FAILING: readonly Operation[] = ['write', 'sync', 'open', 'rename', 'truncate', 'syncDirectory']

t.test(
  'after EIO or ENOSPC at any point the node stops or rejects writes, and a power failure loses no acknowledged write',
  { timeout: 300_000 },
  async t => {
    const outcomes = new Map<string, number>()
    const note = (outcome: string) => outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
    for (const [name, makeError] of Object.entries(ERRORS)) {
      for (const failing of FAILING) {
        for (let nth = 1; nth <= 25; nth++) {
          const outcome = await failAt({ failing, nth, makeError }).catch((error: Error) => error)
          if (outcome instanceof Error) return t.fail(`${name} on ${failing} ${nth}: ${outcome.stack}`)
          note(`${name} ${failing}: ${outcome}`)
        }
      }
    }
    t.ok((outcomes.get('EIO write: stopped') ?? 0) >= 10, 'a failed write stops the node')
    t.ok((outcomes.get('EIO sync: stopped') ?? 0) >= 10, 'a failed fsync stops the node')
    t.ok(
      (outcomes.get('ENOSPC sync: stopped') ?? 0) >= 10,
      'an fsync that fails with ENOSPC also stops the node'
    )
    t.equal(outcomes.get('ENOSPC write: stopped') ?? 0, 0, 'a write to a full disk never stops the node')
    t.ok((outcomes.get('ENOSPC write: refused') ?? 0) >= 5, 'a write to a full disk is rejected')
    t.equal(outcomes.get('EIO sync: refused') ?? 0, 0, 'a failed fsync is never retried')
  }
)

interface Failure {
  readonly failing: Operation
  readonly nth: number
  readonly makeError: () => Error
}

/** Runs traffic in which one operation fails, as do all later ones until the append is settled. Then simulates a power failure. */
async function failAt({ failing, nth, makeError }: Failure): Promise<'stopped' | 'refused' | 'unharmed'> {
  const random = new SeededRandom(nth)
  const fs = new FaultyFileSystem({ seed: nth })
  const models = [1, 2, 3].map(group => new RaftGroupModel(group, random))
  const fatal: unknown[] = []
  const journal = journalOn(fs.attach(), { fileBytes: 16 * 1024, onFatal: error => void fatal.push(error) })
  await journal.open(NO_CHECKPOINTS)
  let seen = 0
  fs.injectFault(operation => (operation === failing && ++seen >= nth ? makeError() : undefined))
  let refused = 0
  for (let n = 0; n < 30; n++) {
    const appends = models.filter(() => random.chance(0.6)).map(model => model.next())
    try {
      await journal.append(appends.map(({ append }) => append))
      if (fatal.length > 0) throw new Error('acknowledged after a failure')
      for (const { confirm } of appends) confirm()
    } catch (error) {
      if ((error as Error).message === 'acknowledged after a failure') throw error
      refused++
      if (fatal.length > 0) continue
      for (const model of models) model.rollBack()
    }
    for (const model of models) if (random.chance(0.2)) dropCheckpointedEntries(journal, model)
  }
  const notifications = fatal.length
  if (notifications > 1) throw new Error(`notified ${notifications} times`)
  fs.crash()
  const again = journalOn(fs.attach())
  const checkpoints = new Map(models.map(({ group, checkpoint }) => [group, checkpoint] as const))
  for (const { group, corruption } of await again.open(checkpoints)) {
    if (corruption !== undefined) throw new Error(`group ${group}: ${corruption}`)
  }
  for (const model of models) {
    const difference = await model.differenceOf(again)
    if (difference !== undefined) throw new Error(difference)
  }
  if (notifications > 0) return 'stopped'
  return refused > 0 ? 'refused' : 'unharmed'
}
