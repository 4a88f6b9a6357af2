import t from 'tap'
import { StatusLine } from '../../src/cli/output.js'
import { Progress } from '../../src/cli/progress.js'

t.test('progress shows the rate and the time left, without counting the work of an earlier run', async t => {
  let nowMs = 0
  const shown: string[] = []
  const progress = new Progress(
    { showStatus: status => shown.push(status) },
    'Copying',
    'events',
    () => nowMs
  )
  for (const [atMs, done] of [
    [0, 500_000],
    [100, 500_010],
    [1000, 502_000]
  ] as const) {
    nowMs = atMs
    progress.update(done, 1_000_000)
  }
  t.same(shown, [
    'Copying: 500,000 of 1,000,000 events (50 %)',
    'Copying: 502,000 of 1,000,000 events (50 %), 2,000/s, 4 min left'
  ])
})

t.test('a status replaces the previous one on a terminal, and is an occasional line in a log', async t => {
  const written = (stream: { isTTY?: boolean; columns?: number }) => {
    let [nowMs, output] = [0, '']
    const line = new StatusLine(
      text => (output += text),
      stream,
      () => nowMs
    )
    for (const status of ['first', 'second', 'third']) {
      nowMs += 3000
      line.show(status)
    }
    line.clear()
    return output
  }
  t.equal(written({}), 'second\n')
  t.equal(written({ isTTY: true, columns: 6 }).replaceAll('\r\x1b[K', '|'), '|first|secon|third|')
})
