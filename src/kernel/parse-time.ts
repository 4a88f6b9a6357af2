const TIME = /^((?:\d{4}|[+-]\d{6})-\d\d-(\d\d))[T ]\d\d:\d\d(:\d\d(\.\d{1,9})?)?(Z|[+-]\d\d:?\d\d)$/

/**
 * Parses an ISO 8601 time with a time zone, such as `2026-03-01T14:30:00Z` or `2026-03-01 15:30+01:00`. Returns milliseconds since the
 * epoch, or undefined if the text has another format or the date does not exist.
 */
export function parseTime(text: string): number | undefined {
  const [, date, day] = TIME.exec(text) ?? []
  // `Date.parse` turns February 30 into a day in March.
  if (new Date(`${date}T00:00Z`).getUTCDate() !== Number(day)) return undefined
  const instantMs = Date.parse(text.replace(' ', 'T'))
  return Number.isNaN(instantMs) ? undefined : instantMs
}
