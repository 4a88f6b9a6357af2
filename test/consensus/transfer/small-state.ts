import type { GroupPosition, StateSink, StateSource } from '../../../src/consensus/ports.js'

export const POSITION: GroupPosition = {
  index: 120,
  term: 3,
  membership: {
    self: 1,
    conf: { voters: [1, 2], outgoing: [], learners: [], learnersNext: [], autoLeave: false },
    members: [
      { id: 1, node: 'a', role: 'PRIMARY', priority: 0 },
      { id: 2, node: 'b', role: 'PRIMARY', priority: 0 }
    ]
  }
}

/** A state that consists of numbered chunks. */
export class SmallSource implements StateSource {
  readonly position = POSITION
  readonly manifest: Buffer
  released = 0
  /** Number of chunks requested so far. */
  requested = 0

  constructor(
    readonly count: number,
    readonly chunkBytes = 10,
    manifestBytes = 4
  ) {
    this.manifest = Buffer.alloc(manifestBytes, 1)
  }

  async *chunks(have: Buffer): AsyncGenerator<Buffer> {
    for (let i = have.readUInt32BE(0); i < this.count; i++) {
      this.requested++
      yield Buffer.alloc(this.chunkBytes, i % 256)
    }
  }

  release(): void {
    this.released++
  }
}

/** A sink that retains the received chunks across attempts. */
export class SmallSink implements StateSink {
  readonly chunks: Buffer[] = []
  committed: GroupPosition | undefined
  aborts = 0
  /** Called before each chunk is stored. */
  onWrite: (chunk: number) => Promise<void> = async () => {}
  manifest: Buffer | undefined

  async begin(manifest: Buffer): Promise<Buffer> {
    this.manifest = manifest
    const have = Buffer.alloc(4)
    have.writeUInt32BE(this.chunks.length, 0)
    return have
  }

  async write(chunk: Buffer): Promise<void> {
    await this.onWrite(this.chunks.length)
    this.chunks.push(Buffer.from(chunk))
  }

  async commit(position: GroupPosition): Promise<void> {
    this.committed = position
  }

  async abort(): Promise<void> {
    this.aborts++
  }
}
