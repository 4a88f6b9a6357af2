import { type Clock, systemClock } from '../../kernel/index.js'
import type { ServerError } from '../../wire/index.js'
import type { NodeCallListener, OutgoingCall } from '../node-calls.js'

/** A call that could not be opened. As with any call, its listener is notified asynchronously, unless it is cancelled first. */
export class RejectedCall implements OutgoingCall {
  #isCancelled = false

  constructor(listener: NodeCallListener, error: ServerError, clock: Clock = systemClock) {
    clock.defer(() => {
      if (!this.#isCancelled) listener.onFail(error, true)
    })
  }

  write(): boolean {
    return true
  }

  end(): void {}

  cancel(): void {
    this.#isCancelled = true
  }

  pause(): void {}

  resume(): void {}
}
