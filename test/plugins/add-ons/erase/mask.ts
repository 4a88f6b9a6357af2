import { parseField } from '../../../../plugins/add-ons/erase/fields.js'
import { maskEvent } from '../../../../plugins/add-ons/erase/masking.js'
import { Event } from '../../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage, readEventContent } from '../../../../src/wire/index.js'

export function eventOf(data: string | Buffer, metaData: Event['metaData'] = {}): Buffer {
  return encodeMessage(Event, {
    ...decodeMessage(Event, Buffer.alloc(0)),
    payload: { type: 'a.Api$Joined', revision: '1', data: Buffer.from(data) },
    metaData
  })
}

/** Returns the masked payload, or undefined if it cannot be read. Throws if masking it again would change it. */
export function mask(payload: string | Buffer, ...texts: string[]): string | undefined {
  const [event, fields] = [eventOf(payload), texts.map(parseField)]
  const masked = maskEvent(event, fields)
  if (masked === undefined) return undefined
  const text = readEventContent(masked.event ?? event).event.payload!.data.toString()
  const again = maskEvent(eventOf(text), fields)
  if (again === undefined || again.event !== undefined) throw new Error(`${text} is not stable`)
  return text
}
