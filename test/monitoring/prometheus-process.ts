import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { freePorts } from '../support/free-ports.js'
import { killOnExit } from '../support/process-guard.js'
import { until } from '../support/until.js'
import { readShipped } from './shipped-files.js'

interface Sample {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [time: number, value: string]
}

/** Starts Prometheus with the shipped configuration and rules, changing only the targets and the durations. Returns a query function. */
export async function startPrometheus(t: Test, targets: readonly string[], token: string) {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-prometheus-'))
  const configuration = readShipped('deploy/monitoring/prometheus.yml')
    .replaceAll('15s', '1s')
    .replace(/targets: .*/, `targets: ${JSON.stringify(targets)}`)
  writeFileSync(join(directory, 'prometheus.yml'), configuration)
  writeFileSync(
    join(directory, 'alerts.yml'),
    readShipped('deploy/monitoring/alerts.yml').replace(/\bfor: .*/g, 'for: 1s')
  )
  writeFileSync(join(directory, 'myelin.token'), `${token}\n`)
  const address = `127.0.0.1:${(await freePorts(1))[0]}`
  const child = spawn(
    'prometheus',
    [
      '--config.file=prometheus.yml',
      '--storage.tsdb.path=data',
      `--web.listen-address=${address}`,
      '--log.level=error'
    ],
    { cwd: directory, stdio: ['ignore', 'ignore', 'inherit'], detached: true }
  )
  killOnExit(child)
  const exited = once(child, 'exit')
  t.teardown(async () => {
    child.kill('SIGKILL')
    await exited
    rmSync(directory, { recursive: true })
  })
  await until('Prometheus is ready', () =>
    fetch(`http://${address}/-/ready`).then(
      ({ ok }) => ok,
      () => false
    )
  )
  return async (query: string): Promise<Sample[]> => {
    const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`)
    const { data, error } = (await response.json()) as { data?: { result: Sample[] }; error?: string }
    if (data === undefined) throw new Error(`${query}: ${error}`)
    return data.result
  }
}
