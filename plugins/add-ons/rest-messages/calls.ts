import type { Caller, Clients, Rpc } from '../../../src/plugin-api.js'

/** The name under which HTTP callers appear in metrics and client lists. */
export const REST_CLIENT = { clientId: 'REST', componentName: 'REST' }

export function encode<Request>({ request: codec }: Rpc<Request, unknown>, request: Request): Buffer {
  const { buffer, byteOffset, byteLength } = codec.encode(request).finish()
  return Buffer.from(buffer, byteOffset, byteLength)
}

/** Calls an rpc for an HTTP request, and yields its encoded responses. They end without an error if the caller's signal is aborted. */
export function call(
  clients: Clients,
  caller: Caller,
  { path }: Pick<Rpc<unknown, unknown>, 'path'>,
  requests: readonly Buffer[]
): AsyncIterable<Buffer> {
  const responses = clients.for(caller).call(path, requests)[Symbol.asyncIterator]()
  const endIfAborted = (error: unknown) =>
    caller.signal.aborted ? ({ done: true, value: undefined } as const) : Promise.reject(error)
  // Not a generator; see `chunksOfEach`.
  return {
    [Symbol.asyncIterator]: () => ({ ...responses, next: () => responses.next().catch(endIfAborted) })
  }
}

/** Returns the only response of a call. Throws an `AbortError` if the caller has disconnected. */
export async function singleResponse(responses: AsyncIterable<Buffer>): Promise<Buffer> {
  let last: Buffer | undefined
  for await (const response of responses) last = response
  if (last === undefined) throw new DOMException('The call ended without a response', 'AbortError')
  return last
}
