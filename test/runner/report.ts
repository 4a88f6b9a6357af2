/** The results of one test file. */
export interface Report {
  readonly passed: number
  readonly failed: number
  /** Names of the skipped tests, with the reason. */
  readonly skipped: readonly string[]
  /** The failed assertions with their diagnostics, or the tail of the output if the process failed without a failing assertion. */
  readonly details: string
}

const DETAIL_CHARACTERS_MAX = 12_000

/** Counts the top-level tests in TAP output. A nonzero exit code or an incomplete plan counts as a failure. */
export function readReport(output: string, exitCode: number | null): Report {
  const results = output.match(/^(not )?ok \d+.*/gm) ?? []
  const ran = results.filter(line => !/# (SKIP|TODO)/i.test(line))
  const failed = ran.filter(line => line.startsWith('not')).length
  const isComplete = exitCode === 0 && /^1\.\.\d+/m.test(output)
  const failures = output.match(/^ *not ok \d+.*\n( +---\n[\s\S]*?^ +\.\.\.\n)?/gm)?.join('')
  // After a crash, tap reports only that the test is unfinished. The error is at the end of the output.
  const hasReason = failures !== undefined && !failures.includes('test unfinished')
  return {
    passed: ran.length - failed,
    failed: isComplete ? failed : Math.max(1, failed),
    skipped: output.match(/(?<=^(ok \d+ -|1\.\.0) ).*# (SKIP|TODO).*/gim) ?? [],
    details: hasReason ? failures.slice(0, DETAIL_CHARACTERS_MAX) : output.slice(-DETAIL_CHARACTERS_MAX)
  }
}
