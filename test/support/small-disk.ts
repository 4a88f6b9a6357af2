import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { EventClient } from './event-client.js'

/** Mounts a small tmpfs and returns its path, or undefined if this user is not allowed to mount one. */
export function mountSmallDisk(megabytes: number): string | undefined {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-disk-'))
  const mounted = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', directory])
  if (mounted.status === 0) return directory
  rmSync(directory, { recursive: true })
  return undefined
}

export function unmount(disk: string): void {
  spawnSync('umount', ['-l', disk])
  rmSync(disk, { recursive: true, force: true })
}

/** Appends transactions, numbered from `from`, until one is rejected. */
export async function fillDisk(
  client: EventClient,
  from: number
): Promise<{ stored: number; refusal: string }> {
  for (let stored = from; ; stored++) {
    try {
      await client.append(`filler-${stored}`, 0, 10, 50_000)
    } catch (error) {
      return { stored, refusal: (error as Error).message }
    }
  }
}
