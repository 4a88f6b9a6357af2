/** Formats a time as ISO 8601 in UTC, to the second. */
export function formatTime(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+/, '')
}
