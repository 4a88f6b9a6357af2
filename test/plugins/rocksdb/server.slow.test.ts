import t from 'tap'
import { ServerProcess } from '../../support/server-process.js'
import { until } from '../../support/until.js'

t.test('a LevelDB store is a finding, unless the operator has asked for it', async t => {
  const engine = 'classic-level'
  const findingsOf = async ({ url }: ServerProcess) => (await fetch(`${url}/v1/public/health-report`)).text()

  const requested = await ServerProcess.start({ engine, properties: { 'myelin.storage.engine': engine } })
  t.teardown(() => requested.remove())
  t.match(requested.output, /WARN .* creating the state store with LevelDB/)
  t.match(await (await fetch(`${requested.url}/actuator/health/db`)).json(), { status: 'UP' })
  await requested.stop()

  const fallback = await ServerProcess.start({ engine, directory: requested.directory })
  t.teardown(() => fallback.remove())
  await until('the status warns', async () => /stateStoreFallback/.test(await findingsOf(fallback)))
})
