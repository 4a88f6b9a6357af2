/**
 * Returns the identifiers of the message that caused an event, and of the first message of its request. Axon Framework 5 records them as
 * `causationId` and `correlationId`, and version 4 as `correlationId` and `traceId`. An event without either starts a request. The browser
 * imports this file too.
 */
export function originOf(id: string, metaData: ReadonlyMap<string, unknown>) {
  const text = (key: string) => String(metaData.get(key) ?? '') || undefined
  const [causation, correlation, trace] = ['causationId', 'correlationId', 'traceId'].map(text)
  if (causation === undefined && trace !== undefined) return { id, cause: correlation, request: trace }
  return { id, cause: causation, request: correlation ?? id }
}
