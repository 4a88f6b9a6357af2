import t from 'tap'
import type { Journal, LogCheckpoint } from '../../../src/storage/index.js'
import { FaultyFileSystem, SeededRandom } from '../../../src/storage/testing.js'
import { entries, entry, fileName, journalOn, NO_CHECKPOINTS, readAllEntries } from './fixture.js'
import { RaftGroupModel } from './raft-model.js'

type Batch = Parameters<Journal['append']>[0]

const FILE = fileName(1)

/** The history of the groups before the changes: appends, an election, a commit. Group 4 has a checkpoint at entry 2. */
const HISTORY: readonly Batch[] = [
  [
    { group: 1, entries: entries(1, 6), hardState: { term: 1, vote: 2, commit: 3 } },
    { group: 2, entries: entries(1, 2), hardState: { term: 1, vote: 2, commit: 0 } },
    { group: 3, entries: entries(1, 3), hardState: { term: 1, vote: 1, commit: 1 } },
    { group: 4, entries: entries(1, 4), hardState: { term: 1, vote: 3, commit: 2 } }
  ],
  [
    { group: 2, entries: [], hardState: { term: 2, vote: 0, commit: 1 } },
    { group: 5, entries: entries(1, 1), hardState: { term: 1, vote: 1, commit: 0 } }
  ]
]
const CHECKPOINTS = new Map<number, LogCheckpoint>([[4, { index: 2, term: 1 }]])

/** One change of each kind: overwrites a suffix, changes a vote, appends, truncates to an empty log, and creates a group. */
const CHANGES: Batch = [
  { group: 1, entries: entries(4, 5, 3, 40), hardState: { term: 3, vote: 0, commit: 3 } },
  { group: 2, entries: [], hardState: { term: 3, vote: 1, commit: 1 } },
  { group: 3, entries: entries(4, 5, 2), hardState: { term: 2, vote: 2, commit: 3 } },
  { group: 4, entries: [entry(3, 4)], hardState: { term: 4, vote: 0, commit: 2 } },
  { group: 6, entries: [entry(1, 2)], hardState: { term: 2, vote: 6, commit: 0 } }
]
/** A later write to group 5, so that the changes above are not in the last write. */
const LATER: Batch = [{ group: 5, entries: [entry(2, 1)], hardState: { term: 1, vote: 1, commit: 1 } }]

async function written(batches: readonly Batch[]): Promise<{ fs: FaultyFileSystem; writes: number[] }> {
  const fs = new FaultyFileSystem({ seed: 1 })
  const journal = journalOn(fs.attach(), { fileBytes: 1024 * 1024 })
  await journal.open(NO_CHECKPOINTS)
  const writes = [0]
  for (const batch of batches) {
    await journal.append(batch)
    writes.push(fs.contentOf(FILE).length)
  }
  await journal.close()
  return { fs, writes }
}

interface Found {
  readonly states: Map<number, string>
  readonly corruptions: Map<number, string>
}

/** Returns a function that creates copies of the disk after these writes. */
async function imageOf(batches: readonly Batch[]) {
  const { fs, writes } = await written(batches)
  const content = fs.contentOf(FILE)
  const copy = async (): Promise<FaultyFileSystem> => {
    const disk = new FaultyFileSystem({ seed: 1 })
    const file = await disk.open(FILE, 'create')
    file.writeNow([content], 0)
    await file.sync()
    return disk
  }
  return { copy, writes }
}

async function found(fs: FaultyFileSystem): Promise<Found> {
  const journal = journalOn(fs.attach())
  const states = new Map<number, string>()
  const corruptions = new Map<number, string>()
  for (const { group, corruption } of await journal.open(CHECKPOINTS)) {
    if (corruption !== undefined) corruptions.set(group, corruption)
    else states.set(group, await stateOf(journal, group))
  }
  await journal.close()
  return { states, corruptions }
}

async function stateOf(journal: Journal, group: number): Promise<string> {
  const positions = (await readAllEntries(journal, group)).map(
    ({ index, term, data }) => `${index}@${term}:${data.length}`
  )
  return `${positions} ${JSON.stringify(journal.hardState(group))}`
}

async function statesAfter(batches: readonly Batch[]): Promise<Map<number, string>> {
  return (await found((await written(batches)).fs)).states
}

t.test(
  'when a write for many groups is torn at any byte, each group gets all of its record or none, and continues',
  async t => {
    const before = await statesAfter(HISTORY)
    const after = await statesAfter([...HISTORY, CHANGES])
    const { copy, writes } = await imageOf([...HISTORY, CHANGES])
    const [start, end] = [writes[2]!, writes[3]!]
    const wholeCounts = new Set<number>()
    for (let cut = start; cut <= end; cut++) {
      for (const isTorn of [true, false]) {
        const fs = await copy()
        // After the tear, the file has either stale bytes from recycling or zeros.
        if (isTorn) await scribble(fs, cut, end - cut)
        else fs.zero(FILE, cut, end - cut)
        const { states, corruptions } = await found(fs)
        const changed = CHANGES.filter(({ group }) => states.get(group) === after.get(group))
        const isEachOneOfBoth = [1, 2, 3, 4, 5, 6].every(group =>
          [before.get(group), after.get(group)].includes(states.get(group))
        )
        if (corruptions.size > 0 || !isEachOneOfBoth) {
          return t.fail(`torn at ${cut}: ${JSON.stringify([...states, ...corruptions])}`)
        }
        wholeCounts.add(changed.length)
        if (!(await acceptsMoreWrites(fs))) return t.fail(`torn at ${cut}: later writes are missing`)
      }
    }
    t.same([...wholeCounts], [0, 1, 2, 3, 4, 5], 'the write stores the groups one after another')
  }
)

async function scribble(fs: FaultyFileSystem, position: number, length: number): Promise<void> {
  const file = await fs.open(FILE, 'write')
  const random = new SeededRandom(position)
  file.writeNow([Buffer.from(Array.from({ length }, () => random.below(256)))], position)
  await file.sync()
}

/** Appends to every existing group again, and checks that these writes survive a restart. */
async function acceptsMoreWrites(fs: FaultyFileSystem): Promise<boolean> {
  const journal = journalOn(fs.attach())
  const groups = await journal.open(CHECKPOINTS)
  const batch = groups.map(({ group, lastIndex, hardState }) => ({
    group,
    entries: [entry(lastIndex + 1, 9)],
    hardState: { term: 9, vote: 1, commit: hardState.commit }
  }))
  await journal.append(batch)
  const expected = await Promise.all(groups.map(({ group }) => stateOf(journal, group)))
  await journal.close()
  const { states, corruptions } = await found(fs)
  return corruptions.size === 0 && groups.every(({ group }, i) => states.get(group) === expected[i])
}

t.test(
  'a bit flip in the last write leaves each group in its state from before or after that write',
  async t => {
    const before = await statesAfter(HISTORY)
    const after = await statesAfter([...HISTORY, CHANGES])
    const { copy, writes } = await imageOf([...HISTORY, CHANGES])
    for (let offset = writes[2]!; offset < writes[3]!; offset++) {
      const fs = await copy()
      fs.flipBit(FILE, offset, offset % 8)
      const { states, corruptions } = await found(fs)
      for (let group = 1; group <= 6; group++) {
        const isOneOfBoth = [before.get(group), after.get(group)].includes(states.get(group))
        if (corruptions.size > 0 || !isOneOfBoth)
          return t.fail(`offset ${offset}: ${[...states, ...corruptions]}`)
      }
    }
    t.pass()
  }
)

t.test(
  'a bit flip in an earlier vote, term, overwritten suffix or truncation stops only the affected group',
  async t => {
    const after = await statesAfter([...HISTORY, CHANGES, LATER])
    const { copy, writes } = await imageOf([...HISTORY, CHANGES, LATER])
    const stopped = new Map<number, number>()
    for (let offset = writes[2]!; offset < writes[3]!; offset++) {
      const fs = await copy()
      fs.flipBit(FILE, offset, (offset * 5) % 8)
      const { states, corruptions } = await found(fs)
      if (corruptions.size > 1) return t.fail(`offset ${offset}: ${[...corruptions]}`)
      for (const group of corruptions.keys()) stopped.set(group, (stopped.get(group) ?? 0) + 1)
      for (const [group, state] of states) {
        if (state !== after.get(group))
          return t.fail(`offset ${offset}: group ${group} has ${state} and reports no corruption`)
      }
    }
    const bytes = (data: readonly number[]) =>
      7 + 17 + 18 + 10 + data.reduce((sum, each) => sum + 11 + each, 0)
    t.same([...stopped].sort(), [
      [1, bytes([40, 40])],
      [2, bytes([])],
      [3, bytes([20, 20])],
      [4, bytes([20])],
      [6, bytes([20])]
    ])
  }
)

/** Writes Raft traffic for five groups, with a few checkpoints. Returns the offset and the groups of each write. */
async function traffic(seed: number) {
  const random = new SeededRandom(seed)
  const fs = new FaultyFileSystem({ seed })
  const models = [1, 2, 3, 4, 5].map(group => new RaftGroupModel(group, random))
  const journal = journalOn(fs.attach(), { fileBytes: 4 * 1024 * 1024 })
  await journal.open(NO_CHECKPOINTS)
  const writes: { position: number; groups: number[] }[] = []
  for (let n = 0; n < 15; n++) {
    const appends = models.filter(() => random.chance(0.5)).map(model => model.next())
    if (appends.length === 0) continue
    const position = writes.length === 0 ? 0 : fs.contentOf(FILE).length
    await journal.append(appends.map(({ append }) => append))
    for (const { confirm } of appends) confirm()
    writes.push({ position, groups: appends.map(({ append }) => append.group) })
    for (const model of models) if (random.chance(0.1)) dropCheckpointedEntries(journal, model)
  }
  const states = new Map<number, string>()
  for (const { group } of models) states.set(group, await stateOf(journal, group))
  await journal.close()
  const checkpoints = new Map(models.map(({ group, checkpoint }) => [group, checkpoint] as const))
  return { fs, random, writes, states, checkpoints }
}

function dropCheckpointedEntries(journal: Journal, model: RaftGroupModel): void {
  const checkpoint = model.takeCheckpoint()
  if (checkpoint !== undefined) journal.dropPrefix(model.group, checkpoint)
}

t.test(
  'after corruption between checkpoint and commit, every group is either unchanged or reported as corrupt',
  { timeout: 300_000 },
  async t => {
    const seeds = process.env.CI_FULL === '1' ? 5000 : 400
    let corrupt = 0
    let living = 0
    for (let seed = 1; seed <= seeds; seed++) {
      const { fs, random, writes, states, checkpoints } = await traffic(seed)
      // Corrupt whole writes or any byte range, except in the last write, where corruption looks like a torn write.
      const first = random.below(writes.length - 1)
      const last = first + random.below(Math.min(3, writes.length - 1 - first))
      const from = writes[first]!.position + (random.chance(0.5) ? 0 : random.below(60))
      const to = writes[last + 1]!.position - (random.chance(0.5) ? 0 : random.below(60))
      if (from >= to) continue
      fs.zero(FILE, from, to - from)
      const hit = new Set(writes.slice(first, last + 1).flatMap(({ groups }) => groups))
      const journal = journalOn(fs.attach())
      const groups = new Map((await journal.open(checkpoints)).map(each => [each.group, each]))
      for (const [group, expected] of states) {
        const corruption = groups.get(group)?.corruption
        if (corruption !== undefined && !hit.has(group))
          return t.fail(`seed ${seed}: group ${group} lost nothing: ${corruption}`)
        if (corruption !== undefined) {
          corrupt++
          continue
        }
        living++
        const state = await stateOf(journal, group)
        if (groups.has(group) && state !== expected) {
          return t.fail(
            `seed ${seed}: group ${group} has ${state} instead of ${expected}, and reports no corruption`
          )
        }
        const isUnknown = !groups.has(group) && !expected.endsWith(' undefined')
        if (isUnknown) return t.fail(`seed ${seed}: group ${group} is missing, and no corruption is reported`)
      }
      await journal.close()
    }
    t.ok(corrupt > seeds / 2 && living > seeds, `${corrupt} corrupt, ${living} intact`)
  }
)
