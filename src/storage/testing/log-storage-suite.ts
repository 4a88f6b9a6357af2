import type { GroupAppend, LogCheckpoint, LogEntry, LogStorage } from '../log-storage.js'
import type { SuiteTest } from './key-value-store-suite.js'

/** An unopened log for the conformance suite. */
export interface LogUnderTest {
  readonly log: LogStorage
  /** Returns a new log over the same data, as after a restart. Omit it for logs that are not persistent. */
  reopen?(): LogStorage
  remove(): Promise<void>
}

/** Defines a test that runs its check on the open log. A persistent log is then reopened with `checkpoints` and checked again. */
type AlsoAfterRestart = (
  name: string,
  write: (log: LogStorage) => Promise<unknown>,
  check: (t: SuiteTest, log: LogStorage) => Promise<void>,
  checkpoints?: ReadonlyMap<number, LogCheckpoint>
) => void

const NO_CHECKPOINTS = new Map<number, LogCheckpoint>()
const ALL_BYTES = Number.MAX_SAFE_INTEGER

/** Runs the conformance suite for `LogStorage`. Most checks run on the open log and, if the log is persistent, again after a restart. */
export function testLogStorage(t: SuiteTest, create: () => Promise<LogUnderTest>): void {
  const withLog = (name: string, body: (t: SuiteTest, log: LogStorage) => Promise<void>) =>
    t.test(name, async t => {
      const { log, remove } = await create()
      await log.open(NO_CHECKPOINTS)
      try {
        await body(t, log)
      } finally {
        await log.close()
        await remove()
      }
    })

  const alsoAfterRestart: AlsoAfterRestart = (name, write, check, checkpoints = NO_CHECKPOINTS) =>
    t.test(name, async t => {
      const { log, reopen, remove } = await create()
      await log.open(NO_CHECKPOINTS)
      await write(log)
      await check(t, log)
      await log.close()
      const again = reopen?.()
      if (again !== undefined) {
        for (const { group, corruption } of await again.open(checkpoints))
          t.equal(corruption, undefined, `group ${group}`)
        await check(t, again)
        await again.close()
      }
      await remove()
    })

  withLog('an unknown group is empty', async (t, log) => {
    t.equal(log.firstIndex(5), 1)
    t.equal(log.lastIndex(5), 0)
    t.equal(log.hardState(5), undefined)
    t.equal(log.term(5, 1), undefined)
    t.same(await log.entries(5, 1, 10, ALL_BYTES), [])
  })

  alsoAfterRestart(
    'a batch for many groups stores the entries and hard state of each',
    log =>
      log.append(
        run(1, 50).map(({ index }) =>
          groupAppend(index, run(1, index), { term: index, vote: 3, commit: index - 1 })
        )
      ),
    async (t, log) => {
      for (const group of [1, 2, 50]) {
        t.same(await log.entries(group, 1, 100, ALL_BYTES), run(1, group))
        t.same(log.hardState(group), { term: group, vote: 3, commit: group - 1 })
      }
    }
  )

  alsoAfterRestart(
    'the newest hard state wins, even without entries and for a group with an empty log',
    async log => {
      await log.append([groupAppend(1, run(1, 2))])
      await log.append([
        groupAppend(1, [], { term: 7, vote: 1, commit: 2 }),
        groupAppend(2, [], { term: 3, vote: 2, commit: 0 })
      ])
    },
    async (t, log) => {
      t.same(log.hardState(1), { term: 7, vote: 1, commit: 2 })
      t.same(log.hardState(2), { term: 3, vote: 2, commit: 0 })
      t.equal(log.lastIndex(1), 2)
      t.equal(log.lastIndex(2), 0)
    }
  )

  alsoAfterRestart(
    'appended entries replace the log from their first index onward',
    async log => {
      await log.append([groupAppend(1, run(1, 10))])
      await log.append([groupAppend(1, run(11, 12))])
      await log.append([groupAppend(1, run(6, 7, 2))])
      await log.append([groupAppend(1, run(8, 8, 3))])
    },
    async (t, log) => {
      t.same(await readPositions(log, 1), ['1@1', '2@1', '3@1', '4@1', '5@1', '6@2', '7@2', '8@3'])
      t.same(
        [5, 6, 7, 8, 9].map(index => log.term(1, index)),
        [1, 2, 2, 3, undefined]
      )
      t.same(await log.entries(1, 5, 6, ALL_BYTES), [entry(5), entry(6, 2)])
    }
  )

  alsoAfterRestart(
    'concurrent batches for one group are all applied, in order',
    log =>
      Promise.all(
        [1, 2, 3, 4].map(i => log.append([groupAppend(1, [entry(i)], { term: i, vote: 1, commit: 0 })]))
      ),
    async (t, log) => {
      t.same(await readPositions(log, 1), ['1@1', '2@1', '3@1', '4@1'])
      t.equal(log.hardState(1)?.term, 4)
    }
  )

  alsoAfterRestart(
    'a checkpoint drops the entries that it covers, and preserves its term and the later entries',
    async log => {
      await log.append([groupAppend(1, [...run(1, 5), ...run(6, 9, 2)])])
      log.dropPrefix(1, { index: 6, term: 2 })
    },
    async (t, log) => {
      t.equal(log.firstIndex(1), 7)
      t.equal(log.lastIndex(1), 9)
      t.same(
        [5, 6, 7, 9, 10].map(index => log.term(1, index)),
        [undefined, 2, 2, 2, undefined]
      )
      t.same(await log.entries(1, 3, 9, ALL_BYTES), [])
      t.same(await readPositions(log, 1), ['7@2', '8@2', '9@2'])
    },
    new Map([[1, { index: 6, term: 2 }]])
  )

  alsoAfterRestart(
    'a log that is entirely covered by a checkpoint continues after the checkpoint',
    async log => {
      await log.append([groupAppend(1, run(1, 5))])
      log.dropPrefix(1, { index: 5, term: 1 })
      log.dropPrefix(1, { index: 3, term: 1 })
      await log.append([groupAppend(1, run(6, 7))])
    },
    async (t, log) => {
      t.same(await readPositions(log, 1), ['6@1', '7@1'])
    },
    new Map([[1, { index: 5, term: 1 }]])
  )

  alsoAfterRestart(
    'overwritten entries do not reappear after a later checkpoint covers their replacements',
    async log => {
      await log.append([groupAppend(1, run(1, 11))])
      await log.append([groupAppend(1, run(6, 7, 2))])
      await log.append([groupAppend(1, run(8, 9, 2))])
      log.dropPrefix(1, { index: 9, term: 2 })
    },
    async (t, log) => {
      t.equal(log.firstIndex(1), 10)
      t.equal(log.lastIndex(1), 9)
      t.equal(log.term(1, 9), 2)
    },
    new Map([[1, { index: 9, term: 2 }]])
  )

  alsoAfterRestart(
    "a group that starts from another node's checkpoint continues its log after that checkpoint",
    async log => {
      log.dropPrefix(7, { index: 1000, term: 3 })
      await log.append([groupAppend(7, run(1001, 1003, 3))])
    },
    async (t, log) => {
      t.equal(log.firstIndex(7), 1001)
      t.equal(log.term(7, 1000), 3)
      t.same(await readPositions(log, 7), ['1001@3', '1002@3', '1003@3'])
    },
    new Map([[7, { index: 1000, term: 3 }]])
  )

  alsoAfterRestart(
    'entries that follow a checkpoint with a newer term are discarded',
    async log => {
      await log.append([groupAppend(1, run(1, 10, 2))])
      log.dropPrefix(1, { index: 7, term: 3 })
    },
    async (t, log) => {
      t.equal(log.lastIndex(1), 7)
      t.equal(log.term(1, 8), undefined)
    },
    new Map([[1, { index: 7, term: 3 }]])
  )

  withLog('a read respects the byte limit but returns at least one entry', async (t, log) => {
    await log.append([groupAppend(1, run(1, 3, 1, 100))])
    await log.append([groupAppend(1, run(4, 6, 1, 100))])
    const indexes = async (from: number, to: number, bytesMax: number) =>
      (await log.entries(1, from, to, bytesMax)).map(({ index }) => index)
    t.same(await indexes(2, 6, 400), [2, 3, 4, 5])
    t.same(await indexes(2, 6, 399), [2, 3, 4])
    t.same(await indexes(3, 6, 100), [3])
    t.same(await indexes(3, 6, 0), [3])
    t.same(await indexes(3, 4, ALL_BYTES), [3, 4])
    t.same(await indexes(7, 9, ALL_BYTES), [])
  })

  withLog('batches resolve in call order', async (t, log) => {
    const order: number[] = []
    const calls = run(1, 200).map(({ index }) =>
      log.append([groupAppend(index % 7, [entry(Math.floor((index + 6) / 7))])]).then(() => order.push(index))
    )
    await Promise.all(calls)
    t.same(
      order,
      [...order].sort((a, b) => a - b)
    )
    t.equal(order.length, 200)
  })

  withLog('a batch that would leave a gap is rejected entirely', async (t, log) => {
    await log.append([groupAppend(1, run(1, 2))])
    await t.rejects(log.append([groupAppend(1, [entry(4)])]))
    t.equal(log.lastIndex(1), 2)
    await log.append([groupAppend(1, [entry(3)])])
    t.equal(log.lastIndex(1), 3)
  })

  alsoAfterRestart(
    'a removed group stays removed, even if entries still arrive for it',
    async log => {
      await log.append([groupAppend(1, run(1, 2)), groupAppend(2, run(1, 2))])
      const late = log.append([groupAppend(1, [entry(3)]), groupAppend(2, [entry(3)])])
      log.removeGroup(1)
      await late
      await log.append([groupAppend(1, [entry(4)]), groupAppend(2, [entry(4)])])
      log.dropPrefix(1, { index: 4, term: 1 })
    },
    async (t, log) => {
      t.equal(log.lastIndex(1), 0)
      t.equal(log.hardState(1), undefined)
      t.same(await readPositions(log, 2), ['1@1', '2@1', '3@1', '4@1'])
    }
  )

  alsoAfterRestart(
    'a removed group can be recreated with an empty log',
    async log => {
      await log.append([groupAppend(1, run(1, 3)), groupAppend(2, run(1, 2))])
      const late = log.append([groupAppend(1, [entry(4)])])
      log.removeGroup(1)
      await log.recreateGroup(1)
      await late
      await log.append([groupAppend(1, run(1, 2, 7))])
      await log.append([groupAppend(2, [entry(3)]), groupAppend(1, [entry(3, 7)])])
    },
    async (t, log) => {
      t.same(await readPositions(log, 1), ['1@7', '2@7', '3@7'])
      t.same(await readPositions(log, 2), ['1@1', '2@1', '3@1'])
    }
  )

  testRaftWrites(alsoAfterRestart)

  withLog('a closed log rejects appends', async (t, log) => {
    await log.append([groupAppend(1, run(1, 2))])
    await log.close()
    await t.rejects(log.append([groupAppend(1, [entry(3)])]))
  })
}

/** Tests the behavior that Raft relies on when entries conflict, checkpoints are taken and snapshots are installed. */
function testRaftWrites(alsoAfterRestart: AlsoAfterRestart): void {
  alsoAfterRestart(
    'concurrent batches can overwrite each other, and the last one wins along with its hard state',
    log =>
      Promise.all([
        log.append([groupAppend(1, run(1, 7))]),
        log.append([groupAppend(1, run(4, 4, 2), { term: 2, vote: 0, commit: 3 })]),
        log.append([groupAppend(1, run(5, 6, 2), { term: 2, vote: 0, commit: 4 })]),
        log.append([groupAppend(1, run(6, 6, 3), { term: 3, vote: 0, commit: 4 })]),
        log.append([groupAppend(1, [], { term: 4, vote: 1, commit: 4 })])
      ]),
    async (t, log) => {
      t.same(await readPositions(log, 1), ['1@1', '2@1', '3@1', '4@2', '5@2', '6@3'])
      t.same(log.hardState(1), { term: 4, vote: 1, commit: 4 })
    }
  )

  alsoAfterRestart(
    'a log can be overwritten from its first entry repeatedly',
    async log => {
      await log.append([groupAppend(1, run(1, 3))])
      await log.append([groupAppend(1, run(1, 1, 2))])
      await log.append([groupAppend(1, run(1, 2, 3))])
    },
    async (t, log) => {
      t.same(await readPositions(log, 1), ['1@3', '2@3'])
      t.equal(log.term(1, 3), undefined)
    }
  )

  alsoAfterRestart(
    'terms and byte limits remain correct across truncated runs',
    async log => {
      await log.append([groupAppend(1, [...run(1, 3, 1, 100), ...run(4, 6, 2, 100)])])
      await log.append([groupAppend(1, [...run(5, 5, 3, 100), ...run(6, 8, 4, 100)])])
      await log.append([groupAppend(1, run(7, 7, 6, 100))])
    },
    async (t, log) => {
      t.same(
        run(1, 8).map(({ index }) => log.term(1, index)),
        [1, 1, 1, 2, 3, 4, 6, undefined]
      )
      const indexes = async (from: number, to: number, bytesMax: number) =>
        (await log.entries(1, from, to, bytesMax)).map(({ index, term }) => `${index}@${term}`)
      t.same(await indexes(3, 8, 400), ['3@1', '4@2', '5@3', '6@4'])
      t.same(await indexes(4, 8, 399), ['4@2', '5@3', '6@4'])
      t.same(await indexes(7, 8, 1), ['7@6'])
    }
  )

  alsoAfterRestart(
    'entries after a checkpoint can be overwritten, but entries covered by the checkpoint cannot',
    async log => {
      await log.append([groupAppend(1, run(1, 8))])
      log.dropPrefix(1, { index: 5, term: 1 })
      await log.append([groupAppend(1, run(6, 6, 2), { term: 2, vote: 0, commit: 5 })])
      // A delayed duplicate of an append that starts below the checkpoint.
      await log.append([
        groupAppend(1, [...run(4, 5), entry(6, 2), entry(7, 2)], { term: 2, vote: 0, commit: 5 })
      ])
    },
    async (t, log) => {
      t.equal(log.firstIndex(1), 6)
      t.equal(log.term(1, 5), 1)
      t.equal(log.term(1, 4), undefined)
      t.same(await readPositions(log, 1), ['6@2', '7@2'])
    },
    new Map([[1, { index: 5, term: 1 }]])
  )

  const installed = new Map([[1, { index: 7, term: 2 }]])
  alsoAfterRestart(
    'installing a snapshot discards the entries after a conflicting entry, regardless of their term (Raft Figure 8)',
    async log => {
      await log.append([groupAppend(1, [...run(1, 5), ...run(6, 7, 3)], { term: 3, vote: 1, commit: 5 })])
      await log.append([groupAppend(1, run(8, 9, 3), { term: 3, vote: 1, commit: 5 })])
      log.dropPrefix(1, { index: 7, term: 2 })
    },
    assertSuffixDiscarded,
    installed
  )

  alsoAfterRestart(
    'entries appended after an installed snapshot continue from it',
    async log => {
      await log.append([groupAppend(1, [...run(1, 5), ...run(6, 7, 3)], { term: 3, vote: 1, commit: 5 })])
      await log.append([groupAppend(1, run(8, 12, 3), { term: 3, vote: 1, commit: 5 })])
      log.dropPrefix(1, { index: 7, term: 2 })
      await log.append([groupAppend(1, [], { term: 4, vote: 0, commit: 7 })])
      await log.append([groupAppend(1, run(8, 9, 4), { term: 4, vote: 0, commit: 7 })])
    },
    async (t, log) => {
      t.same(await readPositions(log, 1), ['8@4', '9@4'])
      t.same(log.hardState(1), { term: 4, vote: 0, commit: 7 })
    },
    installed
  )

  alsoAfterRestart(
    'a snapshot beyond the end of the log discards the whole log',
    async log => {
      await log.append([groupAppend(1, run(1, 9, 3), { term: 3, vote: 1, commit: 2 })])
      log.dropPrefix(1, { index: 20, term: 4 })
      await log.append([groupAppend(1, run(21, 22, 5), { term: 5, vote: 0, commit: 20 })])
    },
    async (t, log) => {
      t.same(await readPositions(log, 1), ['21@5', '22@5'])
      t.equal(log.term(1, 20), 4)
      t.same(await log.entries(1, 9, 22, ALL_BYTES), [])
    },
    new Map([[1, { index: 20, term: 4 }]])
  )
}

async function assertSuffixDiscarded(
  t: Parameters<Parameters<AlsoAfterRestart>[2]>[0],
  log: LogStorage
): Promise<void> {
  t.equal(log.firstIndex(1), 8)
  t.equal(log.lastIndex(1), 7)
  t.equal(log.term(1, 7), 2)
  t.equal(log.term(1, 8), undefined)
  t.same(await log.entries(1, 8, 9, ALL_BYTES), [])
}

function entry(index: number, term = 1, bytes = 20): LogEntry {
  return { index, term, kind: index % 3, data: Buffer.alloc(bytes, (index * 7 + term) & 0xff) }
}

function run(first: number, last: number, term = 1, bytes = 20): LogEntry[] {
  return Array.from({ length: last - first + 1 }, (_, i) => entry(first + i, term, bytes))
}

function groupAppend(
  group: number,
  entries: readonly LogEntry[],
  hardState = { term: 1, vote: 2, commit: 0 }
): GroupAppend {
  return { group, entries, hardState }
}

/** Returns `index@term` for each entry in a group's log. */
async function readPositions(log: LogStorage, group: number): Promise<string[]> {
  const entries = await log.entries(group, log.firstIndex(group), log.lastIndex(group), ALL_BYTES)
  return entries.map(({ index, term }) => `${index}@${term}`)
}
