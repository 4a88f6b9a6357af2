import t from 'tap'
import { DiskGuard } from '../../src/eventstore/replica/disk-guard.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import type { FileSystem } from '../../src/storage/index.js'
import { eventually } from '../plugins/grpc/fixture.js'

t.test('does not poll an unresponsive disk again until it has responded', async t => {
  const clock = new ManualClock()
  const responders: ((freeBytes: number) => void)[] = []
  const fs = {
    freeBytes: () => new Promise<number>(resolve => responders.push(resolve))
  } as unknown as FileSystem
  const guard = new DiskGuard({ fs, clock, log: silentLogger, directories: ['/events'], freeBytesMin: 100 })
  const starting = guard.start()
  responders[0]!(1000)
  await starting
  for (let second = 0; second < 10; second++) clock.advance(1000)
  t.equal(responders.length, 2)
  responders[1]!(50)
  await eventually(() => guard.refusal !== undefined, 'the response takes effect')
  t.match(guard.refusal, /50 bytes free/)
  clock.advance(1000)
  t.equal(responders.length, 3)
  guard.stop()
})
