// A test file's path says when and how it runs.

/** Whether only `npm run test:all` runs the file, so that `npm test` finishes within two minutes on two cores. */
export function isSlow(file: string): boolean {
  return file.endsWith('.slow.test.ts') || runsAlone(file)
}

/** Whether the file may run in a process that other files use before and after it. One that measures or alters its process must not. */
export function sharesProcess(file: string): boolean {
  return !file.includes('.isolated.') && !runsAlone(file) && !runsInBackground(file)
}

/** Whether the file needs two cores to itself, because its clients must respond within the server's timeouts. Such files run last. */
export function runsAlone(file: string): boolean {
  // At full size, the floods of the cost fuzzer outlast those timeouts on a shared machine.
  const isFullCostFuzzer = process.env.CI_FULL === '1' && /^test\/hostile\/cost\/.*\.slow\./.test(file)
  return file.endsWith('.alone.test.ts') || isFullCostFuzzer
}

/** Whether the file is a long simulation. Running slowly cannot change its result, so it runs at the lowest priority, on idle CPU time. */
export function runsInBackground(file: string): boolean {
  return file.startsWith('test/simulation/') && isSlow(file)
}

/** Returns the files of a shard such as `2/4`. They are dealt out in turn, so that each shard gets its share of every directory. */
export function shareOf(files: readonly string[], shard: string): string[] {
  const [number = 0, count = 0] = shard.split('/').map(Number)
  if (!/^\d+\/\d+$/.test(shard) || number < 1 || number > count)
    throw new Error(`--shard must look like 2/4, got ${shard}`)
  return files.filter((_, index) => index % count === number - 1)
}
