/** Formats a time as ISO 8601 in UTC, to the second. */
export function formatTime(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+/, '')
}

/** Names a backup after its time and node. Colons are not allowed on every file system, and nodes may share a volume. */
export function backupName(atMs: number, node: string): string {
  return `${formatTime(atMs).replaceAll(':', '')}-${node.replace(/[^\w.-]/g, '_')}`
}
