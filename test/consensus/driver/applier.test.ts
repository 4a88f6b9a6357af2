import t from 'tap'
import {
  type Entry,
  EntryKind,
  encodeConfChange,
  LEAVE_JOINT,
  Message,
  MessageType
} from '../../../src/consensus/core/index.js'
import { newGroup } from './new-group.js'

const entry = (
  index: number,
  data: Buffer = Buffer.of(1),
  kind: Entry['kind'] = EntryKind.normal
): Entry => ({ index, term: 1, kind, data })

/** Applies one batch to a state at index 5, and returns what happened to its entries. */
async function applyAtFive(entries: Entry[], untilMs = Number.POSITIVE_INFINITY) {
  const { group, machine } = await newGroup()
  const confChanges = t.capture(group.replica.core, 'applyConfChange')
  const batch = new Message(MessageType.storageApply)
  batch.entries = entries
  group.applier.add(batch)
  group.applier.apply(untilMs)
  group.applier.stop()
  return {
    passedToCore: confChanges().map(({ args }) => args[0]),
    applied: machine.indexes,
    failure: group.replica.failure?.message
  }
}

t.test('entries that an installed state covers are not applied again', async t => {
  const confChange = entry(4, encodeConfChange(LEAVE_JOINT), EntryKind.confChange)
  t.strictSame(await applyAtFive([confChange, entry(5), entry(6)]), {
    passedToCore: [4],
    applied: [6],
    failure: undefined
  })
})

t.test('the deadline is checked after each large entry', async t => {
  const large = Buffer.alloc(1024 * 1024)
  t.same((await applyAtFive([entry(6, large), entry(7, large)], 0)).applied, [6])
  t.same((await applyAtFive([entry(6), entry(7)], 0)).applied, [6, 7])
})

t.test('a gap between entries stops the group', async t => {
  const { applied, failure } = await applyAtFive([entry(6), entry(8)])
  t.same(applied, [6])
  t.match(failure, 'entry 8 does not follow 6')
})
