import { type Clock, systemClock } from '../../kernel/index.js'
import type { ServerError } from '../../wire/index.js'
import type { NodeCallListener, OutgoingCall } from '../node-calls.js'

/** A call that could not be opened. As with any call, its listener is notified asynchronously, unless it is cancelled first. */
export class RejectedCall implements OutgoingCall {
  #listener: NodeCallListener | undefined

  constructor(listener: NodeCallListener, error: ServerError, clock: Clock = systemClock) {
    this.#listener = listener
    clock.defer(() => {
      const waiting = this.#listener
      this.#listener = undefined
      waiting?.onFail(error, true)
    })
  }

  write(): boolean {
    return true
  }

  end(): void {}

  cancel(): void {
    this.#listener = undefined
  }

  pause(): void {}

  resume(): void {}
}
