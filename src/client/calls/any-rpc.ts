import { type Codec, type Rpc, rpcs } from '../../wire/generated/rpcs.js'
import type { Requests } from '../api.js'
import { checkObject, checkOptions, invalid } from '../check.js'
import { reasonOf } from '../errors.js'
import type { Abortable } from '../types.js'
import { asBuffer, type Call, encode } from './call.js'
import { retrying, TimedRetry } from './retry.js'
import type { Session } from './session.js'

const DUPLEX_PATHS = new Set(
  Object.values(rpcs).flatMap(service =>
    Object.values<Rpc<unknown, unknown>>(service).flatMap(({ path, isDuplex }) => (isDuplex ? [path] : []))
  )
)
const rawCodec: Codec<Uint8Array> = { encode: bytes => ({ finish: () => bytes }), decode: asBuffer }

/** Implements `Client.call`. */
export function callAnyRpc(
  session: Session,
  method: Rpc<unknown, unknown> | string,
  requests: Requests<unknown>,
  options: Abortable = {}
): AsyncIterable<unknown> {
  const { signal } = checkOptions(options)
  const rpc = typeof method === 'string' ? rawRpc(method) : method
  if (!/^\/[\w.]+\/\w+$/.test(rpc?.path)) throw invalid('rpc', 'a member of rpcs, or a path', method)
  const isList = Array.isArray(requests)
  if (!isList && !(Symbol.asyncIterator in Object(requests)))
    throw invalid('requests', 'an array or an async iterable', requests)
  const encoded = isList ? requests.map(request => encodeRequest(rpc, request)) : undefined

  async function send(call: Call<unknown, unknown>): Promise<void> {
    for await (const request of encoded ?? requests) {
      call.writeEncoded(encoded === undefined ? encodeRequest(rpc, request) : (request as Buffer))
      await call.drained()
      if (!call.isOpen) return
    }
    if (!(isList && rpc.isDuplex)) call.end()
  }

  async function open(): Promise<AsyncIterator<unknown>> {
    const call = await retrying(new TimedRetry(session, signal), () => session.open(rpc, signal))
    // Cancel instead of half-closing, which would commit an incomplete transaction.
    send(call).catch(error => call.cancel(error))
    return call[Symbol.asyncIterator]()
  }

  return {
    // Not a generator, whose suspended frame would retain one response while it waits for the next.
    [Symbol.asyncIterator]() {
      let opened: ReturnType<typeof open> | undefined
      return {
        next() {
          opened ??= open()
          return opened.then(responses => responses.next())
        },
        return: async () =>
          (await opened?.catch(() => undefined))?.return?.() ?? { done: true, value: undefined }
      }
    }
  }
}

function rawRpc(path: string): Rpc<unknown, unknown> {
  return { path, isDuplex: DUPLEX_PATHS.has(path), request: rawCodec, response: rawCodec }
}

function encodeRequest({ path, request: codec }: Rpc<unknown, unknown>, request: unknown): Buffer {
  if (request instanceof Uint8Array) return asBuffer(request)
  if (codec === rawCodec) throw invalid('request', 'a Uint8Array', request)
  const defaults = codec.decode(new Uint8Array()) as object
  const fields = checkObject('request', request as object, Object.keys(defaults))
  try {
    return encode(codec, { ...defaults, ...fields })
  } catch (cause) {
    throw new TypeError(`The request is not valid for ${path}: ${reasonOf(cause)}`, { cause })
  }
}
