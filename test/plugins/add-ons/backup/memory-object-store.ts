import type { ObjectEntry, ObjectStore } from '../../../../src/plugin-api.js'

/** The store for `memory://` URLs, as a third-party plugin would write it. */
export class MemoryObjectStore implements ObjectStore {
  readonly scheme = 'memory'
  /** The method and the URL of each call. */
  calls: string[] = []
  /** Runs before each call, and may throw to fail it. */
  before: (call: string) => unknown = () => {}

  constructor(readonly objects = new Map<string, Buffer>()) {}

  async get(url: string, bytesMax: number): Promise<Uint8Array | undefined> {
    await this.#begin(`get ${url}`)
    return this.objects.get(url)?.subarray(0, bytesMax)
  }

  async put(url: string, content: Uint8Array): Promise<void> {
    await this.#begin(`put ${url}`)
    this.objects.set(url, Buffer.from(content))
  }

  async delete(url: string): Promise<void> {
    await this.#begin(`delete ${url}`)
    this.objects.delete(url)
  }

  async *list(prefix: string): AsyncGenerator<ObjectEntry> {
    await this.#begin(`list ${prefix}`)
    const entries = new Map<string, ObjectEntry>()
    for (const [url, { length }] of this.objects) {
      const [name, below] = url.slice(prefix.length).split('/') as [string, string?]
      if (url.startsWith(prefix)) entries.set(name, below === undefined ? { name, bytes: length } : { name })
    }
    yield* entries.values()
  }

  #begin(call: string): unknown {
    this.calls.push(call)
    return this.before(call)
  }
}
