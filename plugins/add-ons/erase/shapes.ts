/**
 * The default masks of single values. Each has the shape of its value, so that a typed field still loads, and keeps nothing of it but its
 * format. Each mask is its own mask, so that a repeated erasure changes nothing.
 */
import { isIPv4, isIPv6 } from 'node:net'

const EMAIL = 'erased@example.invalid'
const TELEPHONE = '+10000000000'
/** No value with a shape is longer, except for a URI. It bounds the cost of the patterns. */
const SHAPE_LENGTH_MAX = 400

const OFFSET = '[+-]\\d\\d(?::?\\d\\d){0,2}'
const TIME = `\\d\\d?:\\d\\d(?::\\d\\d(?:[.,]\\d+)?)?(?:Z| ?${OFFSET}| [A-Z]{3,5})?(?:\\[[\\w/+:-]+\\])?`
const MONTH =
  '(?:Jan(?:uary)?|Feb(?:ruary)?|Mar(?:ch)?|Apr(?:il)?|May|June?|July?|Aug(?:ust)?|Sep(?:t|tember)?|Oct(?:ober)?|Nov(?:ember)?|Dec(?:ember)?)'
const YEAR = '(?:19|20)\\d\\d'
const DAY = '(?:0[1-9]|[12]\\d|3[01])'
const ISO_DATE = '(?:\\d{4}|[+-]\\d{4,9})([-/])\\d\\d\\1\\d\\d'

/** The first pattern that matches decides. */
const SHAPES: readonly (readonly [pattern: string, mask: string | ((match: RegExpExecArray) => string)])[] = [
  // A UUID keeps its version, which a schema may require.
  [
    '[\\da-fA-F]{8}-[\\da-fA-F]{4}-([1-8])[\\da-fA-F]{3}-[89abAB][\\da-fA-F]{3}-[\\da-fA-F]{12}',
    ([, version]) => `00000000-0000-${version}000-8000-000000000000`
  ],
  // Other UUIDs, MAC addresses, object ids, hashes and ULIDs.
  [
    '[\\da-fA-F]{8}(-[\\da-fA-F]{4}){3}-[\\da-fA-F]{12}|[\\da-fA-F]{2}([:-][\\da-fA-F]{2}){5}',
    ([text]) => text.replace(/\w/g, '0')
  ],
  [
    '[\\da-fA-F]{24}|[\\da-fA-F]{32}|[\\da-fA-F]{40}|[\\da-fA-F]{64}|[0-7][\\dA-HJKMNP-TV-Z]{25}',
    ([text]) => '0'.repeat(text.length)
  ],
  // Sixteen bytes in Base64, such as XStream's IPv6 address.
  ['[A-Za-z\\d+/]{21}[AQgw]==', `${'A'.repeat(22)}==`],
  [
    `${ISO_DATE}(?:([T ])(${TIME}))?`,
    ([, dash, t = '', time = '']) => `1970${dash}01${dash}01${t}${midnight(time)}`
  ],
  [
    `\\d\\d?([-/.])\\d\\d?\\1\\d{4}(?:( )(${TIME}))?`,
    ([, dot, space = '', time = '']) => `01${dot}01${dot}1970${space}${midnight(time)}`
  ],
  // May is the only month whose name fits both the short and the long format.
  [
    `((?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)(\\w*day)?, )?(\\d\\d?[ -]${MONTH}[ -]|${MONTH} \\d\\d?,? )\\d{4}(?:(,? )(${TIME}))?`,
    ([, weekday, long, date, space = '', time = '']) =>
      `${weekday ? (long ? 'Friday, ' : 'Fri, ') : ''}${date!.replace(/\d+/, '01').replace(/[a-z]+/i, 'May')}1970${space}${midnight(time)}`
  ],
  [`${YEAR}(0[1-9]|1[0-2])${DAY}(\\d{6})?`, ([text]) => '19700101'.padEnd(text.length, '0')],
  // Either the day or the month comes first. The mask has no leading zero, because XStream would read a number with one as octal.
  [`${DAY}${DAY}${YEAR}`, '10101970'],
  ['\\d{4}-(0[1-9]|1[0-2])', '1970-01'],
  ['--\\d\\d-\\d\\d', '--01-01'],
  [TIME, ([time]) => midnight(time)],
  ['[+-]\\d\\d:\\d\\d', '+00:00'],
  ['(UTC|GMT)([+-][\\d:]+)?|[CE]ET', 'UTC'],
  ['-?P(-?\\d+[YMWD])*T(-?[\\d.]+[HMS])+', 'PT0S'],
  ['-?P(-?\\d+[YMWD])+', 'P0D'],
  // A telephone number (E.164).
  ['\\+[1-9]\\d{6,14}', TELEPHONE],
  ['[+-]?\\d+\\.\\d\\d', '0.00'],
  ['[+-]?\\d+(\\.\\d+)?([eE][+-]?\\d+)?|NaN|-?Infinity', '0'],
  ['true|false', 'false'],
  ['mailto:\\S+', `mailto:${EMAIL}`],
  ['[^\\s@:/]+@[^\\s@:/]+', EMAIL]
]
const PATTERNS = SHAPES.map(([pattern, mask]) => [new RegExp(`^(?:${pattern})$`), mask] as const)

/** Returns the mask of a string, which is empty unless the string has a known shape. */
export function maskText(padded: string): string {
  const text = padded.trim()
  if (text.length > SHAPE_LENGTH_MAX) return maskUri(text) ?? ''
  for (const [pattern, mask] of PATTERNS) {
    const match = pattern.exec(text)
    if (match !== null) return typeof mask === 'string' ? mask : mask(match)
  }
  return maskUri(text) ?? maskAddress(text) ?? (isZoneId(text) ? 'UTC' : '')
}

/**
 * Returns the masks of the numbers in an array that is one value, or undefined if it is a list. Jackson writes dates and times as up to seven
 * numbers, such as `[1990, 5, 17]`, and coordinates look the same.
 */
export function maskNumbers(numbers: readonly string[]): string[] | undefined {
  if (numbers.length < 2 || numbers.length > 7) return undefined
  const isDate = /^\d{4},([1-9]|1[0-2])(,([1-9]|[12]\d|3[01])(,|$)|$)/.test(numbers.join())
  return numbers.map((_, i) => (isDate ? ['1970', '1', '1'][i] : undefined) ?? '0')
}

/** Returns whether a mask is that of an email address or a telephone number. */
export function isContactMask(mask: string): boolean {
  return mask === EMAIL || mask === TELEPHONE
}

/** Returns whether a string may be the constant of an enum, for which only the application knows a valid mask. */
export function isConstantLike(text: string): boolean {
  return (
    text.length <= SHAPE_LENGTH_MAX &&
    /^[A-Z]+(\d\d?[A-Z]*)?(_[A-Z\d]+)*$/.test(text) &&
    maskText(text) === ''
  )
}

/** The precision stays, because a parser may expect it. The zone does not, because it tells where the person was. */
function midnight(time: string): string {
  return time
    .replace(/\[.*/, '[UTC]')
    .replace(/ (?!GMT)[A-Z]+/, ' UTC')
    .replace(/\d/g, '0')
    .replace(/^0:/, '00:')
    .replace('-', '+')
}

/** A word in capitals, such as `ART` or `WET`, is more often the constant of an enum. */
function isZoneId(text: string): boolean {
  if (!/^[A-Z][\w/+-]+$/.test(text) || /^[A-Z]+$/.test(text)) return false
  try {
    return Boolean(new Intl.DateTimeFormat('en', { timeZone: text }))
  } catch {
    return false
  }
}

function maskUri(text: string): string | undefined {
  const [, scheme, opaque] =
    /^(?:([a-z][a-z\d+.-]{0,15}):\/\/|(urn|tel|data|file|geo|sip):)\S+$/i.exec(text) ?? []
  if (scheme !== undefined) return `${scheme}://example.invalid/`
  return opaque && `${opaque}:${opaque === 'file' ? '/erased' : 'erased:0'}`
}

/** An IP address may have a port or a prefix length. */
function maskAddress(text: string): string | undefined {
  const [, v4 = '', separator] = /^([\d.]+)(?:([:/])\d+)?$/.exec(text) ?? []
  if (isIPv4(v4)) return separator ? `0.0.0.0${separator}0` : '0.0.0.0'
  if (isIPv6(/^\[(.*)\]:\d+$/.exec(text)?.[1] ?? '')) return '[::]:0'
  return isIPv6(text.replace(/\/\d+$/, '')) ? (text.includes('/') ? '::/0' : '::') : undefined
}
