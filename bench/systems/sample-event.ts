// The content of the events and commands that all systems receive.

export const EVENT_TYPE = 'com.acme.accounts.MoneyTransferred'
export const TRANSFER = {
  amount: 1250,
  currency: 'EUR',
  from: 'NL91ABNA0417164300',
  to: 'DE89370400440532013000',
  description: 'Invoice 2026-0417, office furniture, second of three instalments',
  bookedAt: '2026-04-17T09:30:00Z'
}
/** Halves the size of a stored event, for a disk that cannot hold two copies of the largest stores otherwise. */
const IS_SMALL = process.env.BENCH_SMALL_EVENTS === '1'
export const PAYLOAD = JSON.stringify(IS_SMALL ? { amount: TRANSFER.amount } : TRANSFER)
export const METADATA: Readonly<Record<string, string>> = IS_SMALL
  ? {}
  : { traceId: '0af7651916cd43dd8448eb211c80319c', correlationId: 'b7ad6b7169203331' }
export const TENANT = 'acme'

/** Placeholders in a `Template`. */
export const ENTITY = '<entity>'
const SERIAL = '<serial>'
export const MESSAGE_ID = `${SERIAL}-0000-4000-8000-000000000000`

const HEX_DIGITS = Buffer.from('0123456789abcdef')
const KEY_BYTES = 8
let serial = 0

/** Returns the key of an entity as eight hexadecimal digits. Consecutive numbers get scattered keys, as UUIDs would. */
export function keyOf(entity: number): string {
  const key = Buffer.allocUnsafe(KEY_BYTES)
  writeKey(key, 0, entity)
  return key.toString('latin1')
}

export function newMessageId(): string {
  return MESSAGE_ID.replace(SERIAL, keyOf(serial++))
}

/** An encoded request whose placeholders are overwritten for each use. */
export class Template {
  readonly #entities: number[]
  readonly #serials: number[]

  constructor(readonly bytes: Buffer) {
    const offsets = (text: string) =>
      [...bytes.toString('latin1').matchAll(new RegExp(text, 'g'))].map(match => match.index!)
    this.#entities = offsets(ENTITY)
    this.#serials = offsets(SERIAL)
  }

  /** Returns the request with new message ids, and with `entities` consecutive entities in rotation. It is valid until the next call. */
  fill(firstEntity = 0, entities = 1): Buffer {
    for (let i = 0; i < this.#entities.length; i++)
      writeKey(this.bytes, this.#entities[i]!, firstEntity + (i % entities))
    for (const at of this.#serials) writeKey(this.bytes, at, serial++)
    return this.bytes
  }
}

function writeKey(bytes: Buffer, at: number, value: number): void {
  // Multiplying by an odd number maps different 32-bit values to different keys.
  const scattered = Math.imul(value, 0x9e3779b1)
  for (let i = 0; i < KEY_BYTES; i++) bytes[at + i] = HEX_DIGITS[(scattered >>> (28 - 4 * i)) & 15]!
}
