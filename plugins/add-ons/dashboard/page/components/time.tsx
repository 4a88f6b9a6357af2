import { signal } from '@preact/signals'
import { formatDuration } from '../format.js'
import { liveState } from '../live.js'

const KEY = 'myelin.time'
const style = signal(localStorage.getItem(KEY) ?? 'local')

/**
 * Shows a timestamp in the user's preferred format, omitting the date if it is today. Set `isAbsolute` where a relative time would not fit
 * the sentence, such as after "since".
 */
export function Time({ ms, isAbsolute }: { ms: number; isAbsolute?: boolean }) {
  // Applications set the timestamps of their events, so the value may not be a valid date.
  if (!(Math.abs(ms) < Date.UTC(9999, 0))) return <span>{ms}</span>
  const nowMs = liveState.value!.nowMs
  const exact = new Date(ms).toISOString()
  const text = style.value === 'relative' && !isAbsolute ? relative(nowMs - ms) : absolute(ms, nowMs)
  return (
    <time dateTime={exact} title={exact}>
      {text}
    </time>
  )
}

export function TimeFormatSelect() {
  const choose = (value: string) => {
    style.value = value
    localStorage.setItem(KEY, value)
  }
  return (
    <select
      aria-label="Show times as"
      value={style.value}
      onChange={event => choose(event.currentTarget.value)}
    >
      <option value="local">Local time</option>
      <option value="utc">UTC</option>
      <option value="relative">Relative</option>
    </select>
  )
}

export function isUtc(): boolean {
  return style.value === 'utc'
}

/** Formats a timestamp in the selected time zone as a `datetime-local` input value, such as `2030-01-31T14:03:00`. */
export function toDateTimeInputValue(ms: number): string {
  const offsetMs = isUtc() ? 0 : new Date(ms).getTimezoneOffset() * 60_000
  return new Date(ms - offsetMs).toJSON()?.slice(0, -5) ?? ''
}

function absolute(ms: number, nowMs: number): string {
  const [day, time] = toDateTimeInputValue(ms).split('T')
  return `${toDateTimeInputValue(nowMs).startsWith(day!) ? '' : `${day} `}${time}${isUtc() ? ' UTC' : ''}`
}

function relative(ageMs: number): string {
  const text = formatDuration(Math.round(Math.abs(ageMs) / 1000) * 1000)
  return ageMs < -2000 ? `in ${text}` : `${text} ago`
}
