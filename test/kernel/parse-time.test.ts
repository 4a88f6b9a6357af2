import t from 'tap'
import { parseTime } from '../../src/kernel/index.js'

t.test('parses a time with a time zone', async t => {
  for (const text of [
    '2026-03-01T14:30Z',
    '2026-03-01 15:30+01:00',
    '2026-03-01T09:30:00-0500',
    '2026-03-01T14:30:00.000999999Z'
  ])
    t.equal(parseTime(text), Date.UTC(2026, 2, 1, 14, 30), text)
  for (const instantMs of [Date.UTC(2028, 1, 29), -8.64e15, 8.64e15])
    t.equal(parseTime(new Date(instantMs).toISOString()), instantMs)
})

t.test('rejects a time that is ambiguous or does not exist', async t => {
  for (const text of ['', '2026-03-01', '2026-03-01T14:30', '2026-02-30T00:00Z', '2026-03-01T25:00Z'])
    t.equal(parseTime(text), undefined, text)
})
