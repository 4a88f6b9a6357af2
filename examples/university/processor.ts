import { EventEmitter, once } from 'node:events'
import { PassThrough } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, ConnectionError, rpcs, type Schema, type StoredEvent } from 'myelin/client'

const REPORT_INTERVAL_MS = 1_000
const RECONNECT_DELAY_MS = 1_000

/**
 * Passes every event to a function, as an event processor that operators can see, pause and start. A projection needs only the loop in
 * `#consume`. The rest speaks the protocol through `client.call`, as Axon Framework's processors do.
 */
export class Processor<S extends Schema> {
  readonly #changes = new EventEmitter()
  #isRunning = true
  #position = -1

  /** @param identity The name and id with which `client` has connected. */
  constructor(
    private readonly name: string,
    private readonly client: Client<S>,
    private readonly identity: { readonly componentName: string; readonly clientId: string }
  ) {}

  async run(handle: (event: StoredEvent<S>) => Promise<void>, signal: AbortSignal): Promise<void> {
    await Promise.all([this.#consume(handle, signal), this.#stayRegistered(signal)])
  }

  async #consume(handle: (event: StoredEvent<S>) => Promise<void>, signal: AbortSignal): Promise<void> {
    for await (const event of this.client.events.stream({ signal })) {
      while (!this.#isRunning) await once(this.#changes, 'change', { signal })
      await handle(event)
      this.#position = event.position
    }
  }

  /** Unlike the client's other methods, `call` does not reconnect by itself. */
  async #stayRegistered(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#followInstructions(signal).catch(error => {
        if (!(error instanceof ConnectionError)) throw error
      })
      await sleep(RECONNECT_DELAY_MS, undefined, { signal })
    }
  }

  async #followInstructions(signal: AbortSignal): Promise<void> {
    const outbox = new PassThrough({ objectMode: true })
    const send = ($case: string, value: object) => outbox.write({ request: { $case, value } })
    const report = () => send('eventProcessorInfo', this.#describe())
    send('register', { ...this.identity, tags: {}, version: '' })
    report()
    const reporting = setInterval(report, REPORT_INTERVAL_MS)
    try {
      const instructions = this.client.call(rpcs.PlatformService.OpenStream, outbox, { signal })
      for await (const { request, instructionId } of instructions) {
        if (request?.$case === 'requestReconnect') return
        if (instructionId === '') continue
        const result = this.#execute(request?.$case)
        report()
        send('ack', { instructionId, success: true })
        send('result', { instructionId, ...result })
      }
    } finally {
      clearInterval(reporting)
    }
  }

  #execute(instruction: string | undefined) {
    if (instruction !== 'pauseEventProcessor' && instruction !== 'startEventProcessor') {
      const message = `${this.name} can only be paused and started`
      return { success: false, error: { errorCode: 'AXONIQ-1002', message, location: '', details: [] } }
    }
    this.#isRunning = instruction === 'startEventProcessor'
    this.#changes.emit('change')
    return { success: true }
  }

  #describe() {
    const segment = { segmentId: 0, onePartOf: 1, caughtUp: true, replaying: false, errorState: '' }
    return {
      processorName: this.name,
      mode: 'Tracking',
      isStreamingProcessor: true,
      tokenStoreIdentifier: 'memory',
      loadBalancingStrategyName: '',
      running: this.#isRunning,
      error: false,
      activeThreads: this.#isRunning ? 1 : 0,
      availableThreads: this.#isRunning ? 0 : 1,
      segmentStatus: this.#isRunning ? [{ ...segment, tokenPosition: this.#position }] : []
    }
  }
}
