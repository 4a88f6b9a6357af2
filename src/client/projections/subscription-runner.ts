import { rpcs } from '../../wire/generated/rpcs.js'
import type { GetProgressResponse } from '../../wire/generated/stream-control.js'
import type { BatchHandler } from '../api.js'
import { retrying, TimedRetry } from '../calls/retry.js'
import { blame, type Party } from '../events/blame.js'
import { Subscription, type SubscriptionHooks } from '../events/subscription.js'
import type { SubscribeOptions } from '../types.js'
import { EventFailure, Runner, type Status } from './runner.js'

/** Small, because side effects are slow, so that little is gained by fetching events far ahead. */
const BATCH_SIZE = 10

/** Runs handlers on a persistent stream, whose positions the server keeps. */
export class SubscriptionRunner extends Runner {
  protected readonly filter =
    `payloadType in [${[...this.definition.handlers.keys()].sort().map(quote).join(', ')}]`

  protected async run(signal: AbortSignal, onOpen: () => void): Promise<void> {
    // Fails unless all nodes support what follows.
    await this.progress(signal)
    const handle: BatchHandler = ([event], { signal }) => this.handle(event!, signal)
    await this.subscribe(handle, { signal, batchSize: BATCH_SIZE }, { onOpen, isOneByOne: true })
  }

  protected async status(): Promise<Status> {
    const progress = await this.progress()
    return statusOf(progress, segment => progress.segments[segment]!.marker)
  }

  protected subscribe(
    handle: BatchHandler,
    defaults: SubscribeOptions,
    hooks: SubscriptionHooks
  ): Promise<void> {
    const { store, version, setup, parkWhen, ...chosen } = this.definition.options
    const options: SubscribeOptions = {
      ...defaults,
      ...chosen,
      filter: this.filter,
      parkWhen: parkWhen && (failure => parkWhen({ ...failure, error: (failure.error as Error).cause }))
    }
    const allHooks = { ...hooks, blame: (error: unknown) => this.blame(error) }
    return new Subscription(this.session, this.definition.name, handle, options, allHooks).run()
  }

  protected blame(error: unknown): Party {
    return blame(error, {
      isFromHandler: error instanceof EventFailure,
      store: this.definition.options.store
    })
  }

  protected progress(signal?: AbortSignal): Promise<GetProgressResponse> {
    return retrying(new TimedRetry(this.session, signal), async () => {
      const call = await this.session.open(rpcs.StreamControl.GetProgress, signal)
      call.write({ streamId: this.definition.name })
      return call.response()
    })
  }
}

/** Returns the status of the slowest segment. */
export function statusOf(
  { segments, isPaused }: GetProgressResponse,
  markerOf: (segment: number) => number
): Status {
  if (segments.length === 0) return { marker: -1, reason: 'No instance has started it' }
  const markers = segments.map((_, segment) => markerOf(segment))
  const marker = Math.min(...markers)
  const segment = markers.indexOf(marker)
  const { clientId, error } = segments[segment]!
  const state = isPaused ? 'is paused' : `runs on ${clientId || 'no instance'}`
  return {
    marker,
    reason: `Segment ${segment} is at position ${marker}, and ${state}${error && `: ${error}`}`
  }
}

/** Returns a string literal of the search language. */
function quote(text: string): string {
  return `"${text.replaceAll('"', '\\"')}"`
}
