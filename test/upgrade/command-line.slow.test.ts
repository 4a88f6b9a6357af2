import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { formerPathOf } from '../../src/wire/index.js'
import { allSettled } from '../support/cluster-processes.js'
import { runInProcess } from '../support/command-line.js'
import { EventClient } from '../support/event-client.js'
import { inheritedEnvironment, ServerProcess } from '../support/server-process.js'
import { propertiesOf } from './content/index.js'
import { LAST_RELEASE, releaseServer } from './last-release.js'

const checkout = releaseServer(LAST_RELEASE)
const properties = {
  ...propertiesOf(LAST_RELEASE),
  'axoniq.axonserver.name': 'single',
  'axoniq.axonserver.accesscontrol.enabled': 'true'
}
const [released, current] = await Promise.all([
  ServerProcess.start({ checkout, properties }),
  ServerProcess.start({ properties })
])
t.teardown(() => Promise.all([released.remove(), current.remove()]))

const tokenOf = ({ directory }: ServerProcess) =>
  readFileSync(join(directory, 'security/.token'), 'utf8').trim()

/** Returns the method and the path of each route in an OpenAPI document. */
async function routesIn(url: string): Promise<string[]> {
  const { paths } = (await (await fetch(url)).json()) as { paths: Record<string, object> }
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map(method => `${method.toUpperCase()} ${path}`)
  )
}

await t.test(
  `each route of ${LAST_RELEASE} is still served, although the moved ones are no longer described`,
  async t => {
    const before = await routesIn(`${released.url}/v3/api-docs`)
    const now = await routesIn(`${current.url}/internal/api-docs`)
    const gone = before.filter(route => !now.includes(route))
    const moved = now.flatMap(route => {
      const [method, path] = route.split(' ')
      const former = formerPathOf(path!)
      return former === undefined ? [] : `${method} ${former}`
    })
    t.same(gone.toSorted(), [...moved, 'GET /v1/public/verdict'].sort())
    for (const route of gone) {
      const [method, path] = route.replace(/\{\w+\}/g, 'nothing').split(' ')
      const statusOf = async (path: string, headers = {}) =>
        (await fetch(current.url + path, { method: method!, headers })).status
      t.equal(await statusOf(path!), 401, route)
      if (method !== 'GET' || /verdict|wait/.test(path!)) continue
      const headers = { 'AxonIQ-Access-Token': tokenOf(current) }
      t.equal(
        await statusOf(path!, headers),
        await statusOf(path!.replace('/v1/', '/internal/'), headers),
        route
      )
    }
  }
)

await t.test(`this version's commands work on a node of ${LAST_RELEASE}`, async t => {
  await allSettled(released.url, tokenOf(released))
  const events = new EventClient(released.address, 'default', tokenOf(released))
  await events.append('order', 0, 1).finally(() => events.close())
  for (const [command, expected] of [
    ['status', /^0 OK - /],
    ['processors', /^0/],
    ['schedules', /0 pending events/],
    ['erasures', /^0/],
    ['scrub', /^0/],
    ['repair -c default --forget-directories', /no known corrupt events/],
    ['quarantine list', /^0/],
    ['recoveries', /^0/],
    ['confirm-restore --yes', /earlier release/],
    ['register-application -a shop -r MONITOR@default --expires 1d', /Nothing was changed/],
    ['register-application -a shop -r MONITOR@default', /AccessToken is/],
    ['renew-token --application shop --overlap 1h', /Nothing was changed/],
    ['renew-token --application shop', /AccessToken is/],
    ['applications', /never +unknown/],
    ['quarantine purge nothing --yes', /nothing/],
    ['check-node -n single', /only/],
    ['set-node-role -n single -r PRIMARY', /^0/],
    ['transfer-leadership -g default -n single', /^0/],
    ['rotate-secret --check', /has not been rotated/],
    ['shred ada --yes', /ada/],
    ['convert-context -c default --yes', /is being converted/],
    ['backup create first', /^0/],
    ['backup list', /first/],
    ['recover-context -c default --into copy', /^0/]
  ] as const) {
    const { exitCode, output, errors } = await runInProcess([
      ...command.split(' '),
      '-S',
      released.url,
      '-t',
      tokenOf(released)
    ])
    t.match(`${exitCode} ${output}${errors}`, expected, command)
  }
})

await t.test(`the commands of ${LAST_RELEASE} work on a node of this version`, async t => {
  await allSettled(current.url, tokenOf(current))
  for (const [command, expected] of [
    ['status', /^0 OK - /],
    ['processors', /^0/],
    ['erasures', /^0/],
    ['quarantine list', /^0/],
    ['backup create first', /^0/],
    ['backup list', /first/],
    ['transfer-leadership -g default -n single', /^0/]
  ] as const) {
    const args = [
      join(checkout, 'bin/myelin.cjs'),
      ...command.split(' '),
      '-S',
      current.url,
      '-t',
      tokenOf(current)
    ]
    const { status, stdout, stderr } = spawnSync(process.execPath, args, {
      env: inheritedEnvironment,
      encoding: 'utf8'
    })
    t.match(`${status} ${stdout}${stderr}`, expected, command)
  }
})
