import t from 'tap'
import { runInProcess } from '../../../support/command-line.js'
import { becomes } from '../../../support/retry.js'
import { testServer } from '../../../support/test-server.js'

t.test('an import copies the pause of a stream, and loses no parked event unless it is told to', async t => {
  const source = await testServer(t)
  const target = await testServer(t)
  const copy = (from: typeof source, to: typeof source, ...more: string[]) =>
    runInProcess(['import', '--from', from.address, '-S', to.url, '-c', 'default', ...more])
  await source.client.events.append([{ type: 'Poison' }])
  const stop = new AbortController()
  const subscription = source.client.events.subscribe('mail', () => Promise.reject(new Error('boom')), {
    parkWhen: () => true,
    signal: stop.signal
  })
  await becomes('it is parked', () => source.run('streams'), /running +1/)
  stop.abort()
  await subscription
  await source.run('streams', 'pause', 'mail')

  t.match(await copy(source, target), { exitCode: 1, errors: /mail has parked events.*tokens: 0\)/ })
  t.match(await copy(source, target, '--allow-incomplete'), { exitCode: 0, output: /mail is paused/ })
  t.match(await target.run('streams'), /paused +0/)

  await target.run('streams', 'resize', 'mail', '--segments', '2', '--policy', 'SequentialPolicy')
  t.match(await copy(target, source), { exitCode: 1, errors: /left as it is.*parked events in the target/ })
  t.match(await source.run('streams'), /paused +1/)

  await source.run('streams', 'discard', 'mail', '--yes')
  t.match(await copy(source, target), { exitCode: 0 })
  await source.run('streams', 'resume', 'mail')
  await copy(source, target)
  t.match(await target.run('streams'), /no client/)
})
