import type { ConfChange } from '../../../src/consensus/core/conf-change.js'
import type { ConfState, Entry, Index, MemberId } from '../../../src/consensus/core/types.js'
import { demand } from '../world/violation.js'
import { confKey, nextConf } from './conf-model.js'
import type { KnownLog } from './known-log.js'

interface KnownConf {
  readonly index: Index
  readonly conf: ConfState
  readonly key: string
}

/** Checks that all state machines apply the same entries, in order and without gaps. */
export class AppliedLog {
  /** Number of configuration changes that took effect. */
  changes = 0
  readonly #digests: (number | undefined)[] = []
  readonly #confs: KnownConf[] = []
  readonly #applied = new Map<MemberId, Index>()
  #highest: Index = 0

  constructor(private readonly known: KnownLog) {}

  startAt(index: Index, conf: ConfState): void {
    this.#highest = index
    this.#confs.push({ index, conf, key: confKey(conf) })
  }

  get highest(): Index {
    return this.#highest
  }

  appliedBy(node: MemberId): Index {
    return this.#applied.get(node) ?? 0
  }

  /** Records the state of a node after it has started or installed a snapshot. */
  loaded(node: MemberId, position: { index: Index; conf: ConfState; digest: number | undefined }): void {
    const { index, conf, digest } = position
    this.#applied.set(node, index)
    if (index === 0) return
    this.#checkDigest(node, index, digest)
    // A node that joins later receives the initial members one entry at a time, and may restart in between.
    if (index < this.known.baseIndex) return
    const known = this.#confAt(index)
    demand(known.key === confKey(conf), 'configuration', () => {
      return `node ${node} started at index ${index} with configuration ${confKey(conf)}, expected ${known.key}`
    })
  }

  /** Records that a node has applied an entry. Returns true if it is the first node to do so. */
  applied(
    node: MemberId,
    { index, term }: Pick<Entry, 'index' | 'term'>,
    digest: number | undefined
  ): boolean {
    const before = this.appliedBy(node)
    demand(
      index === before + 1,
      'state machine safety',
      () => `node ${node} applied entry ${index} right after entry ${before}`
    )
    const committed = this.known.committedTerm(index)
    demand(
      committed === term,
      'state machine safety',
      () =>
        `node ${node} applied entry ${index} with term ${term}, but the committed entry has term ${committed}`
    )
    this.#applied.set(node, index)
    this.#checkDigest(node, index, digest)
    if (index <= this.#highest) return false
    this.#highest = index
    return true
  }

  /** Like `applied`, for a state machine that does not see Raft's internal entries. Checks that it skipped only those. */
  appliedByMachine(
    node: MemberId,
    entry: Pick<Entry, 'index' | 'term'>,
    digest: number | undefined
  ): boolean {
    const before = this.appliedBy(node)
    for (let index = before + 1; index < entry.index; index++) {
      demand(
        this.known.isInternal(index),
        'state machine safety',
        () => `node ${node} applied entry ${entry.index} after entry ${before}, skipping entry ${index}`
      )
    }
    if (entry.index > before) this.#applied.set(node, entry.index - 1)
    return this.applied(node, entry, digest)
  }

  /** Checks that the configuration of a node follows from its applied entries. */
  configured(node: MemberId, index: Index, change: ConfChange, conf: ConfState): void {
    if (index <= this.known.baseIndex) return
    const last = this.#confs.at(-1)!
    if (index > last.index) {
      const next = nextConf(last.conf, change)
      this.#confs.push({ index, conf: next, key: confKey(next) })
      this.changes++
    }
    const known = this.#confAt(index)
    demand(known.key === confKey(conf), 'configuration', () => {
      return `node ${node} has configuration ${confKey(conf)} after entry ${index}, expected ${known.key}`
    })
  }

  #confAt(index: Index): KnownConf {
    for (let i = this.#confs.length - 1; i >= 0; i--) {
      if (this.#confs[i]!.index <= index) return this.#confs[i]!
    }
    return this.#confs[0]!
  }

  #checkDigest(node: MemberId, index: Index, digest: number | undefined): void {
    if (digest === undefined) return
    const known = this.#digests[index]
    if (known === undefined) this.#digests[index] = digest
    else
      demand(
        known === digest,
        'equal states',
        () => `the state of node ${node} differs from that of other nodes at entry ${index}`
      )
  }
}
