import { useState } from 'preact/hooks'
import type { EnvironmentJson, LocalNodeJson, LoggersJson } from '../../../../../src/api/index.js'
import type { State } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { type FormValues, Select } from '../components/form.js'
import { DescriptionList, Heading, Status } from '../components/layout.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { sendMutation, url, useJson } from '../server.js'
import { canChangeCluster } from './context-forms.js'
import { NodeTable } from './node-table.js'

/** Shows the configuration of the node that serves the dashboard. */
export function Settings({ state }: { state: State }) {
  const process = state.nodes.find(({ name }) => name === state.node)?.process
  const me = useJson<LocalNodeJson>('v1/public/me').value
  const protection = (isOn: boolean) => (
    <Status is={isOn ? 'works' : 'degraded'}>{isOn ? 'On' : 'Off'}</Status>
  )
  return (
    <>
      <Heading title="Settings" note={`These settings apply to ${state.node} only.`}>
        {canChangeCluster(state) && (
          <a class="button" href="v1/cluster/download-template">
            Download cluster template
          </a>
        )}
        <a class="button" href="swagger-ui.html">
          REST API
        </a>
      </Heading>
      <DescriptionList
        items={[
          ['Version', process?.version],
          ['Started', process && <Time key="started" ms={process.startedAtMs} />],
          ['Access control', me && protection(me.authentication)],
          ['TLS for clients', me && protection(me.ssl)],
          ['Plugins', process?.plugins.join(', ')]
        ]}
      />
      <NodeTable state={state} offersRemoval={canChangeCluster(state) && state.nodes.length > 1} />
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
  const { value, error } = useJson<EnvironmentJson>('actuator/env')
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
          cell: ([, { origin }]) => <span class={origin === 'default' ? 'muted' : ''}>{origin}</span>
        }
      ]}
    />
  )
}

function LogLevels() {
  const [changes, setChanges] = useState(0)
  const { value, error } = useJson<LoggersJson>('actuator/loggers', changes)
  const setLevel = async (name: string, { level }: FormValues) => {
    await sendMutation('POST', url`actuator/loggers/${name}`, { configuredLevel: level || null })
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
            level.configuredLevel ?? <span class="muted">{level.effectiveLevel}, inherited</span>
        },
        {
          title: 'Actions',
          kind: 'actions',
          cell: ([name, level]) => (
            <DialogButton
              label="Change"
              title={`Log level of ${name}`}
              submit="Save"
              run={values => setLevel(name, values)}
            >
              <Select
                label="Level"
                name="level"
                options={['', ...value!.levels]}
                initial={level.configuredLevel ?? ''}
                textOf={option => option || 'Inherited'}
              />
            </DialogButton>
          )
        }
      ]}
    />
  )
}

function whyEmpty(endpoint: string, error: string | undefined): string {
  return error === undefined
    ? 'Loading…'
    : `Check that no management.* property hides /actuator/${endpoint} or moves it to another port. The request to that endpoint failed: ${error}`
}
