import { hash } from 'node:crypto'

interface VirtualNode<M> {
  readonly hash: string
  readonly member: M
}

interface Membership {
  readonly id: string
  readonly virtualNodes: number
}

/**
 * Maximum number of virtual nodes per member. The limit bounds memory, because clients may choose any load factor. More virtual nodes would
 * not noticeably improve the weighting.
 */
export const VIRTUAL_NODES_MAX = 10_000

/**
 * A consistent hash ring: a key belongs to the first virtual node at or after the key's hash. A member with weight n has n virtual nodes,
 * at the hashes of `<id> #0`, `<id> #1` and so on. The ring is rebuilt lazily by the next `find`, because clients register hundreds of
 * names at once.
 */
export class HashRing<M> {
  readonly #members = new Map<M, Membership>()
  /** Sorted by hash. */
  #ring: VirtualNode<M>[] = []
  readonly #added = new Set<M>()
  readonly #removed = new Set<M>()

  has(member: M): boolean {
    return this.#members.has(member)
  }

  /** Adds a member or changes its weight. A member with a weight of 0 or less owns no keys. */
  set(member: M, id: string, weight: number): void {
    const virtualNodes = Math.max(0, Math.min(weight, VIRTUAL_NODES_MAX))
    if (this.#members.get(member)?.virtualNodes === virtualNodes) return
    this.delete(member)
    this.#members.set(member, { id, virtualNodes })
    this.#added.add(member)
  }

  delete(member: M): boolean {
    if (!this.#members.delete(member)) return false
    if (!this.#added.delete(member)) this.#removed.add(member)
    return true
  }

  /** Returns the member that owns a key, considering only `candidates` if given. Returns undefined if no member is eligible. */
  find(key: string, candidates?: ReadonlySet<M>): M | undefined {
    if (this.#added.size > 0 || this.#removed.size > 0) this.#rebuild()
    const ring = this.#ring
    const first = indexOf(ring, hashOf(key))
    for (let step = 0; step < ring.length; step++) {
      const { member } = ring[(first + step) % ring.length]!
      if (candidates === undefined || candidates.has(member)) return member
    }
    return undefined
  }

  #rebuild(): void {
    const retained =
      this.#removed.size === 0 ? this.#ring : this.#ring.filter(node => !this.#removed.has(node.member))
    const added: VirtualNode<M>[] = []
    for (const member of this.#added) {
      const { id, virtualNodes } = this.#members.get(member)!
      for (let number = 0; number < virtualNodes; number++)
        added.push({ hash: hashOf(`${id} #${number}`), member })
    }
    added.sort((one, other) => (one.hash < other.hash ? -1 : 1))
    this.#ring = merge(added, retained)
    this.#added.clear()
    this.#removed.clear()
  }
}

function hashOf(text: string): string {
  return hash('md5', text, 'hex')
}

/** Returns the index of the first virtual node at or after `hash`, or the ring's length if there is none. */
function indexOf(ring: readonly VirtualNode<unknown>[], hash: string): number {
  let low = 0
  let high = ring.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (ring[middle]!.hash < hash) low = middle + 1
    else high = middle
  }
  return low
}

/** Merges two sorted lists. For equal hashes, the node from `first` comes first. */
function merge<M>(first: readonly VirtualNode<M>[], second: VirtualNode<M>[]): VirtualNode<M>[] {
  if (first.length === 0) return second
  const merged: VirtualNode<M>[] = []
  let at = 0
  for (const node of first) {
    while (at < second.length && second[at]!.hash < node.hash) merged.push(second[at++]!)
    merged.push(node)
  }
  while (at < second.length) merged.push(second[at++]!)
  return merged
}
