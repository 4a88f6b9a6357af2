import {
  CallDecorator,
  type FinalResponseTracker,
  type MessageBatch,
  type StreamCall,
  splitBatch,
  writeBatch
} from '../../wire/grpc/index.js'

/** A stream decorator that runs `onEnded` when the service ends or fails the stream. It sends any `finalResponses` before an error. */
export class ObservedStream extends CallDecorator<StreamCall> implements StreamCall {
  constructor(
    call: StreamCall,
    private readonly onEnded: () => void,
    private readonly finalResponses?: FinalResponseTracker,
    context?: string
  ) {
    super(call, context)
  }

  get unsentBytes(): number | undefined {
    return this.call.unsentBytes
  }

  write(message: Buffer): boolean {
    this.finalResponses?.note(message)
    return this.call.write(message)
  }

  writeBatch(batch: MessageBatch): boolean {
    const tracker = this.finalResponses
    if (tracker !== undefined)
      for (const message of splitBatch(batch, tracker.notedBytesMax)) tracker.note(message)
    return writeBatch(this.call, batch)
  }

  end(): void {
    this.onEnded()
    this.call.end()
  }

  fail(error: unknown): void {
    this.onEnded()
    for (const response of this.finalResponses?.due() ?? []) this.write(response)
    this.call.fail(error)
  }

  pause(): void {
    this.call.pause()
  }

  resume(): void {
    this.call.resume()
  }
}
