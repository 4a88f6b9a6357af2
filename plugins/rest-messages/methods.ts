const PACKAGE = '/io.axoniq.axonserver.grpc'

/** Paths of the gRPC methods behind the routes. */
export const METHODS = {
  appendEvent: `${PACKAGE}.event.EventStore/AppendEvent`,
  appendSnapshot: `${PACKAGE}.event.EventStore/AppendSnapshot`,
  listEvents: `${PACKAGE}.event.EventStore/ListEvents`,
  listAggregateEvents: `${PACKAGE}.event.EventStore/ListAggregateEvents`,
  listAggregateSnapshots: `${PACKAGE}.event.EventStore/ListAggregateSnapshots`,
  queryEvents: `${PACKAGE}.event.EventStore/QueryEvents`,
  listStreams: `${PACKAGE}.streams.PersistentStreamService/ListStreams`,
  updateStream: `${PACKAGE}.streams.PersistentStreamService/UpdateStream`,
  resetStream: `${PACKAGE}.streams.PersistentStreamService/ResetStream`,
  deleteStream: `${PACKAGE}.streams.PersistentStreamService/DeleteStream`,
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

/** All answers of a method. Throws if the call was cancelled, because its answers then end like those of a complete one. */
export async function allAnswers(answers: AsyncIterable<Buffer>, cancel: AbortSignal): Promise<Buffer[]> {
  const all: Buffer[] = []
  for await (const answer of answers) all.push(answer)
  cancel.throwIfAborted()
  return all
}
