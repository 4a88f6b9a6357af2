import t from 'tap'
import { InvariantError } from '../../../src/consensus/core/invariant.js'
import type { RaftLog } from '../../../src/consensus/core/log.js'
import type { Index, Term } from '../../../src/consensus/core/types.js'
import { confState, entries, node, snapshotMeta } from './support/harness.js'

const SNAPSHOT_AT = (index: Index, term: Term) => snapshotMeta(index, term, confState([1, 2, 3]))

/** Creates a log with a snapshot at 3 and entries 4 to 6 of term 1, committed up to 5. By default, only entry 4 is stable. */
function applying({
  stored = 4,
  applyBytesMax = 100
}: {
  stored?: number
  applyBytesMax?: number
} = {}): RaftLog {
  const member = node({ snapshot: SNAPSHOT_AT(3, 1), applyBytesMax })
  const { log } = member.raft
  log.append(entries(4, 1, 1, 1))
  // The entries are always on disk. Whether they count as stable depends on `stableTo`.
  member.disk.append(entries(4, 1, 1, 1, 1))
  log.stableTo(stored, 1)
  log.commitTo(5)
  return log
}

t.test(
  'entries are released for applying once, when committed and stable (unless unstable ones are allowed), and not while paused',
  async t => {
    interface Row {
      applied: number
      applying: number
      isAllowed: boolean
      isPaused?: true
      hasSnapshot?: true
      found: Index[]
    }
    const rows: Row[] = [
      { applied: 3, applying: 3, isAllowed: true, found: [4, 5] },
      { applied: 3, applying: 4, isAllowed: true, found: [5] },
      { applied: 3, applying: 5, isAllowed: true, found: [] },
      { applied: 4, applying: 4, isAllowed: true, found: [5] },
      { applied: 4, applying: 5, isAllowed: true, found: [] },
      { applied: 5, applying: 5, isAllowed: true, found: [] },
      { applied: 3, applying: 3, isAllowed: false, found: [4] },
      { applied: 3, applying: 4, isAllowed: false, found: [] },
      { applied: 4, applying: 4, isAllowed: false, found: [] },
      { applied: 4, applying: 5, isAllowed: false, found: [] },
      { applied: 5, applying: 5, isAllowed: false, found: [] },
      { applied: 3, applying: 3, isAllowed: true, isPaused: true, found: [] },
      { applied: 3, applying: 3, isAllowed: false, isPaused: true, found: [] },
      { applied: 3, applying: 3, isAllowed: true, hasSnapshot: true, found: [] }
    ]
    for (const { applied, applying: handedOut, isAllowed, isPaused, hasSnapshot, found } of rows) {
      const log = applying()
      log.appliedTo(applied, 0)
      log.acceptApplying(handedOut, isPaused ? 100 : 0, isAllowed)
      // Applying also pauses if only some entries were released. End that pause, so that only the byte limit matters.
      if (!isPaused) log.appliedTo(applied, 0)
      if (hasSnapshot) log.restore(SNAPSHOT_AT(10, 2))
      const label = JSON.stringify({ applied, handedOut, isAllowed, isPaused, hasSnapshot })
      t.equal(log.hasNextCommitted(isAllowed), found.length > 0, label)
      t.same(
        log.nextCommitted(isAllowed).map(({ index }) => index),
        found,
        label
      )
    }
  }
)

t.test(
  'applying pauses at the byte limit or after a truncated batch, and resumes without underflow',
  async t => {
    const bound = 100
    const rows: [index: Index, isAllowed: boolean, bytes: number, isPaused: boolean][] = [
      [4, true, bound - 1, true],
      [4, true, bound, true],
      [4, true, bound + 1, true],
      [5, true, bound - 1, false],
      [5, true, bound, true],
      [5, true, bound + 1, true],
      [3, true, 0, true],
      [3, true, bound, true],
      [3, true, bound + 1, true],
      [3, false, bound - 1, true],
      [3, false, bound, true],
      [3, false, bound + 1, true],
      [4, false, bound - 1, false],
      [4, false, bound, true],
      [4, false, bound + 1, true],
      [5, false, bound - 1, false],
      [5, false, bound, true],
      [5, false, bound + 1, true]
    ]
    for (const [index, isAllowed, bytes, isPaused] of rows) {
      const log = applying()
      log.acceptApplying(index, bytes, isAllowed)
      // Make sure that there are more entries to apply.
      log.stableTo(6, 1)
      log.commitTo(6)
      t.equal(log.hasNextCommitted(isAllowed), !isPaused, `up to ${index}, ${bytes} bytes, ${isAllowed}`)
    }
    const over = bound + 5
    const reports: [index: Index, bytes: number, isPaused: boolean][] = [
      [4, 4, true],
      [4, 5, true],
      [4, 6, false],
      [4, over, false],
      [5, 4, true],
      [5, 5, true],
      [5, 6, false],
      [5, over * 3, false]
    ]
    for (const [index, bytes, isPaused] of reports) {
      const log = applying({ stored: 6 })
      log.acceptApplying(5, over, false)
      log.appliedTo(index, bytes)
      log.commitTo(6)
      t.equal(log.hasNextCommitted(false), !isPaused, `reported up to ${index}, ${bytes} bytes`)
      t.equal(log.applied, index)
      // Bytes that are reported twice must not raise the limit.
      log.appliedTo(5, over)
      log.acceptApplying(6, bound, false)
      log.append(entries(7, 1))
      log.stableTo(7, 1)
      log.commitTo(7)
      t.notOk(log.hasNextCommitted(false), 'the limit is unchanged')
    }
    t.throws(() => applying().appliedTo(6, 0), InvariantError, 'above the commit index')
    t.throws(() => applying().acceptApplying(6, 0, true), InvariantError)
    const log = applying()
    log.appliedTo(5, 0)
    t.throws(() => log.appliedTo(4, 0), InvariantError, 'backwards')
  }
)
