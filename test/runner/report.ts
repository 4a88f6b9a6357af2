/** The results of one test file. */
export interface Report {
  readonly passed: number
  readonly failed: number
  /** Names of the skipped tests, with the reason. */
  readonly skipped: readonly string[]
  /** The failed assertions with their diagnostics, or else the ends of standard error and of the output. */
  readonly details: string
}

/** A test process prints this line once a file has passed, and it is ready for the next. */
export const END_OF_FILE = '# The test file has ended\n'

const DETAIL_CHARACTERS_MAX = 12_000
const OUTPUT_CHARACTERS_MAX = 3000

/** Counts the top-level tests in TAP output. A nonzero exit code or an incomplete plan counts as a failure. */
export function readReport(output: string, exitCode: number | null, errors = ''): Report {
  const results = output.match(/^(not )?ok \d+.*/gm) ?? []
  const ran = results.filter(line => !/# (SKIP|TODO)/i.test(line))
  const failed = ran.filter(line => line.startsWith('not')).length
  const isComplete = exitCode === 0 && /^1\.\.\d+/m.test(output)
  const failures = output.match(/^ *not ok \d+.*\n( +---\n[\s\S]*?^ +\.\.\.\n)?/gm)?.join('')
  // After a crash, tap reports only that the test is unfinished. The error is on standard error.
  const hasReason = failures !== undefined && !failures.includes('test unfinished')
  return {
    passed: ran.length - failed,
    failed: isComplete ? failed : Math.max(1, failed),
    skipped: output.match(/(?<=^(ok \d+ -|1\.\.0) ).*# (SKIP|TODO).*/gim) ?? [],
    details: hasReason
      ? failures.slice(0, DETAIL_CHARACTERS_MAX)
      : errors.slice(-DETAIL_CHARACTERS_MAX) + output.slice(-OUTPUT_CHARACTERS_MAX)
  }
}
