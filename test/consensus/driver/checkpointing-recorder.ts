import type {
  CommittedEntry,
  Consensus,
  GroupPosition,
  StateSink,
  StateSource,
  StateTransfer
} from '../../../src/consensus/index.js'
import { Recorder } from './recorder.js'

interface Checkpoint {
  readonly position: GroupPosition
  readonly state: readonly string[]
}

const CHUNK_ENTRIES = 10

/** A recording state machine that also supports checkpoints and state transfer. */
export class CheckpointingRecorder extends Recorder {
  checkpoint: Checkpoint | undefined
  openSources = 0
  installs = 0
  aborts = 0
  /** Number of the first chunk at which a source fails. */
  failsAtChunk = Number.POSITIVE_INFINITY
  onCommit: () => Promise<void> = async () => {}
  /** Whether sources stop after their first chunk, which leaves the transfer open. */
  isSourceStuck = false
  #hasSink = false
  /** Replaces `onCommit` if the logs could not be compared. */
  prove: () => Promise<void> = async () => {}
  #isInstalling = false

  readonly transfer: StateTransfer = {
    openSource: async (atLeast = 0) => {
      if (this.checkpoint === undefined || this.checkpoint.position.index < atLeast) this.takeCheckpoint!()
      return this.#source(this.checkpoint!)
    },
    openSink: async options => {
      if (this.#hasSink) throw new Error('a state is already being received')
      this.#hasSink = true
      if (options?.needsProof) this.onCommit = this.prove
      return this.#sink()
    }
  }

  takeCheckpoint: (() => void) | undefined

  /** Connects the recorder to its group, so that `takeCheckpoint` behaves as it does in the event store. */
  connect(consensus: Consensus, group: number): void {
    this.takeCheckpoint = () => {
      this.checkpoint = JSON.parse(
        JSON.stringify({ position: consensus.applied(group), state: this.applied })
      ) as Checkpoint
      consensus.checkpointed(group, this.checkpoint.position)
    }
  }

  restore(checkpoint: Checkpoint): void {
    this.checkpoint = checkpoint
    this.applied.push(...checkpoint.state)
  }

  override apply(entry: CommittedEntry): string {
    if (this.#isInstalling) throw new Error('applied while a state was being installed')
    return super.apply(entry)
  }

  #source({ position, state }: Checkpoint): StateSource {
    this.openSources++
    const recorder = this
    let isReleased = false
    return {
      position,
      manifest: Buffer.from(`${state.length}`),
      async *chunks() {
        for (let at = 0, chunk = 0; at < state.length; at += CHUNK_ENTRIES, chunk++) {
          if (chunk >= recorder.failsAtChunk) throw new Error('the source broke')
          if (chunk > 0 && recorder.isSourceStuck) await new Promise(() => {})
          yield Buffer.from(JSON.stringify(state.slice(at, at + CHUNK_ENTRIES)))
        }
      },
      release: () => {
        if (!isReleased) this.openSources--
        isReleased = true
      }
    }
  }

  #sink(): StateSink {
    const received: string[] = []
    return {
      begin: async () => Buffer.alloc(0),
      write: async chunk => {
        received.push(...(JSON.parse(chunk.toString()) as string[]))
      },
      commit: async position => {
        this.#isInstalling = true
        await this.onCommit()
        this.#isInstalling = false
        this.installs++
        this.#hasSink = false
        this.applied.splice(0, this.applied.length, ...received)
        this.checkpoint = { position, state: [...received] }
      },
      abort: async () => {
        this.aborts++
        this.#hasSink = false
      }
    }
  }
}
