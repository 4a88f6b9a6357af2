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

/** The name under which HTTP callers appear in metrics and lists. */
export const CLIENT = { clientId: 'REST', componentName: 'REST' }

/** The answer of a method that has one. Throws an `AbortError` if the caller has gone. */
export async function onlyAnswer(answers: AsyncIterable<Buffer>): Promise<Buffer> {
  let last: Buffer | undefined
  for await (const answer of answers) last = answer
  if (last === undefined) throw new DOMException('The call has ended without an answer', 'AbortError')
  return last
}
