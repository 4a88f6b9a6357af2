import { spawnSync } from 'node:child_process'
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { fillDisk, mountSmallDisk, unmount } from '../support/small-disk.js'
import { until } from '../support/until.js'

const disk = mountSmallDisk(96)

t.test(
  'on a full disk, a node rejects appends with a clear error, serves reads, and accepts appends again once there is space',
  { skip: disk === undefined ? 'mounting a small disk requires root' : false, timeout: 180_000 },
  async t => {
    t.teardown(() => unmount(disk!))
    const properties = {
      'myelin.journal.segment-size': '4MB',
      'myelin.journal.reserve-size': '2MB',
      'myelin.storage.free-bytes-min': '16MB',
      'axoniq.axonserver.event.segment-size': '4MB'
    }
    const server = await ServerProcess.start({ directory: disk!, properties })
    t.teardown(() => server.stop('SIGKILL'))
    const client = new EventClient(server.address)
    t.teardown(() => client.close())

    // A checkpoint may free some space in the meantime, in which case the disk is filled again.
    let stored = 0
    let status = 'UP'
    for (const endMs = Date.now() + 20_000; status !== 'WARN' && Date.now() < endMs;) {
      const filled = await fillDisk(client, stored)
      t.match(filled.refusal, /AXONIQ-9100.*(full|free)/s, 'the error says what is wrong')
      t.notMatch(filled.refusal, /outcome unknown/, 'the error does not leave the outcome in doubt')
      stored = filled.stored
      const health = await fetch(`${server.url}/actuator/health/localEventStore`)
      status = ((await health.json()) as { status: string }).status
    }
    t.equal(status, 'WARN', 'health reports the full disk')
    t.ok(stored > 20, `${stored} transactions fit on the disk`)
    t.equal((await client.read(stored * 10)).length, stored * 10, 'reads still work')

    let accepted = 0
    await t.test('reads still work when another program fills the rest of the disk', async t => {
      const ballast = join(disk!, 'ballast')
      // If a checkpoint has just freed some space, the node accepts appends until it measures the free space again.
      await until('an append is rejected', async () => {
        fillFreeSpace(ballast)
        try {
          await client.append('more', accepted, 1)
          accepted++
          return false
        } catch {
          return true
        }
      })
      t.equal((await client.read(10)).length, 10)
      rmSync(ballast)
    })

    spawnSync('mount', ['-o', 'remount,size=400m', disk!])
    const deadlineMs = Date.now() + 30_000
    for (;;) {
      try {
        await client.append('again', 0, 1)
        break
      } catch (error) {
        if (Date.now() > deadlineMs) throw error
        await new Promise(resolve => setTimeout(resolve, 100))
      }
    }
    const last = await client.lastToken()
    t.equal(last, stored * 10 + accepted)
    client.close()
    t.equal(await server.stop(), 0)
    const second = await ServerProcess.start({ directory: disk!, properties })
    const again = new EventClient(second.address)
    t.equal(await again.lastToken(), last)
    t.equal((await again.read(last + 1)).length, last + 1)
    again.close()
    await second.stop()
  }
)

function fillFreeSpace(path: string): void {
  const file = openSync(path, 'a')
  const chunk = Buffer.alloc(64 * 1024, 1)
  try {
    for (;;) writeSync(file, chunk)
  } catch {
    // The disk is full.
  } finally {
    closeSync(file)
  }
}
