import {
  type Caller,
  type Clients,
  ContextHeader,
  type HttpRequest,
  rpcs,
  Type
} from '../../../src/plugin-api.js'
import { call, encode, singleResponse } from './calls.js'

const { Append } = rpcs.Receipts

/** The header follows the IETF draft "The Idempotency-Key HTTP Header Field". */
export const KeyedHeaders = Type.Object({
  ...ContextHeader.properties,
  'Idempotency-Key': Type.Optional(
    Type.String({
      description:
        'Makes the request safe to retry: a repeat stores nothing, and gets the first result. The response then has the header `Idempotent-Replayed`, which is `true` for a repeat. 1 to 255 characters.'
    })
  )
})

export function idempotencyKeyOf({ headers }: Pick<HttpRequest, 'headers'>): string | undefined {
  return headers['idempotency-key']?.toString().replace(/^"(.*)"$/, '$1')
}

/** Appends encoded `KeyedAppendRequest` messages under a key. Returns the receipt, and the headers for the response. */
export async function appendWithKey(
  clients: Clients,
  caller: Caller,
  key: string,
  messages: readonly Buffer[]
) {
  const first = encode(Append, { ...Append.request.decode(Buffer.alloc(0)), key })
  const receipt = Append.response.decode(
    await singleResponse(call(clients, caller, Append, [first, ...messages]))
  )
  return { ...receipt, headers: { 'idempotent-replayed': String(receipt.isRepeat) } }
}
