import type { StoreCore } from '../feature.js'

const LOOK_AGAIN_MS = 1000

/**
 * Resolves when a new stream may start sending stored events. A lagging node may have missed a transformation, so it first catches up with
 * the leader. A node without a leader serves what it has. Never rejects.
 */
export async function awaitStreamStart(
  store: Pick<StoreCore, 'options' | 'caughtUp'>,
  isWanted: () => boolean
): Promise<void> {
  const { clock, sequencer, group } = store.options
  let isAsking = false
  await new Promise<void>(resolve => {
    const start = () => {
      timer.cancel()
      resolve()
    }
    const ask = () => {
      isAsking = true
      Promise.resolve(store.caughtUp()).then(start, () => {
        isAsking = false
      })
    }
    const timer = clock.every(LOOK_AGAIN_MS, () => {
      if (!isWanted() || sequencer.leaderOf?.(group) === undefined) start()
      else if (!isAsking) ask()
    })
    ask()
  })
}
