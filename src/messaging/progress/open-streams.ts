import type { ConnectedClient } from '../clients/client-registry.js'
import { type OpenStream, readerKey } from './event-logs.js'

/** What the DCB streams of one connection select, and how far they have sent. */
interface DcbStreams {
  readonly namesDigests: Set<string | undefined>
  readonly positions: Set<number>
}

/** Attributes open event streams to clients: a classic stream by its client id, and a DCB stream, which has none, by its connection. */
export class OpenStreams {
  readonly #classic = new Map<string, OpenStream[]>()
  readonly #dcb = new Map<string, DcbStreams>()

  constructor(streams: readonly OpenStream[]) {
    const create = (): DcbStreams => ({ namesDigests: new Set(), positions: new Set() })
    for (const stream of streams) {
      if (stream.reader !== undefined) this.#classic.getOrInsertComputed(stream.reader, () => []).push(stream)
      else {
        const { namesDigests, positions } = this.#dcb.getOrInsertComputed(connectionKey(stream), create)
        namesDigests.add(stream.namesDigest)
        positions.add(stream.position)
      }
    }
  }

  /** Returns a client's classic streams in all contexts. */
  classicOf(client: ConnectedClient): readonly OpenStream[] {
    return this.#classic.get(readerKey(client)) ?? []
  }

  /** If a client's connection has no DCB streams, they may have been forwarded, so this falls back on those without a `peer`. */
  dcbOf(client: ConnectedClient): DcbStreams | undefined {
    return this.#dcb.get(connectionKey(client)) ?? this.#dcb.get(connectionKey({ context: client.context }))
  }

  /** Returns whether a client streams its context through the classic API, and not also through the DCB API. */
  isClassicReader(client: ConnectedClient): boolean {
    return (
      this.classicOf(client).some(({ context }) => context === client.context) &&
      !this.#dcb.has(connectionKey(client))
    )
  }
}

function connectionKey({ context, peer = '' }: Pick<OpenStream, 'context' | 'peer'>): string {
  return `${context} ${peer}`
}
