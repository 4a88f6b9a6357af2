import t from 'tap'
import { silentLogger } from '../../../src/kernel/index.js'
import type { Journal, LogCheckpoint } from '../../../src/storage/index.js'
import { FaultyFileSystem, SeededRandom } from '../../../src/storage/testing.js'
import { entries, entry, fileName, groupAppend, journalOn, NO_CHECKPOINTS } from './fixture.js'
import { RaftGroupModel } from './raft-model.js'

const GROUPS = [1, 2, 3, 4, 5]
const WRITES = 20
const IN_FLIGHT_MAX = 3

class World {
  readonly random: SeededRandom
  readonly models: RaftGroupModel[]

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.models = GROUPS.map(group => new RaftGroupModel(group, this.random))
  }

  get checkpoints(): Map<number, LogCheckpoint> {
    return new Map(
      this.models
        .filter(({ checkpoint }) => checkpoint.index > 0)
        .map(({ group, checkpoint }) => [group, checkpoint])
    )
  }

  async open(fs: FaultyFileSystem): Promise<Journal> {
    const errors: string[] = []
    const log = { ...silentLogger, error: (...args: unknown[]) => void errors.push(JSON.stringify(args)) }
    const journal = journalOn(fs.attach(), { reserveBytes: 2000, tailBytesMax: 5000, log })
    for (const { group, corruption } of await journal.open(this.checkpoints)) {
      if (corruption !== undefined) throw new Error(`group ${group}: ${corruption}`)
    }
    if (errors.length > 0) throw new Error(`a power failure was reported as corruption: ${errors}`)
    for (const model of this.models) {
      const difference = await model.differenceOf(journal)
      if (difference !== undefined) throw new Error(difference)
    }
    return journal
  }

  /** Writes batches for several groups, up to three at a time, with checkpoints and snapshot installations in between. */
  async work(journal: Journal): Promise<void> {
    let inFlight: Promise<void>[] = []
    for (let n = 0; n < WRITES; n++) {
      const appends = this.models.filter(() => this.random.chance(0.5)).map(model => model.next())
      const appended = journal.append(appends.map(({ append }) => append))
      inFlight.push(
        appended.then(() => {
          for (const { confirm } of appends) confirm()
        })
      )
      // The awaits below handle a failed write.
      for (const each of inFlight) each.catch(() => {})
      if (inFlight.length < 1 + this.random.below(IN_FLIGHT_MAX)) continue
      await Promise.all(inFlight)
      inFlight = []
      this.#dropCheckpointedEntries(journal)
      // Polling the erasure starts carrying all logs forward, which continues during the next writes.
      if (this.random.chance(0.15)) await (await journal.beginErasure())()
    }
    await Promise.all(inFlight)
  }

  /** The state store has fsynced the checkpoint before the journal is notified. */
  #dropCheckpointedEntries(journal: Journal): void {
    for (const model of this.models) {
      const dice = this.random.next()
      const checkpoint =
        dice < 0.2 ? model.takeCheckpoint() : dice < 0.28 ? model.installSnapshot() : undefined
      if (checkpoint !== undefined) journal.dropPrefix(model.group, checkpoint)
    }
  }
}

async function runUntilCrash(
  fs: FaultyFileSystem,
  operations: number,
  life: () => Promise<void>
): Promise<boolean> {
  fs.crashAfter(operations)
  const isDone = await life().then(
    () => true,
    (error: Error) => {
      if (error.name === 'CrashedError' || /crash|gone/.test(String(error.cause ?? ''))) return false
      throw error
    }
  )
  fs.crash()
  return isDone
}

t.test(
  'after a power failure at any point, each group has its acknowledged state or a later one that was in flight',
  { timeout: 600_000 },
  async t => {
    const seeds = process.env.CI_FULL === '1' ? 100 : 4
    let lives = 0
    for (let seed = 1; seed <= seeds; seed++) {
      for (let operation = 1, isDone = false; !isDone; operation++) {
        const fs = new FaultyFileSystem({ seed: seed * 1000 + operation })
        const world = new World(seed)
        try {
          isDone = await runUntilCrash(fs, operation, async () => world.work(await world.open(fs)))
          await runUntilCrash(fs, 1 + world.random.below(20), async () => world.work(await world.open(fs)))
          const journal = await world.open(fs)
          await world.work(journal)
          await journal.close()
          await (await world.open(fs)).close()
          lives += 4
        } catch (error) {
          return t.fail(`seed ${seed}, operation ${operation}: ${(error as Error).stack}`)
        }
      }
    }
    t.ok(lives > seeds * 100, `${lives} simulated restarts`)
  }
)

t.test(
  'entries that an installed snapshot has replaced do not reappear when an old file is removed',
  async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const journal = journalOn(fs.attach())
    await journal.open(NO_CHECKPOINTS)
    await journal.append([groupAppend(1, [...entries(1, 5), ...entries(6, 7, 3)])])
    let last = 0
    while (!fs.paths.includes(fileName(2))) await journal.append([groupAppend(2, [entry(++last, 1, 6000)])])
    const retained = last
    await journal.append([groupAppend(1, [entry(8, 3)]), groupAppend(2, [entry(++last)])])
    // In the leader's log, entry 7 has term 2 (Raft Figure 8), so entry 8 of this log conflicts with it.
    journal.dropPrefix(1, { index: 7, term: 2 })
    journal.dropPrefix(2, { index: retained, term: 1 })
    await journal.append([groupAppend(2, [entry(++last)])])
    await journal.append([groupAppend(2, [entry(++last)])])
    t.notOk(fs.paths.includes(fileName(1)))
    await journal.close()
    const again = journalOn(fs.attach())
    const checkpoints = new Map([
      [1, { index: 7, term: 2 }],
      [2, { index: retained, term: 1 }]
    ])
    t.match(await again.open(checkpoints), [
      { group: 1, firstIndex: 8, lastIndex: 7, corruption: undefined },
      { group: 2, lastIndex: last, corruption: undefined }
    ])
    t.equal(again.term(1, 8), undefined)
    await again.close()
  }
)
