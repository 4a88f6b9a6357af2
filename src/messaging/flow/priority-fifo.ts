import assert from 'node:assert'

interface Node<T> {
  readonly item: T
  readonly bucket: Bucket<T>
  previous: Node<T> | undefined
  next: Node<T> | undefined
}

interface Bucket<T> {
  readonly priority: number
  first: Node<T> | undefined
  last: Node<T> | undefined
}

/**
 * A priority queue that is FIFO within each priority. Each priority has its own linked list, so the cost of adding or removing an item does
 * not depend on the queue length. Only a few distinct priorities are expected at a time.
 */
export class PriorityFifo<T> {
  /** Sorted by descending priority. No bucket is empty. */
  readonly #buckets: Bucket<T>[] = []
  readonly #nodes = new Map<T, Node<T>>()

  get size(): number {
    return this.#nodes.size
  }

  /** The priority of the item that `shift` would return, or -Infinity if the queue is empty. */
  get highestPriority(): number {
    return this.#buckets[0]?.priority ?? Number.NEGATIVE_INFINITY
  }

  /** Returns the items in insertion order, regardless of priority. */
  items(): Iterable<T> {
    return this.#nodes.keys()
  }

  add(item: T, priority: number): void {
    assert(!this.#nodes.has(item), 'the item is already in the queue')
    const bucket = this.#bucket(priority)
    const node: Node<T> = { item, bucket, previous: bucket.last, next: undefined }
    if (bucket.last === undefined) bucket.first = node
    else bucket.last.next = node
    bucket.last = node
    this.#nodes.set(item, node)
  }

  shift(): T | undefined {
    const node = this.#buckets[0]?.first
    if (node === undefined) return undefined
    this.#unlink(node)
    return node.item
  }

  remove(item: T): boolean {
    const node = this.#nodes.get(item)
    if (node === undefined) return false
    this.#unlink(node)
    return true
  }

  drain(): T[] {
    const items: T[] = []
    for (const { first } of this.#buckets) {
      for (let node = first; node !== undefined; node = node.next) items.push(node.item)
    }
    this.#buckets.length = 0
    this.#nodes.clear()
    return items
  }

  #unlink(node: Node<T>): void {
    const { bucket } = node
    if (node.previous === undefined) bucket.first = node.next
    else node.previous.next = node.next
    if (node.next === undefined) bucket.last = node.previous
    else node.next.previous = node.previous
    this.#nodes.delete(node.item)
    if (bucket.first === undefined) this.#buckets.splice(this.#indexOf(bucket.priority), 1)
  }

  #bucket(priority: number): Bucket<T> {
    const index = this.#indexOf(priority)
    const existing = this.#buckets[index]
    if (existing?.priority === priority) return existing
    const bucket: Bucket<T> = { priority, first: undefined, last: undefined }
    this.#buckets.splice(index, 0, bucket)
    return bucket
  }

  /** Returns the index of the bucket for a priority, or the index at which that bucket must be inserted. */
  #indexOf(priority: number): number {
    let low = 0
    let high = this.#buckets.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#buckets[middle]!.priority > priority) low = middle + 1
      else high = middle
    }
    return low
  }
}
