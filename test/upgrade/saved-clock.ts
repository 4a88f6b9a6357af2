import { statSync, writeFileSync } from 'node:fs'

const DAY_MS = 86_400_000

/**
 * The environment of a server whose clock starts one day after this saved directory was last changed. Which scheduled events are due, and
 * which events have expired, then does not depend on the date of the test run.
 */
export function clockOneDayAfter(saved: string): Record<string, string> {
  const offsetMs = Math.round(statSync(saved).mtimeMs) + DAY_MS - Date.now()
  const preload = `${saved}-clock.cjs`
  writeFileSync(preload, `const { now } = Date; Date.now = () => now() + ${offsetMs}`)
  return { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` }
}
