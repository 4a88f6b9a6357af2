import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { alternateKeySpace, bucketForContext, prefixEnd } from '../../src/eventstore/core/state/keys.js'
import type { FileSystem, KeyValueStore } from '../../src/storage/index.js'
import { CrashingKeyValueStore, FaultyFileSystem, SeededRandom } from '../../src/storage/testing.js'
import { filesDigest } from './files-digest.js'
import {
  AGGREGATES,
  contentOf,
  GroupHistory,
  Member,
  runWorkload,
  SCHEMA,
  transferState
} from './transfer-fixture.js'

const SEEDS = process.env.CI_FULL === '1' ? 20 : 1
/** Number of startups that are interrupted by a power cut before one is allowed to finish. */
const LIVES = 3

/** The disk and key-value store of a member, which crash together. */
class Machine {
  readonly fs: FaultyFileSystem
  readonly store = new CrashingKeyValueStore()

  constructor(readonly seed: number) {
    this.fs = new FaultyFileSystem({ seed })
  }

  /**
   * Returns the disk and store for one process. Each store write is surrounded by two disk operations, so that a power cut can hit either
   * side.
   */
  attach(): { fs: FileSystem; store: KeyValueStore } {
    const fs = this.fs.attach()
    const step = () => fs.syncDirectory('/store')
    const { store } = this
    const mortal = new Proxy<KeyValueStore>(store, {
      get(target, name) {
        if (name !== 'batch') return Reflect.get(target, name).bind?.(target) ?? Reflect.get(target, name)
        return () => {
          const batch = store.batch()
          const { write } = batch
          batch.write = async options => {
            await step()
            await write(options)
            await step()
          }
          return batch
        }
      }
    })
    return { fs, store: mortal }
  }

  crash(random: SeededRandom): void {
    this.fs.crash()
    this.store.crash(random)
  }
}

interface Scenario {
  readonly history: GroupHistory
  readonly leader: Member
  /** The receiver's last log index. */
  readonly known: number
  /** The content of the leader's checkpoint. Its log has a few more entries. */
  readonly target: unknown
  readonly targetToken: number
}

const options = (scenario: Scenario, machine: Machine) => ({
  ...machine.attach(),
  directory: '/events',
  history: scenario.history,
  known: scenario.known,
  event: { segmentBytesMax: 4096 }
})

async function createScenario(known: number): Promise<Scenario> {
  const history = new GroupHistory()
  const leader = await Member.open({
    fs: new FaultyFileSystem({ seed: 1 }),
    store: new CrashingKeyValueStore(),
    directory: '/events',
    history,
    event: { segmentBytesMax: 4096 }
  })
  await runWorkload(leader, known)
  const { lastIndex } = history
  await runWorkload(leader, 60, 2)
  await leader.checkpoint()
  const target = await contentOf(leader, AGGREGATES)
  const targetToken = leader.store.lastToken() + 1
  await runWorkload(leader, 2, 3)
  return { history, leader, known: lastIndex, target, targetToken }
}

for (const known of [0, 40]) {
  t.test(
    `after a power cut at any operation, a node with ${known} transactions starts with the old state or the new one`,
    { timeout: 600_000 },
    async t => {
      const scenario = await createScenario(known)
      const seen = { old: 0, new: 0 }
      for (let seed = 1; seed <= SEEDS; seed++) {
        for (let at = 1; ; at++) {
          const outcome = await cutAt(scenario, at, seed * 1000 + at)
          if (outcome === 'through') break
          seen[outcome]++
        }
      }
      t.ok(seen.old > 20, `${seen.old} startups with the old state`)
      t.ok(seen.new > 3, `${seen.new} startups with the new state`)
      await scenario.leader.close()
    }
  )
}

t.test('an installed state survives a power cut after later log entries', async t => {
  const scenario = await createScenario(40)
  for (let seed = 1; seed <= SEEDS * 10; seed++) {
    const random = new SeededRandom(seed)
    const machine = new Machine(seed)
    const receiver = await Member.open(options(scenario, machine))
    await transferState(scenario.leader, receiver)
    await applyLaterEntries(scenario, receiver)
    machine.crash(random)
    const restarted = await Member.open(options(scenario, machine))
    const what = `seed ${seed}`
    if ((await verify(scenario, restarted, machine, undefined)) === 'old') t.fail(what)
  }
  t.pass('every startup has the new state')
  await scenario.leader.close()
})

/** Cuts the power at the transfer's n-th disk operation, interrupts several startups, and checks the state after the last one. */
async function cutAt(scenario: Scenario, at: number, seed: number): Promise<'old' | 'new' | 'through'> {
  const random = new SeededRandom(seed)
  const machine = new Machine(seed)
  const receiver = await Member.open(options(scenario, machine))
  if (random.chance(0.5)) await receiver.checkpoint()
  const old = await contentOf(receiver, AGGREGATES)
  machine.fs.crashAfter(at)
  const isThrough = await transferState(scenario.leader, receiver).then(
    () => true,
    () => false
  )
  if (isThrough && random.chance(0.5)) await applyLaterEntries(scenario, receiver).catch(() => {})
  for (let life = 0; life < LIVES; life++) {
    machine.crash(random)
    machine.fs.crashAfter(1 + random.below(20))
    await Member.open(options(scenario, machine)).catch(() => {})
  }
  machine.crash(random)
  const restarted = await Member.open(options(scenario, machine))
  const outcome = await verify(scenario, restarted, machine, old)
  if (isThrough && outcome === 'old') throw new Error(`seed ${seed}: the installed state is lost`)
  return isThrough ? 'through' : outcome
}

/** Applies later log entries and takes a checkpoint, which no longer records that the state came from a peer. */
async function applyLaterEntries({ history }: Scenario, receiver: Member): Promise<void> {
  await receiver.sequencer.follow(history.lastIndex)
  await receiver.checkpoint()
}

async function verify(
  scenario: Scenario,
  restarted: Member,
  machine: Machine,
  old: unknown
): Promise<'old' | 'new'> {
  const label = `seed ${machine.seed}`
  const leftovers = machine.fs.paths.filter(path => path.includes('/incoming-'))
  if (leftovers.length > 0) throw new Error(`${label}: leftover files ${leftovers}`)
  for (let i = 0; i < 10; i++) await new Promise(resolve => setImmediate(resolve))
  if (await hasKeys(machine.store, alternateKeySpace(restarted.store.state.keySpace)))
    throw new Error(`${label}: keys of the other state remain`)
  const { leader, history, target, targetToken } = scenario
  const content = await contentOf(restarted, AGGREGATES)
  const final = await contentOf(leader, AGGREGATES)
  const isNew = isDeepStrictEqual(content, target) || isDeepStrictEqual(content, final)
  if (!isNew && !isDeepStrictEqual(content, old))
    throw new Error(`${label}: neither the old state nor the new one`)
  if (!isNew) await transferState(leader, restarted)
  if ((await digestOf(restarted, targetToken)) !== (await digestOf(leader, targetToken)))
    throw new Error(`${label}: the files differ`)
  await restarted.sequencer.follow(history.lastIndex)
  if (!isDeepStrictEqual(await contentOf(restarted, AGGREGATES), final))
    throw new Error(`${label}: the next transfer and the log produce a different state`)
  await restarted.close()
  return isNew ? 'new' : 'old'
}

function digestOf({ eventStore }: Member, upToToken: number): Promise<string> {
  return filesDigest(eventStore, 'default', upToToken)
}

async function hasKeys(store: KeyValueStore, keySpace: number): Promise<boolean> {
  for (const kind of SCHEMA.keyKinds) {
    const gte = bucketForContext(kind, keySpace)
    for await (const _ of store.iterate({ gte, lt: prefixEnd(gte), limit: 1 })) return true
  }
  return false
}
