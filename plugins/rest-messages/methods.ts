const PACKAGE = '/io.axoniq.axonserver.grpc'

/** Paths of the gRPC methods behind the routes. */
export const METHODS = {
  appendEvent: `${PACKAGE}.event.EventStore/AppendEvent`,
  appendSnapshot: `${PACKAGE}.event.EventStore/AppendSnapshot`,
  listEvents: `${PACKAGE}.event.EventStore/ListEvents`,
  listAggregateEvents: `${PACKAGE}.event.EventStore/ListAggregateEvents`,
  listAggregateSnapshots: `${PACKAGE}.event.EventStore/ListAggregateSnapshots`,
  queryEvents: `${PACKAGE}.event.EventStore/QueryEvents`,
  dispatch: `${PACKAGE}.command.CommandService/Dispatch`,
  query: `${PACKAGE}.query.QueryService/Query`
}

/** The name under which HTTP callers appear in metrics and client lists. */
export const REST_CLIENT = { clientId: 'REST', componentName: 'REST' }

/** Returns the only response of a gRPC method. Throws an `AbortError` if the caller has disconnected. */
export async function singleResponse(responses: AsyncIterable<Buffer>): Promise<Buffer> {
  let last: Buffer | undefined
  for await (const response of responses) last = response
  if (last === undefined) throw new DOMException('The call ended without a response', 'AbortError')
  return last
}
