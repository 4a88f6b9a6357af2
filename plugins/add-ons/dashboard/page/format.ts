/** Placeholder for an unknown value. */
export const NO_VALUE = '–'

const wholeFormat = new Intl.NumberFormat('en', { maximumFractionDigits: 0 })
const smallFormat = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 })

export function formatNumber(value: number | undefined): string {
  return value === undefined ? NO_VALUE : (value < 10 ? smallFormat : wholeFormat).format(value)
}

/** Formats a number with a noun, such as "1 node" or "3 nodes". */
export function formatCount(value: number, noun: string, plural = `${noun}s`): string {
  return `${formatNumber(value)} ${value === 1 ? noun : plural}`
}

export function formatBytes(value: number | undefined): string {
  if (value === undefined) return NO_VALUE
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, value)) / 10))
  return `${formatNumber(value / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

export function formatDuration(ms: number | undefined): string {
  if (ms === undefined) return NO_VALUE
  if (ms > 0 && ms < 1000) return `${formatNumber(ms)} ms`
  if (ms < 120_000) return `${formatNumber(Math.max(0, ms) / 1000)} s`
  const minutes = Math.floor(ms / 60_000)
  if (minutes < 120) return `${minutes} min`
  return minutes < 2880 ? `${Math.floor(minutes / 60)} h` : `${formatNumber(Math.floor(minutes / 1440))} days`
}

/** Formats a role for display: `ACTIVE_BACKUP` becomes `Active backup`. */
export function roleName(role: string): string {
  return role.charAt(0) + role.slice(1).toLowerCase().replaceAll('_', ' ')
}

export function formatPercent(share: number, total: number): string {
  return total === 0 ? NO_VALUE : `${Math.floor((100 * share) / total)}%`
}

export function formatAddress(host: string, port: number): string {
  return host.includes(':') && !host.startsWith('[') ? `[${host}]:${port}` : `${host}:${port}`
}

/** Formats an object as `key=value` pairs. */
export function formatPairs(values: Readonly<Record<string, string>>, separator = ', '): string {
  return Object.entries(values)
    .map(([key, value]) => `${key}=${value}`)
    .join(separator)
}

/** Lists up to five distinct names, followed by "and N more". */
export function formatNames(all: readonly string[]): string {
  const distinct = [...new Set(all)]
  const more = distinct.length > 5 ? ` and ${distinct.length - 5} more` : ''
  return distinct.slice(0, 5).join(', ') + more || NO_VALUE
}

export function shorten(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text
}
