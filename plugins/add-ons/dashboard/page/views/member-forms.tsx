import type { Group, Member, State } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { type FormValues, Select } from '../components/form.js'
import { formatNames, roleName } from '../format.js'
import { sendMutation, url } from '../server.js'
import { PreserveStoreField, withPreserveQuery } from './preserve-field.js'

export const ROLES = ['PRIMARY', 'ACTIVE_BACKUP', 'PASSIVE_BACKUP', 'MESSAGING_ONLY', 'SECONDARY']

export function AddMember({ group, state }: { group: Group; state: State }) {
  const others = state.nodes
    .map(({ name }) => name)
    .filter(name => !group.roles.some(({ node }) => node === name))
  if (others.length === 0) return null
  return (
    <DialogButton
      label="Add node"
      title={`Add a node to ${group.name}`}
      submit="Add"
      run={({ node, role }) => setRole(group, node!, role!)}
    >
      <Select label="Node" name="node" options={others} />
      <Select label="Role" name="role" options={ROLES} textOf={roleName} />
      <Scope group={group} />
    </DialogButton>
  )
}

interface MemberProps {
  readonly group: Group
  readonly member: Member
}

export function MemberActions({ group, member, couldLead }: MemberProps & { couldLead: boolean }) {
  const { node } = member
  const lead = () =>
    sendMutation('POST', url`internal/replicationgroups/${group.name}/transfer-leadership?node=${node}`)
  const remove = (values: FormValues) =>
    sendMutation('DELETE', withPreserveQuery(url`v1/replicationgroups/${group.name}/${node}`, values))
  return (
    <>
      {couldLead && (
        <DialogButton
          label="Make leader"
          title={`Transfer leadership to ${node}`}
          submit="Transfer"
          run={lead}
        >
          <p>
            Appends are paused briefly while the leader changes. Leadership stays pinned to {node} until the
            next transfer.
          </p>
          <Scope group={group} />
        </DialogButton>
      )}
      <ChangeRole label="Change role" group={group} member={member} />
      <DialogButton
        label="Remove"
        title={`Remove ${node} from ${group.name}`}
        submit="Remove node"
        confirm={node}
        run={remove}
      >
        <p>The node will delete its replica of the events.</p>
        {group.name !== '_admin' && <PreserveStoreField noun="node" />}
        <Scope group={group} />
      </DialogButton>
    </>
  )
}

/** A button that changes a member's role. The form preselects the role in `member`. */
export function ChangeRole({ label, group, member: { node, role } }: MemberProps & { label: string }) {
  return (
    <DialogButton
      label={label}
      title={`Role of ${node} in ${group.name}`}
      submit="Save"
      run={values => setRole(group, node, values.role!)}
    >
      <Select label="Role" name="role" options={ROLES} initial={role} textOf={roleName} />
      {role === 'PASSIVE_BACKUP' && (
        <p>Appends do not wait for a passive backup, so it may lack the newest events.</p>
      )}
      <Scope group={group} />
    </DialogButton>
  )
}

function Scope({ group: { contexts } }: { group: Group }) {
  return contexts.length > 1 ? (
    <p class="callout degraded">This applies to all contexts in the group: {formatNames(contexts)}.</p>
  ) : null
}

function setRole({ name }: Group, node: string, role: string): Promise<string> {
  return sendMutation('POST', url`v1/replicationgroups/${name}/${node}?role=${role}`)
}
