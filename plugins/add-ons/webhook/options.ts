import type { ContextConfig, PerContext } from '../../../src/plugin-api.js'

export const PROPERTIES: NonNullable<PerContext['config']> = [
  {
    name: 'url',
    type: 'string',
    required: true,
    doc: 'The http or https URL of the receiver. It is stored and shown in clear, so it must not contain a token.'
  },
  {
    name: 'signing-key',
    type: 'string',
    required: true,
    sensitive: true,
    doc: 'The key that signs the requests: whsec_ followed by at least 24 bytes in Base64. Several keys go on separate lines.'
  },
  {
    name: 'authorization',
    type: 'string',
    sensitive: true,
    doc: 'The value of the Authorization header, starting with Bearer or Basic.'
  },
  {
    name: 'types',
    type: 'list',
    doc: 'The event types to send. A trailing * matches any ending. By default, all events are sent.'
  },
  {
    name: 'from',
    type: 'string',
    default: 'tail',
    doc: 'Where the first activation starts: tail (the first event), head (new events only), or a position.'
  },
  {
    name: 'batch-size',
    type: 'int',
    default: 100,
    doc: 'The maximum number of events in a request, up to 1000.'
  },
  {
    name: 'body-size',
    type: 'dataSize',
    default: '100KB',
    doc: 'The maximum size of a request body, up to 16MB. A larger event is sent alone.'
  },
  {
    name: 'park-after',
    type: 'int',
    default: 0,
    doc: 'Park an event that the receiver refuses after this many attempts, up to 100, and continue with the next. With 0, it blocks the rest.'
  },
  { name: 'timeout', type: 'duration', default: '15s', doc: 'How long to wait for a response, up to 5m.' }
]

export type Options = ReturnType<typeof readOptions>

/** Throws if a property is invalid. No error quotes the URL, which may contain a password. */
export function readOptions(config: ContextConfig) {
  const url = URL.parse(config.string('url')!)
  if (url === null || !/^https?:$/.test(url.protocol)) throw new Error('url must be an http or https URL')
  if (url.username + url.password !== '')
    throw new Error('url is stored in clear, so it must not contain credentials. Set authorization instead')
  const from = config.string('from')!
  if (!/^(tail|head|\d{1,15})$/.test(from)) throw new Error('from must be tail, head or a position')
  const bounded = (name: string, max: number, range: string) => {
    const value = config.number(name)
    if (value < 1 || value > max) throw new Error(`${name} must be from ${range}`)
    return value
  }
  return {
    url,
    signingKey: config.string('signing-key')!,
    authorization: config.string('authorization'),
    types: config.list('types'),
    from: from === 'head' ? ('head' as const) : from === 'tail' ? 0 : Number(from),
    batchSize: bounded('batch-size', 1000, '1 to 1000'),
    bodyBytesMax: bounded('body-size', 16 * 2 ** 20, '1B to 16MB'),
    parkAfter: config.number('park-after') === 0 ? undefined : bounded('park-after', 100, '0 to 100'),
    timeoutMs: bounded('timeout', 300_000, '1ms to 5m')
  }
}
