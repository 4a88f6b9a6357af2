const INTERVAL_MS = 5000

/** Returns a function that takes the bytes done and their total, and prints a whole line every few seconds, which also suits a log. */
export function progressPrinter(print: (text: string) => void, now = () => performance.now()) {
  const startedMs = now()
  let printedMs = startedMs
  return (bytes: number, totalBytes: number): void => {
    if (now() - printedMs < INTERVAL_MS) return
    printedMs = now()
    const bytesPerSecond = (1000 * bytes) / (printedMs - startedMs)
    const seconds = Math.ceil((totalBytes - bytes) / bytesPerSecond)
    const left = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`
    const megabytes = (count: number) => (count / 1e6).toFixed(0)
    print(
      `Restored ${megabytes(bytes)} of ${megabytes(totalBytes)} MB (${Math.floor((100 * bytes) / totalBytes)}%) at ${megabytes(bytesPerSecond)} MB/s, about ${left} left`
    )
  }
}
