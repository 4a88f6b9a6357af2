import type { Clock } from '../../../kernel/index.js'

const POLL_MS = 1000

interface StreamedStore {
  readonly options: {
    readonly clock: Clock
    readonly sequencer: { leaderOf?(group: number): string | undefined }
    readonly group: number
  }
  /** The read barrier. */
  caughtUp(): Promise<void> | undefined
}

/**
 * Resolves when a new stream may start sending stored events. This node first catches up with the leader, because it may have missed a
 * transformation or a tag change. A failed read barrier is retried. If there is no leader, the node serves its local events.
 * Never rejects.
 */
export async function awaitCatchUpBeforeStreaming(
  store: StreamedStore,
  isOpen: () => boolean
): Promise<void> {
  const { clock, sequencer, group } = store.options
  let isCatchingUp = false
  await new Promise<void>(resolve => {
    const start = () => {
      timer.cancel()
      resolve()
    }
    const catchUp = () => {
      isCatchingUp = true
      Promise.resolve(store.caughtUp()).then(start, () => {
        isCatchingUp = false
      })
    }
    const timer = clock.every(POLL_MS, () => {
      if (!isOpen() || sequencer.leaderOf?.(group) === undefined) start()
      else if (!isCatchingUp) catchUp()
    })
    catchUp()
  })
}
