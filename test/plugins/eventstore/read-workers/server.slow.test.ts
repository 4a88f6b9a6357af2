import t from 'tap'
import { defaultWorkersMax } from '../../../../plugins/eventstore/read-workers/index.js'
import { MIB } from '../../../support/admission.js'
import { EventClient } from '../../../support/event-client.js'
import { ServerProcess } from '../../../support/server-process.js'
import { until } from '../../../support/until.js'

t.test('the number of workers follows the cores, within a quarter of the memory', async t => {
  t.same(
    [1, 2, 4, 16].map(cores => defaultWorkersMax(cores, 400 * MIB)),
    [1, 1, 3, 6]
  )
  t.same([defaultWorkersMax(16, 2048 * MIB), defaultWorkersMax(16, 32 * MIB)], [15, 0])
})

for (const workers of [2, 0])
  t.test(`a server with at most ${workers} read workers replays its files, and stops cleanly`, async t => {
    const properties = { 'myelin.event.tail-cache-size': '0', 'myelin.event.read-workers': `${workers}` }
    const server = await ServerProcess.start({ properties })
    const client = new EventClient(server.address)
    t.teardown(async () => {
      client.close()
      await server.stop()
      await server.remove()
    })
    const metric = async (name: string, label = '') => {
      const lines = (await (await fetch(`${server.url}/actuator/prometheus?diagnostic=true`)).text()).split(
        '\n'
      )
      return Number(
        lines
          .find(line => line.startsWith(name) && line.includes(label))!
          .split(' ')
          .at(-1)
      )
    }
    for (let first = 0; first < 3000; first += 100) await client.append('a', first, 100, 1000)
    t.equal(await metric('myelin_read_workers_running'), 0)
    const replay = async () => {
      const events = await client.read(3000)
      t.ok(events.every(({ token, sequence }, i) => token === i && sequence === i))
    }
    await replay()
    await until(
      'the worker is ready',
      async () => (await metric('myelin_read_workers_running')) >= Math.min(1, workers)
    )
    const inProcess = await metric('myelin_read_jobs_in_process_total')
    await replay()
    t.equal((await metric('myelin_read_workers_jobs_total')) > 0, workers > 0)
    t.equal((await metric('myelin_read_jobs_in_process_total')) > inProcess, workers === 0)
    t.equal((await metric('myelin_admission_used', 'resource="memory"')) >= 16 * MIB, workers > 0)
    t.ok((await metric('myelin_admission_memory_bytes')) < 16 * MIB, 'no client holds that memory')
    t.equal(await server.stop(), 0)
  })
