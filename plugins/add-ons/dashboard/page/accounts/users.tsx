import type { SaveUserBody, UserJson } from '../../../../../src/api/index.js'
import type { State } from '../../state.js'
import { DialogButton } from '../components/dialog.js'
import { Field, type FormValues } from '../components/form.js'
import { Heading } from '../components/layout.js'
import { Loaded } from '../components/loaded.js'
import { Table } from '../components/table.js'
import { fetchJson, sendMutation, url } from '../server.js'
import { canChangeCluster } from '../views/context-forms.js'
import { AccountHints, formatGrant, GrantFields, GrantList, grantsOf, parseGrant } from './grants.js'

const LIST = 'v1/public/users'

/** Shows the users who may log in, and their roles. */
export function Users({ state }: { state: State }) {
  return (
    <>
      <Heading title="Users" note="The people who may log in to the dashboard and the REST API.">
        {canChangeCluster(state) && <CreateUser state={state} />}
      </Heading>
      <AccountHints state={state} />
      <Loaded<UserJson[]> path={LIST}>
        {users => (
          <Table
            title="Accounts"
            rows={users}
            textOf={user => `${user.userName} ${user.roles}`}
            empty="No user has been created."
            columns={[
              { title: 'User', cell: user => user.userName },
              { title: 'Roles', cell: user => <GrantList grants={user.roles.map(parseGrant)} /> },
              canChangeCluster(state) && {
                title: 'Actions',
                kind: 'actions',
                cell: user =>
                  user.userName === state.user ? (
                    <span class="muted">Only another administrator can change your account</span>
                  ) : (
                    <UserActions user={user} state={state} />
                  )
              }
            ]}
          />
        )}
      </Loaded>
    </>
  )
}

function CreateUser({ state }: { state: State }) {
  const run = async (values: FormValues) => {
    const name = values.name!.trim()
    // The route would replace the password and the roles of an existing user.
    if ((await fetchJson<UserJson[]>(LIST)).some(({ userName }) => userName === name))
      throw new Error(`The user ${name} already exists. Choose a different name, or edit that user.`)
    await save(name, values)
    return `Created the user ${name}`
  }
  return (
    <DialogButton label="New user" title="New user" submit="Create" run={run}>
      <Field label="Name" name="name" required autocomplete="off" />
      <PasswordFields label="Password" required />
      <GrantFields defaultRole="MONITOR" state={state} />
    </DialogButton>
  )
}

function UserActions({ user: { userName: name, roles }, state }: { user: UserJson; state: State }) {
  return (
    <>
      <DialogButton
        label="Edit"
        title={`Edit ${name}`}
        submit="Save"
        run={values => save(name, values).then(() => `Saved the user ${name}`)}
      >
        <GrantFields initial={roles.map(parseGrant)} defaultRole="MONITOR" state={state} />
        <PasswordFields label="New password" hint="Leave it empty to keep the current password." />
      </DialogButton>
      <DialogButton
        label="Delete"
        title={`Delete user ${name}`}
        submit="Delete user"
        confirm={name}
        run={() => sendMutation('DELETE', url`v1/users/${name}`).then(() => `Deleted the user ${name}`)}
      >
        <p>The user will be logged out, and can no longer log in.</p>
      </DialogButton>
    </>
  )
}

function PasswordFields({
  required = false,
  ...texts
}: {
  label: string
  hint?: string
  required?: boolean
}) {
  const common = { type: 'password', autocomplete: 'new-password', required } as const
  return (
    <>
      <Field {...common} {...texts} name="password" />
      <Field {...common} label="Repeat the password" name="repeated" />
    </>
  )
}

async function save(userName: string, values: FormValues): Promise<void> {
  const { password = '', repeated } = values
  if (password !== repeated) throw new Error('The two passwords differ.')
  await sendMutation<SaveUserBody>('POST', 'v1/users', {
    userName,
    password,
    roles: grantsOf(values).map(formatGrant)
  })
}
