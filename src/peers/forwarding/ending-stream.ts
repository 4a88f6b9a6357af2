import type { FinalAnswers, StreamCall } from '../../wire/grpc/index.js'
import { CallView } from './call-view.js'

/** Decorates a stream to run `onEnded` when the service ends or fails it, and to send any final responses before a failure. */
export class EndingStream extends CallView<StreamCall> implements StreamCall {
  constructor(
    call: StreamCall,
    private readonly onEnded: () => void,
    private readonly finalAnswers?: FinalAnswers
  ) {
    super(call)
  }

  write(message: Buffer): boolean {
    this.finalAnswers?.note(message)
    return this.call.write(message)
  }

  end(): void {
    this.onEnded()
    this.call.end()
  }

  fail(error: unknown): void {
    this.onEnded()
    for (const answer of this.finalAnswers?.due() ?? []) this.write(answer)
    this.call.fail(error)
  }

  pause(): void {
    this.call.pause()
  }

  resume(): void {
    this.call.resume()
  }
}
