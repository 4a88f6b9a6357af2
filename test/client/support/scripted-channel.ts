import type { CallFailure, Channel, ChannelCall, ChannelListener, Rpc } from '../../../src/client/index.js'

/** The server's side of a call. */
export interface ScriptedCall {
  readonly path: string
  readonly listener: ChannelListener
  readonly requests: Buffer[]
  isPaused: boolean
  /** Set it to apply backpressure. */
  isFull: boolean
}

type Outcome = { readonly path: string; readonly responses: Buffer[]; readonly failure?: CallFailure }

/** A channel whose server follows a script, for behaviour that a real node shows too rarely to test, or only after minutes. */
export class ScriptedChannel implements Channel {
  readonly calls: ScriptedCall[] = []
  readonly script: Outcome[] = []

  /** Scripts the responses to the next call that is half-closed. */
  respond<Response>(rpc: Rpc<unknown, Response>, ...responses: Response[]): this {
    const encoded = responses.map(response => Buffer.from(rpc.response.encode(response).finish()))
    this.script.push({ path: rpc.path, responses: encoded })
    return this
  }

  fail({ path }: { path: string }, errorCode: string, description = 'scripted'): this {
    this.script.push({ path, responses: [], failure: { errorCode, description } })
    return this
  }

  async open(path: string, listener: ChannelListener): Promise<ChannelCall> {
    const call: ScriptedCall = { path, listener, requests: [], isPaused: false, isFull: false }
    this.calls.push(call)
    return {
      write: request => call.requests.push(request) > 0 && !call.isFull,
      end: () => {
        const outcome = this.script.shift()
        if (outcome === undefined) return
        if (outcome.path !== path) throw new Error(`expected a call of ${outcome.path}, but got ${path}`)
        for (const response of outcome.responses) listener.onMessage(response)
        listener.onEnd(outcome.failure)
      },
      cancel() {},
      pause() {
        call.isPaused = true
      },
      resume() {
        call.isPaused = false
      }
    }
  }

  async close(): Promise<void> {}
}
