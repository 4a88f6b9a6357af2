import t from 'tap'
import { silentLogger } from '../../../src/kernel/index.js'
import type { GroupAppend, HardState, Journal, LogCheckpoint, LogEntry } from '../../../src/storage/index.js'
import { FaultyFileSystem, SeededRandom } from '../../../src/storage/testing.js'
import { entry, groupAppend, journalOn, readAllEntries } from './fixture.js'

const GROUPS = [1, 2, 3]
const WRITES = 24

interface GroupModel {
  readonly log: readonly LogEntry[]
  readonly hardState: HardState | undefined
}

/** The valid contents of each group: the acknowledged batches, with or without the one batch that was in flight. */
class Model {
  readonly confirmed = new Map<number, GroupModel>()
  readonly inFlight = new Map<number, GroupModel>()
  readonly checkpoints = new Map<number, LogCheckpoint>()

  constructor() {
    for (const group of GROUPS) this.confirmed.set(group, { log: [], hardState: undefined })
  }

  send(batch: readonly GroupAppend[]): void {
    for (const { group, entries, hardState } of batch) {
      const first = entries[0]?.index ?? Number.POSITIVE_INFINITY
      const retained = this.confirmed.get(group)!.log.filter(({ index }) => index < first)
      this.inFlight.set(group, { log: [...retained, ...entries], hardState })
    }
  }

  answered(): void {
    for (const [group, model] of this.inFlight) this.confirmed.set(group, model)
    this.inFlight.clear()
  }

  /** Throws if the journal has any other content. Otherwise adopts the content that it found as the expected one. */
  async compare(journal: Journal): Promise<void> {
    for (const group of GROUPS) {
      const choices = [this.confirmed.get(group)!, this.inFlight.get(group)].filter(
        model => model !== undefined
      )
      const checkpoint = this.checkpoints.get(group)?.index ?? 0
      const found = describeLog(await readAllEntries(journal, group), journal.hardState(group))
      const commit = journal.hardState(group)?.commit ?? 0
      const choice = choices.find(
        ({ log, hardState }) =>
          found ===
            describeLog(
              log.filter(({ index }) => index > checkpoint),
              hardState
            ) &&
          // The journal may have raised the commit index to the checkpoint when it copied the record to a newer file.
          commit >= (hardState?.commit ?? 0) &&
          commit <= Math.max(hardState?.commit ?? 0, checkpoint)
      )
      if (choice === undefined) {
        const expected = choices.map(({ log, hardState }) =>
          describeLog(
            log.filter(({ index }) => index > checkpoint),
            hardState
          )
        )
        throw new Error(`group ${group} holds ${found}, expected ${expected.join(' or ')}`)
      }
      this.confirmed.set(group, choice)
    }
    this.inFlight.clear()
  }
}

function describeLog(log: readonly LogEntry[], hardState: HardState | undefined): string {
  const entries = log.map(({ index, term, data }) => `${index}@${term}:${data.length}:${data[0] ?? ''}`)
  return `${entries.join(' ')} | ${hardState?.term ?? 0}`
}

/** Appends, replaces suffixes, takes checkpoints, and fills and recycles small files until the disk fails. */
async function work(journal: Journal, model: Model, random: SeededRandom): Promise<void> {
  for (let n = 0; n < WRITES; n++) {
    const groups = GROUPS.filter(() => random.chance(0.6))
    const batch = groups.map(group => nextAppend(model, group, random))
    model.send(batch)
    await journal.append(batch)
    model.answered()
    for (const group of groups) if (random.chance(0.3)) checkpoint(journal, model, group, random)
  }
}

function nextAppend(model: Model, group: number, random: SeededRandom): GroupAppend {
  const { log } = model.confirmed.get(group)!
  const lowest = model.checkpoints.get(group)?.index ?? 0
  const last = log.at(-1)?.index ?? 0
  const term = (log.at(-1)?.term ?? 1) + (random.chance(0.2) ? 1 : 0)
  const replaced = random.chance(0.2) ? Math.min(random.below(4), last - lowest) : 0
  const first = last - replaced + 1
  const count = random.below(4)
  const entries = Array.from({ length: count }, (_, i) => entry(first + i, term, random.below(6000)))
  const commit = model.checkpoints.get(group)?.index ?? 0
  return { ...groupAppend(group, entries), hardState: { term, vote: 3, commit } }
}

/** The checkpoint is durable before the journal is notified. */
function checkpoint(journal: Journal, model: Model, group: number, random: SeededRandom): void {
  const { log } = model.confirmed.get(group)!
  const contained = log[log.length - 1 - random.below(3)]
  if (contained === undefined || contained.index <= (model.checkpoints.get(group)?.index ?? 0)) return
  model.checkpoints.set(group, { index: contained.index, term: contained.term })
  journal.dropPrefix(group, { index: contained.index, term: contained.term })
}

const QUICK_SYNC = { limitMs: 1, now: () => 0, afterSends: () => Promise.resolve() }

async function openAndCompare(fs: FaultyFileSystem, model: Model): Promise<Journal> {
  const errors: string[] = []
  const fillBytes = fs.operations % 2 === 0 ? 0 : 7000
  const isQuick = fs.operations % 3 === 0
  const log = { ...silentLogger, error: (...args: unknown[]) => void errors.push(JSON.stringify(args)) }
  const journal = journalOn(fs.attach(), {
    reserveBytes: 2000,
    tailBytesMax: 20_000,
    fillBytes,
    log,
    ...(isQuick && { quickSync: QUICK_SYNC })
  })
  for (const { group, corruption } of await journal.open(model.checkpoints)) {
    if (corruption !== undefined) throw new Error(`group ${group}: ${corruption}`)
  }
  // A power failure leaves a torn write, but nothing that the journal may report as corruption.
  if (errors.length > 0) throw new Error(`logged: ${errors}`)
  return journal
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
  'no acknowledged batch is lost by a power failure at any point of an append, rollover, recycling or recovery',
  { timeout: 600_000 },
  async t => {
    const seeds = process.env.CI_FULL === '1' ? 100 : 3
    let lives = 0
    for (let seed = 1; seed <= seeds; seed++) {
      for (let operation = 1, isDone = false; !isDone; operation++) {
        const random = new SeededRandom(seed)
        const fs = new FaultyFileSystem({ seed: seed * 1000 + operation })
        const model = new Model()
        try {
          isDone = await runUntilCrash(fs, operation, async () =>
            work(await openAndCompare(fs, model), model, random)
          )
          // The next startup crashes during or soon after its recovery, and the startup after that must still recover.
          await runUntilCrash(fs, 1 + random.below(12), async () => {
            const journal = await openAndCompare(fs, model)
            await model.compare(journal)
            await work(journal, model, random)
          })
          const journal = await openAndCompare(fs, model)
          await model.compare(journal)
          await work(journal, model, random)
          await journal.close()
          const again = await openAndCompare(fs, model)
          await model.compare(again)
          await again.close()
          lives += 4
        } catch (error) {
          return t.fail(`seed ${seed}, operation ${operation}: ${(error as Error).stack}`)
        }
      }
    }
    t.ok(lives > seeds * 200, `${lives} simulated restarts`)
  }
)
