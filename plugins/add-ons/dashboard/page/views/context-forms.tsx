import { useState } from 'preact/hooks'
import type { CreateContextBody, CreateGroupBody } from '../../../../../src/api/index.js'
import type { ContextState, Group, State } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { Field, type FormValues, Select } from '../components/form.js'
import { formatNames, formatPairs, roleName } from '../format.js'
import { navigate } from '../route.js'
import { sendMutation, url } from '../server.js'
import { ROLES } from './member-forms.js'
import { PreserveStoreField, withPreserveQuery } from './preserve-field.js'

const ROLE_FIELD = 'role:'

/** Returns whether the user can change the cluster from this node. Only members of `_admin` accept cluster changes. */
export function canChangeCluster({ mayAdminister, isAdminNode }: State): boolean {
  return mayAdminister && isAdminNode
}

export function CreateContext({ state }: { state: State }) {
  const run = (values: FormValues) =>
    sendMutation<CreateContextBody>('POST', 'v1/context', {
      context: values.name!,
      dcbContext: 'dcb' in values,
      ...(values.group ? { replicationGroup: values.group } : { roles: rolesOf(values) }),
      metaData: propertiesOf(values)
    })
  return (
    <DialogButton label="New context" title="New context" submit="Create" run={run}>
      <Field label="Name" name="name" required autocomplete="off" />
      <DcbField />
      <GroupFields state={state} />
      <PropertyField properties={{}} />
    </DialogButton>
  )
}

export function CreateGroup({ state }: { state: State }) {
  const run = (values: FormValues) =>
    sendMutation<CreateGroupBody>('POST', 'v1/replicationgroups', {
      name: values.name!,
      roles: rolesOf(values)
    })
  return (
    <DialogButton label="New group" title="New replication group" submit="Create" run={run}>
      <Field label="Name" name="name" required autocomplete="off" />
      <RoleFields state={state} />
    </DialogButton>
  )
}

export function EditProperties({ context: { name, metaData } }: { context: ContextState }) {
  const run = (values: FormValues) => {
    const changed = Object.entries(propertiesOf(values)).filter(([key, value]) => metaData[key] !== value)
    return sendMutation('PATCH', url`v1/context/${name}`, Object.fromEntries(changed))
  }
  return (
    <DialogButton label="Edit properties" title={`Properties of ${name}`} submit="Save" run={run}>
      <PropertyField properties={metaData} />
      <p class="muted">Properties that you omit keep their current values.</p>
    </DialogButton>
  )
}

export function DeleteContext({ name }: { name: string }) {
  return (
    <Delete noun="context" name={name} path={url`v1/context/${name}`}>
      All of its events and snapshots will be deleted on every node. This cannot be undone.
    </Delete>
  )
}

export function DeleteGroup({ group: { name, contexts } }: { group: Group }) {
  return (
    <Delete noun="group" name={name} path={url`v1/replicationgroups/${name}?all=true`}>
      {contexts.length === 0
        ? 'It has no contexts.'
        : `Its contexts will be deleted with all their events: ${formatNames(contexts)}. This cannot be undone.`}
    </Delete>
  )
}

export function DcbField() {
  return (
    <label class="check">
      <input type="checkbox" name="dcb" />
      DCB: events have tags instead of aggregates (Axon Framework 5)
    </label>
  )
}

/** A delete button with a confirmation dialog. The children describe what will be lost. */
function Delete({ noun, name, path, children }: Record<'noun' | 'name' | 'path' | 'children', string>) {
  const run = async (values: FormValues) => {
    const message = await sendMutation('DELETE', withPreserveQuery(path, values))
    navigate('contexts')
    return message
  }
  return (
    <DialogButton
      label="Delete"
      title={`Delete ${noun} ${name}`}
      submit={`Delete ${noun}`}
      confirm={name}
      run={run}
    >
      <p>{children}</p>
      <PreserveStoreField noun="context" />
    </DialogButton>
  )
}

function GroupFields({ state }: { state: State }) {
  const [group, setGroup] = useState('')
  const groups = state.groups.map(({ name }) => name).filter(name => name !== '_admin')
  return (
    <>
      <Select
        label="Replication group"
        name="group"
        options={['', ...groups]}
        textOf={name => name || 'Create a new group'}
        onSelect={setGroup}
      />
      {group === '' && <RoleFields state={state} />}
    </>
  )
}

function RoleFields({ state }: { state: State }) {
  const admins = state.groups.find(({ name }) => name === '_admin')?.roles ?? []
  return (
    <div class="row">
      {state.nodes.map(({ name }) => (
        <Select
          key={name}
          label={name}
          name={ROLE_FIELD + name}
          options={['', ...ROLES]}
          initial={admins.find(({ node }) => node === name)?.role}
          textOf={role => roleName(role) || 'Not a member'}
        />
      ))}
    </div>
  )
}

function PropertyField({ properties }: { properties: FormValues }) {
  return (
    <label>
      Properties (one key=value per line)
      <textarea name="properties" rows={3} defaultValue={formatPairs(properties, '\n')} />
    </label>
  )
}

function rolesOf(values: FormValues) {
  const roles = Object.entries(values)
    .filter(([field, role]) => field.startsWith(ROLE_FIELD) && role !== '')
    .map(([field, role]) => ({ node: field.slice(ROLE_FIELD.length), role }))
  // The server would interpret an empty list as a request for the default members.
  if (roles.length === 0) throw new Error('Select at least one primary node.')
  return roles
}

function propertiesOf({ properties = '' }: FormValues): FormValues {
  const lines = properties.split('\n').filter(line => line.trim() !== '')
  return Object.fromEntries(
    lines.map(line => {
      const at = line.indexOf('=')
      if (at < 1) throw new Error(`The property "${line}" must have the form key=value.`)
      return [line.slice(0, at).trim(), line.slice(at + 1).trim()]
    })
  )
}
