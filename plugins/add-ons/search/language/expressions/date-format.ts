const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const MONTHS = 'January February March April May June July August September October November December'.split(
  ' '
)
const DAYS = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')

/** Renders one pattern letter. `time` is shifted so that its UTC fields give the zone's local time. Numbers are padded to `width`. */
type Field = (time: Date, width: number, offsetMinutes: number) => number | string

const month: Field = (time, width) =>
  width < 3 ? time.getUTCMonth() + 1 : named(MONTHS[time.getUTCMonth()]!, width)

const FIELDS: Readonly<Record<string, Field>> = {
  G: time => (time.getUTCFullYear() > 0 ? 'AD' : 'BC'),
  y: year,
  Y: (time, width) => year(thursdayOf(time), width),
  M: month,
  L: month,
  w: time => Math.ceil(dayOfYear(thursdayOf(time)) / 7),
  W: time => Math.ceil((time.getUTCDate() + 4 - weekday(time)) / 7),
  D: dayOfYear,
  d: time => time.getUTCDate(),
  F: time => Math.ceil(time.getUTCDate() / 7),
  E: (time, width) => named(DAYS[time.getUTCDay()]!, width),
  u: weekday,
  a: time => (time.getUTCHours() < 12 ? 'AM' : 'PM'),
  H: time => time.getUTCHours(),
  k: time => time.getUTCHours() || 24,
  K: time => time.getUTCHours() % 12,
  h: time => time.getUTCHours() % 12 || 12,
  m: time => time.getUTCMinutes(),
  s: time => time.getUTCSeconds(),
  S: time => time.getUTCMilliseconds(),
  z: (_time, _width, offset) => (offset === 0 ? 'UTC' : `GMT${offsetText(offset, 3)}`),
  Z: (_time, _width, offset) => offsetText(offset, 2),
  X: (_time, width, offset) => (offset === 0 ? 'Z' : offsetText(offset, width))
}

/** Returns a formatter for a Java SimpleDateFormat pattern, with English names and ISO 8601 weeks. The zone defaults to the server's. */
export function dateFormat(pattern = 'yyyy-MM-dd HH:mm:ss', zone?: string): (epochMs: number) => string {
  const offsetAt = zoneOffset(zone)
  const fields = (pattern.match(/'(''|[^'])*'|([A-Za-z])\2*|./gs) ?? []).map(compileField)
  return epochMs => {
    const offset = offsetAt(epochMs)
    const time = new Date(epochMs + offset * MINUTE_MS)
    return fields.map(render => render(time, offset)).join('')
  }
}

function compileField(text: string): (time: Date, offsetMinutes: number) => string {
  if (text.startsWith("'")) return () => text.slice(1, -1).replaceAll("''", "'") || "'"
  if (!/[A-Za-z]/.test(text)) return () => text
  const field = FIELDS[text[0]!]
  if (field === undefined)
    throw new Error(
      `expected one of the letters ${Object.keys(FIELDS).join('')} in the pattern, but found ${text}`
    )
  return (time, offset) => {
    const value = field(time, text.length, offset)
    return typeof value === 'number' ? padded(value, text.length) : value
  }
}

/** Returns a function that gives the zone's UTC offset, in minutes, at a point in time. */
function zoneOffset(zone: string | undefined): (epochMs: number) => number {
  if (zone === undefined) return epochMs => -new Date(epochMs).getTimezoneOffset()
  const fixed = parseOffset(zone)
  if (fixed !== undefined) return () => fixed
  const format = new Intl.DateTimeFormat('en-US', { timeZone: zone, timeZoneName: 'longOffset' })
  return epochMs => parseOffset(format.format(epochMs).split(' ').at(-1)!) ?? 0
}

function parseOffset(text: string): number | undefined {
  const [, sign, hours, minutes = 0] = /^(?:GMT|UTC)?([+-])(\d\d?):?(\d\d)?/.exec(text) ?? []
  return sign === undefined ? undefined : (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes))
}

function offsetText(minutes: number, width: number): string {
  const hours = (minutes < 0 ? '-' : '+') + padded(Math.floor(Math.abs(minutes) / 60), 2)
  return width === 1 ? hours : hours + (width === 2 ? '' : ':') + padded(Math.abs(minutes) % 60, 2)
}

function year(time: Date, width: number): number {
  return width === 2 ? time.getUTCFullYear() % 100 : time.getUTCFullYear()
}

function dayOfYear(time: Date): number {
  return Math.floor((time.getTime() - Date.UTC(time.getUTCFullYear(), 0)) / DAY_MS) + 1
}

function weekday(time: Date): number {
  return time.getUTCDay() || 7
}

/** In ISO 8601, a week belongs to the year that contains its Thursday. */
const thursdayOf = (time: Date) => new Date(time.getTime() + (4 - weekday(time)) * DAY_MS)
const named = (name: string, width: number) => (width > 3 ? name : name.slice(0, 3))
const padded = (value: number, width: number) => String(value).padStart(width, '0')
