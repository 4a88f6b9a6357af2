const DAY_MS = 86_400_000

/** Returns the time `amount` units before `nowMs`. */
type TimeUnit = (nowMs: number, amount: number) => number

const SPELLINGS: Readonly<Record<string, TimeUnit>> = {
  'sec second': (nowMs, amount) => nowMs - amount * 1000,
  'min minute': (nowMs, amount) => nowMs - amount * 60_000,
  'hr hour': (nowMs, amount) => nowMs - amount * 3_600_000,
  day: (nowMs, amount) => nowMs - amount * DAY_MS,
  'wk week': (nowMs, amount) => nowMs - Math.trunc(7 * amount) * DAY_MS,
  'mo mon month': (nowMs, amount) => monthsBefore(nowMs, Math.trunc(amount)),
  'yr year': (nowMs, amount) => monthsBefore(nowMs, 12 * Math.trunc(amount))
}

/** Looks up the unit of a time window such as `last 2 hours`, singular or plural. Returns undefined for an unknown unit. */
export function timeUnit(word: string): TimeUnit | undefined {
  const singular = word.toLowerCase().replace(/s$/, '')
  return Object.entries(SPELLINGS).find(([names]) => names.split(' ').includes(singular))?.[1]
}

function monthsBefore(nowMs: number, months: number): number {
  const date = new Date(nowMs)
  const day = date.getDate()
  date.setMonth(date.getMonth() - months)
  // One month before March 31 is the last day of February.
  if (date.getDate() !== day) date.setDate(0)
  return Number.isNaN(date.getTime()) ? -months * Number.POSITIVE_INFINITY : date.getTime()
}
