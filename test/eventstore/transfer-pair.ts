import type { Test } from 'tap'
import { CrashingKeyValueStore, FaultyFileSystem } from '../../src/storage/testing.js'
import { filesDigest } from './files-digest.js'
import { AGGREGATES, contentOf, GroupHistory, Member, type MemberOptions } from './transfer-fixture.js'

/** A running leader, and the options to open a second member. */
export interface Pair {
  readonly history: GroupHistory
  readonly leader: Member
  readonly options: MemberOptions
}

export function disk(history: GroupHistory, more: Partial<MemberOptions> = {}): MemberOptions {
  return {
    fs: new FaultyFileSystem({ seed: 1 }),
    store: new CrashingKeyValueStore(),
    directory: '/events',
    history,
    onFatal: error => {
      throw error
    },
    ...more
  }
}

export async function pair(): Promise<Pair> {
  const history = new GroupHistory()
  return { history, leader: await Member.open(disk(history)), options: disk(history) }
}

export async function assertSameContent(t: Test, a: Member, b: Member, label: string): Promise<void> {
  t.same(await contentOf(b, AGGREGATES), await contentOf(a, AGGREGATES), label)
  const end = a.store.lastToken() + 1
  t.equal(
    await filesDigest(b.eventStore, 'default', end),
    await filesDigest(a.eventStore, 'default', end),
    `${label}: files`
  )
}
