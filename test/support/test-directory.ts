import type { Test } from 'tap'

/**
 * Like `t.testdir`, but the directory is removed only after the test's teardown hooks have run. tap otherwise removes it first, which fails
 * if a server that a hook stops is still writing to it.
 */
export function testDirectory(
  t: Pick<Test, 'teardown' | 'testdir'>,
  content?: Parameters<Test['testdir']>[0]
): string {
  // tap runs the two steps in the order in which each was first requested.
  t.teardown(() => {})
  return t.testdir(content)
}
