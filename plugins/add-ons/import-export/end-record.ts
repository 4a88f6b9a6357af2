/** The last line of an export, which proves that no event before it is missing. */

/** Allows the white space that other JSON tools add. */
const END_RECORD = /^\s*\{\s*"end"\s*:\s*\{\s*"events"\s*:\s*(\d+)\s*\}\s*\}\s*$/
const END_RECORD_BYTES_MAX = 64

/** Returns the record with its line break. */
export function formatEndRecord(events: number): string {
  return `${JSON.stringify({ end: { events } })}\n`
}

/** Returns the number of events that the record counts, or undefined if the line is anything else. */
export function parseEndRecord(line: Buffer): number | undefined {
  const match = line.length <= END_RECORD_BYTES_MAX && END_RECORD.exec(line.toString())
  return match ? Number(match[1]) : undefined
}
