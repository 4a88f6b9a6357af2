import type { Clock } from '../../kernel/index.js'
import type { EventProcessorInfo } from '../../wire/generated/control.js'
import type { ConnectedClient } from '../clients/client-registry.js'

interface Entry {
  readonly info: EventProcessorInfo
  readonly receivedAtMs: number
}

/** A client's latest report about one of its event processors. */
export interface ProcessorReport {
  readonly client: ConnectedClient
  readonly info: EventProcessorInfo
}

const PROCESSORS_PER_CLIENT_MAX = 1000

/** Stores the latest event processor reports of each client stream. A report is discarded when it times out or its stream closes. */
export class ProcessorReports {
  readonly #byClient = new Map<ConnectedClient, Map<string, Entry>>()

  constructor(
    private readonly clock: Clock,
    private readonly timeoutMs: number
  ) {}

  put(client: ConnectedClient, info: EventProcessorInfo): void {
    const entries = this.#byClient.get(client) ?? new Map<string, Entry>()
    this.#byClient.set(client, entries)
    if (entries.size >= PROCESSORS_PER_CLIENT_MAX && !entries.has(info.processorName)) {
      this.#removeExpired(entries)
      if (entries.size >= PROCESSORS_PER_CLIENT_MAX) return
    }
    entries.set(info.processorName, { info, receivedAtMs: this.clock.monotonicMs() })
  }

  drop(client: ConnectedClient): void {
    this.#byClient.delete(client)
  }

  /** Returns the current reports, ordered by when each client first reported. */
  *all(): Iterable<ProcessorReport> {
    for (const [client, entries] of this.#byClient) {
      this.#removeExpired(entries)
      for (const { info } of entries.values()) yield { client, info }
    }
  }

  #removeExpired(entries: Map<string, Entry>): void {
    const receivedBeforeMs = this.clock.monotonicMs() - this.timeoutMs
    for (const [name, { receivedAtMs }] of entries) if (receivedAtMs < receivedBeforeMs) entries.delete(name)
  }
}
