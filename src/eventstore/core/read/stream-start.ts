import type { ApiServices } from '../feature.js'

const POLL_MS = 1000

/**
 * Resolves when a new stream may start sending stored events. This node first catches up with the leader, because it may have missed a
 * transformation. If there is no leader, the node serves its local events. Never rejects.
 */
export async function awaitCatchUpBeforeStreaming(
  store: Pick<ApiServices, 'options' | 'caughtUp'>,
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
