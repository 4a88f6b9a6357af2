import type { ClientDuplexStream } from '@grpc/grpc-js'
import { QueryEventsRequest, QueryEventsResponse } from '../../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../../src/wire/index.js'
import type { BytesClient } from '../../../support/bytes-client.js'
import { until } from '../../../support/until.js'

const DEFAULTS: QueryEventsRequest = {
  query: '',
  numberOfPermits: 1000,
  liveEvents: false,
  forceReadFromLeader: false,
  querySnapshots: false,
  contextName: ''
}

/** A client for one QueryEvents call. */
export class SearchClient {
  /** Each entry is `columns`, `filesCompleted`, or a row's comma-separated values. */
  readonly received: string[] = []
  /** Resolves with `OK` or the error description. */
  readonly ended: Promise<string>
  readonly call: ClientDuplexStream<Buffer, Buffer>

  constructor(client: BytesClient, request: Partial<QueryEventsRequest>) {
    this.call = client.duplex('/io.axoniq.axonserver.grpc.event.EventStore/QueryEvents')
    this.call.on('data', (message: Buffer) => {
      const data = decodeMessage(QueryEventsResponse, message).data!
      this.received.push(
        data.$case === 'row'
          ? Object.values(data.value.values)
              .map(cell => cell.data?.value)
              .join()
          : data.$case
      )
    })
    this.ended = new Promise(resolve =>
      this.call.on('error', ({ message }) => resolve(message)).on('end', () => resolve('OK'))
    )
    this.send(request)
  }

  send(request: Partial<QueryEventsRequest>): void {
    this.call.write(encodeMessage(QueryEventsRequest, { ...DEFAULTS, ...request }))
  }

  gets(expected: string): Promise<void> {
    return until(`the search receives ${expected}`, () => this.received.includes(expected))
  }
}
