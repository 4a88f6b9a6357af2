import { chownSync, lchownSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'

const NOBODY = 65_534
const IS_ROOT = process.geteuid?.() === 0

/** Creates a temporary directory for `unprivileged`. It is removed after the test, which must first restore any permissions it changed. */
export function unprivilegedDirectory(t: Test): string {
  // Both the checkout and TMPDIR may be under a directory that only root can enter.
  const directory = mkdtempSync(join(IS_ROOT ? '/tmp' : tmpdir(), 'myelin-unprivileged-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  return directory
}

/**
 * Runs an action as an unprivileged user who owns everything in an `unprivilegedDirectory`, because file permissions do not apply to root.
 * The action may be unable to read other files, including modules that are not loaded yet.
 */
export async function unprivileged<T>(directory: string, action: () => T | Promise<T>): Promise<T> {
  if (!IS_ROOT) return action()
  chownSync(directory, NOBODY, NOBODY)
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' }))
    lchownSync(join(directory, name), NOBODY, NOBODY)
  process.seteuid!(NOBODY)
  try {
    return await action()
  } finally {
    process.seteuid!(0)
  }
}
