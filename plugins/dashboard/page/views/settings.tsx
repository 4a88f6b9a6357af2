import { useState } from 'preact/hooks'
import type { EnvironmentJson, LocalNodeJson, LoggersJson } from '../../../../src/api/index.js'
import type { State } from '../../state.js'
import { Ask } from '../parts/dialog.js'
import { Choice, type Values } from '../parts/form.js'
import { Facts, Heading, Status } from '../parts/layout.js'
import { Table } from '../parts/table.js'
import { Time } from '../parts/time.js'
import { change, url, useAnswer } from '../server.js'
import { mayChange } from './context-forms.js'
import { NodeTable } from './node-table.js'

/** Shows the configuration of the node that serves the dashboard. */
export function Settings({ state }: { state: State }) {
  const process = state.nodes.find(({ name }) => name === state.node)?.process
  const me = useAnswer<LocalNodeJson>('v1/public/me').value
  const protection = (isOn: boolean) => (
    <Status is={isOn ? 'works' : 'degraded'}>{isOn ? 'On' : 'Off'}</Status>
  )
  return (
    <>
      <Heading title="Settings" note={`These settings apply to ${state.node} only.`}>
        {mayChange(state) && (
          <a class="button" href="v1/cluster/download-template">
            Download cluster template
          </a>
        )}
        <a class="button" href="swagger-ui.html">
          REST API
        </a>
      </Heading>
      <Facts
        facts={[
          ['Version', process?.version],
          ['Started', process && <Time key="started" ms={process.startedAtMs} />],
          ['Access control', me && protection(me.authentication)],
          ['TLS for clients', me && protection(me.ssl)],
          ['Plugins', process?.plugins.join(', ')]
        ]}
      />
      <NodeTable state={state} offersRemoval={mayChange(state) && state.nodes.length > 1} />
      {state.mayAdminister && (
        <>
          <Properties />
          <LogLevels />
        </>
      )}
    </>
  )
}

function Properties() {
  const { value, error } = useAnswer<EnvironmentJson>('actuator/env')
  return (
    <Table
      title="Properties"
      rows={value?.propertySources.flatMap(({ properties }) => Object.entries(properties)) ?? []}
      textOf={([name, { value, origin }]) => `${name} ${value} ${origin}`}
      empty={whyEmpty('env', error)}
      columns={[
        { title: 'Property', cell: ([name]) => name },
        {
          title: 'Value',
          kind: 'code',
          cell: ([, { value }]) => (typeof value === 'object' ? JSON.stringify(value) : String(value))
        },
        {
          title: 'Source',
          cell: ([, { origin }]) => <span class={origin === 'default' ? 'soft' : ''}>{origin}</span>
        }
      ]}
    />
  )
}

function LogLevels() {
  const [changes, setChanges] = useState(0)
  const { value, error } = useAnswer<LoggersJson>('actuator/loggers', changes)
  const setLevel = async (name: string, { level }: Values) => {
    await change('POST', url`actuator/loggers/${name}`, { configuredLevel: level || null })
    setChanges(count => count + 1)
    return `The log level of ${name} is ${level || 'inherited'} until the node restarts`
  }
  return (
    <Table
      title="Log levels"
      rows={Object.entries(value?.loggers ?? {})}
      textOf={([name]) => name}
      empty={whyEmpty('loggers', error)}
      columns={[
        { title: 'Logger', cell: ([name]) => name },
        {
          title: 'Level',
          cell: ([, level]) =>
            level.configuredLevel ?? <span class="soft">{level.effectiveLevel}, inherited</span>
        },
        {
          title: 'Actions',
          kind: 'actions',
          cell: ([name, level]) => (
            <Ask
              label="Change"
              title={`Log level of ${name}`}
              submit="Save"
              run={values => setLevel(name, values)}
            >
              <Choice
                label="Level"
                name="level"
                options={['', ...value!.levels]}
                initial={level.configuredLevel ?? ''}
                textOf={option => option || 'Inherited'}
              />
            </Ask>
          )
        }
      ]}
    />
  )
}

function whyEmpty(endpoint: string, error: string | undefined): string {
  return error === undefined
    ? 'Loading…'
    : `This list requires /actuator/${endpoint} on this port, but management.* properties can hide or move that endpoint. The request failed: ${error}`
}
