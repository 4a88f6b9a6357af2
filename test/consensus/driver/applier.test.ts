import t from 'tap'
import { EntryKind, Message, MessageType } from '../../../src/consensus/core/index.js'
import { Applier } from '../../../src/consensus/driver/group/applier.js'

/** Applies one batch to a state at index 5, and returns what happened to its entries. */
function applyAtFive(
  entries: readonly (readonly [index: number, kind: number])[],
  data = Buffer.of(1),
  untilMs = 1
): string[] {
  const calls: string[] = []
  const state = { index: 5 }
  const applier: Applier = new Applier({
    state: {
      get index() {
        return state.index
      },
      configure: ({ index }) => void calls.push(`configure ${index}`),
      applyConfigurationToCore: ({ index }) => void calls.push(`pass ${index}`),
      entryApplied: ({ index }) => void Object.assign(state, { index }),
      batchApplied: () => {},
      applyFailed: (_entry, error) => {
        calls.push(String(error))
        applier.stop()
      }
    },
    machine: {
      prepare: () => undefined,
      apply: ({ index }) => calls.push(`apply ${index}`),
      endBatch: () => undefined
    },
    persistCommit: () => undefined,
    loop: { wakeApply: () => {} },
    now: () => 0
  })
  const batch = new Message(MessageType.storageApply)
  batch.entries = entries.map(([index, kind]) => ({ index, kind, term: 1, data }))
  applier.add(batch)
  applier.apply(untilMs)
  return calls
}

const { normal, confChange } = EntryKind

t.test('entries that an installed state covers are not applied again', async t => {
  t.same(
    applyAtFive([
      [4, confChange],
      [5, normal],
      [6, normal]
    ]),
    ['pass 4', 'apply 6']
  )
})

t.test('the deadline is checked after each large entry', async t => {
  const entries = [6, 7].map(index => [index, normal] as const)
  t.same(applyAtFive(entries, Buffer.alloc(1024 * 1024), 0), ['apply 6'])
  t.same(applyAtFive(entries, Buffer.of(1), 0), ['apply 6', 'apply 7'])
})

t.test('a gap between entries stops the group', async t => {
  t.same(
    applyAtFive([
      [6, normal],
      [8, normal]
    ]),
    ['apply 6', 'Error: entry 8 does not follow 6']
  )
})
