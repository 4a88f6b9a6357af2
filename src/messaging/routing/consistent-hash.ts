import { hash } from 'node:crypto'

/** Larger weights count as this one. */
export const WEIGHT_MAX = 10_000
/** If a weight on a ring exceeds this many virtual nodes, all its weights are scaled down. That bounds the cost of hashing a member. */
const VIRTUAL_NODES_MAX = 1000
/** The number of virtual nodes that is computed for a member unless it needs more. It covers the default load factor. */
const VIRTUAL_NODES_USUAL = 100
/** A position on the ring is the first 40 bits of an MD5 hash. */
const POSITIONS = 2 ** 40
/** A virtual node is stored as one double: its position times this factor, plus its number. */
const NUMBERS = 1024

/** The virtual nodes of one member id, in ring order. */
interface VirtualNodes {
  sorted: Float64Array
  rings: number
}

/** Shares the virtual nodes of each member between rings, because a client registers hundreds of names with the same id. */
export class VirtualNodeCache {
  readonly #byId = new Map<string, VirtualNodes>()

  acquire(id: string, weight: number): VirtualNodes {
    const nodes = this.#byId.get(id) ?? { sorted: new Float64Array(), rings: 0 }
    this.#byId.set(id, nodes)
    nodes.rings++
    const length = weight > VIRTUAL_NODES_USUAL ? VIRTUAL_NODES_MAX : VIRTUAL_NODES_USUAL
    if (nodes.sorted.length < length)
      nodes.sorted = Float64Array.from(
        { length },
        (_, number) => positionOf(`${id} #${number}`) * NUMBERS + number
      ).sort()
    return nodes
  }

  release(id: string): void {
    if (--this.#byId.get(id)!.rings === 0) this.#byId.delete(id)
  }
}

/**
 * A consistent hash ring: a key belongs to the first virtual node at or after the key's hash. A member with weight n has n virtual nodes,
 * at the hashes of `<id> #0`, `<id> #1` and so on. The merged ring is never built, because its size would be the product of names, members
 * and weights. Instead, `find` searches the virtual nodes of each member.
 */
export class HashRing<M> {
  readonly #members = new Map<
    M,
    { readonly member: M; readonly id: string; readonly weight: number; readonly nodes: VirtualNodes }
  >()
  /** The virtual nodes per unit of weight, or undefined if the members have changed. */
  #scale: number | undefined

  constructor(private readonly cache = new VirtualNodeCache()) {}

  has(member: M): boolean {
    return this.#members.has(member)
  }

  /** Adds a member or changes its weight. A member with a weight of 0 or less owns no keys. */
  set(member: M, id: string, weight: number): void {
    const nodes = this.cache.acquire(id, weight)
    this.delete(member)
    this.#members.set(member, { member, id, weight: Math.min(weight, WEIGHT_MAX), nodes })
    this.#scale = undefined
  }

  delete(member: M): boolean {
    const id = this.#members.get(member)?.id
    if (id !== undefined) this.cache.release(id)
    this.#scale = undefined
    return this.#members.delete(member)
  }

  /** Returns the member that owns a key, considering only `candidates` if given. Returns undefined if no member is eligible. */
  find(key: string, candidates?: ReadonlySet<M>): M | undefined {
    this.#scale ??=
      VIRTUAL_NODES_MAX /
      [...this.#members.values()].reduce((max, { weight }) => Math.max(max, weight), VIRTUAL_NODES_MAX)
    const position = positionOf(key)
    let owner: M | undefined
    let ownerId = ''
    let shortest = Number.POSITIVE_INFINITY
    for (const { member, id, weight, nodes } of this.#members.values()) {
      if (weight <= 0 || candidates?.has(member) === false) continue
      const distance = distanceToNext(nodes.sorted, weight * this.#scale, position)
      // Ties go by id, because the nodes of a cluster learn of the members in different orders.
      if (distance > shortest || (distance === shortest && id > ownerId)) continue
      owner = member
      ownerId = id
      shortest = distance
    }
    return owner
  }
}

function positionOf(text: string): number {
  return Number.parseInt(hash('md5', text, 'hex').slice(0, 10), 16)
}

/** Returns the clockwise distance from `position` to the next virtual node whose number is below `count`, which must be positive. */
function distanceToNext(sorted: Float64Array, count: number, position: number): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle]! < position * NUMBERS) low = middle + 1
    else high = middle
  }
  for (let at = low; ; at++) {
    const node = sorted[at % sorted.length]!
    const nodePosition = Math.floor(node / NUMBERS)
    if (node - nodePosition * NUMBERS < count)
      return nodePosition - position + (at < sorted.length ? 0 : POSITIONS)
  }
}
