/** Polls a condition until it holds. Rejects after `deadlineMs`, with `what` in the error message. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  deadlineMs = 60_000
): Promise<void> {
  const endMs = performance.now() + deadlineMs
  while (!(await condition())) {
    if (performance.now() > endMs) throw new Error(`timed out after ${deadlineMs} ms waiting until: ${what}`)
    await new Promise(resolve => setTimeout(resolve, 50))
  }
}
