import { statSync, writeFileSync } from 'node:fs'

const DAY_MS = 86_400_000

/**
 * Returns environment variables that start a server's clock one day after the saved directory was last modified. This makes due scheduled
 * events and expired events independent of the date of the test run.
 */
export function clockOneDayAfter(saved: string): Record<string, string> {
  const offsetMs = Math.round(statSync(saved).mtimeMs) + DAY_MS - Date.now()
  const preload = `${saved}-clock.cjs`
  writeFileSync(preload, `const { now } = Date; Date.now = () => now() + ${offsetMs}`)
  return { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` }
}
