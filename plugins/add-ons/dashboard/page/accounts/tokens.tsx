import { useRef, useState } from 'preact/hooks'
import type { ApplicationJson, SaveApplicationBody } from '../../../../../src/api/index.js'
import type { State } from '../../state.js'
import { DialogButton, showResult } from '../components/dialog.js'
import { Field, type FormValues } from '../components/form.js'
import { Button, Heading, Status } from '../components/layout.js'
import { Loaded } from '../components/loaded.js'
import { Table } from '../components/table.js'
import { Time } from '../components/time.js'
import { fetchJson, sendMutation, url } from '../server.js'
import { canChangeCluster } from '../views/context-forms.js'
import { AccountHints, formatGrant, type Grant, GrantFields, GrantList, grantsOf } from './grants.js'

const LIST = 'v1/public/applications'

/** Shows the registered applications, each of which has one access token. */
export function Tokens({ state }: { state: State }) {
  return (
    <>
      <Heading
        title="Application tokens"
        note="Each registered application has a token, which is shown only once."
      >
        {canChangeCluster(state) && <RegisterApplication state={state} />}
      </Heading>
      <AccountHints state={state} />
      <Loaded<ApplicationJson[]> path={LIST}>
        {applications => (
          <Table
            title="Registered applications"
            rows={applications}
            textOf={row =>
              `${row.name} ${row.description ?? ''} ${row.tokenPrefix} ${grantsIn(row).map(formatGrant)}`
            }
            empty="No application has been registered."
            columns={[
              {
                title: 'Application',
                cell: row => (
                  <>
                    {row.name}
                    <small>{row.description}</small>
                  </>
                )
              },
              { title: 'Token', kind: 'code', cell: row => `${row.tokenPrefix}…` },
              { title: 'Expires', cell: row => <Expiry atMs={row.expiresAtMs} nowMs={state.nowMs} /> },
              { title: 'Last used', cell: row => <LastUse application={row} /> },
              { title: 'Roles', cell: row => <GrantList grants={grantsIn(row)} /> },
              canChangeCluster(state) && {
                title: 'Actions',
                kind: 'actions',
                cell: row => <ApplicationActions application={row} state={state} />
              }
            ]}
          />
        )}
      </Loaded>
    </>
  )
}

function Expiry({ atMs, nowMs }: { atMs: number | undefined; nowMs: number }) {
  if (atMs === undefined) return <span class="muted">Never</span>
  return (
    <>
      {atMs <= nowMs && <Status is="degraded">Expired</Status>} <Time ms={atMs} isAbsolute />
    </>
  )
}

function LastUse({ application: { lastUsedAtMs, unusedSinceMs } }: { application: ApplicationJson }) {
  if (lastUsedAtMs !== undefined) return <Time ms={lastUsedAtMs} />
  if (unusedSinceMs === undefined) return <span class="muted">Unknown</span>
  return (
    <span class="muted">
      Not since <Time ms={unusedSinceMs} isAbsolute />
    </span>
  )
}

function ExpiresField({ hint }: { hint: string }) {
  return (
    <Field
      label="Expires"
      name="expires"
      autocomplete="off"
      hint={`A duration such as 90d, a time, or never. ${hint}`}
    />
  )
}

function RegisterApplication({ state }: { state: State }) {
  const run = async (values: FormValues) => {
    const name = values.name!.trim()
    // The route would replace the roles of an existing application.
    if ((await fetchJson<ApplicationJson[]>(LIST)).some(application => application.name === name))
      throw new Error(
        `The application ${name} already exists. Choose a different name, or edit that application.`
      )
    return save({ name, metaData: {} }, values)
  }
  return (
    <DialogButton label="New application" title="New application" submit="Create" run={run}>
      <Field label="Name" name="name" required autocomplete="off" />
      <Field label="Description" name="description" autocomplete="off" />
      <ExpiresField hint="Leave it empty for a token that never expires." />
      <GrantFields defaultRole="USE_CONTEXT" state={state} />
    </DialogButton>
  )
}

function ApplicationActions({ application, state }: { application: ApplicationJson; state: State }) {
  const { name, description } = application
  const path = url`v1/applications/${name}`
  return (
    <>
      <DialogButton
        label="Edit"
        title={`Edit ${name}`}
        submit="Save"
        run={values => save(application, values)}
      >
        <Field label="Description" name="description" autocomplete="off" defaultValue={description ?? ''} />
        <ExpiresField hint="Leave it empty to keep the current expiry." />
        <GrantFields initial={grantsIn(application)} defaultRole="USE_CONTEXT" state={state} />
      </DialogButton>
      <DialogButton
        label="Renew token"
        title={`Renew the token of ${name}`}
        submit="Renew token"
        confirm={name}
        run={async ({ expires = '' }) =>
          showToken(name, await sendMutation('PATCH', path + url`?expires=${expires.trim()}`))
        }
      >
        <p>
          The current token stops working immediately, and its streams end. To rotate a token without
          downtime, register the application under a second name instead.
        </p>
        <ExpiresField hint="Leave it empty for the lifetime of the current token." />
      </DialogButton>
      <DialogButton
        label="Delete"
        title={`Delete application ${name}`}
        submit="Delete application"
        confirm={name}
        run={() => sendMutation('DELETE', path).then(() => `Deleted the application ${name}`)}
      >
        <p>Its token stops working immediately, and its streams end.</p>
      </DialogButton>
    </>
  )
}

/** The route replaces the whole record, so the metadata, which the form does not show, is sent back unchanged. */
async function save({ name, metaData }: Pick<ApplicationJson, 'name' | 'metaData'>, values: FormValues) {
  const token = await sendMutation<SaveApplicationBody>('POST', 'v1/applications', {
    name,
    description: values.description!,
    expires: values.expires!.trim(),
    roles: grantsOf(values).map(({ role, context }) => ({ context, roles: [role] })),
    metaData
  })
  return token === '' ? `Saved the application ${name}` : showToken(name, token)
}

function showToken(name: string, token: string): undefined {
  showResult(`Token of ${name}`, <NewToken token={token} />)
}

function NewToken({ token }: { token: string }) {
  const input = useRef<HTMLInputElement>(null)
  const [isCopied, setCopied] = useState(false)
  const copy = () => {
    input.current!.select()
    // `navigator.clipboard` does not exist on a page that is served over plain HTTP.
    setCopied(document.execCommand('copy'))
  }
  return (
    <>
      <p class="callout degraded">
        Save this token now. It cannot be shown again, because the cluster stores only its hash.
      </p>
      <div class="token">
        <input ref={input} aria-label="Token" readOnly value={token} autocomplete="off" />
        <Button label={isCopied ? 'Copied' : 'Copy'} aria-live="polite" onClick={copy} />
      </div>
      <p class="muted">
        In Axon Framework, set <code>axon.axonserver.token</code>. Other clients send it in the{' '}
        <code>AxonIQ-Access-Token</code> header.
      </p>
    </>
  )
}

function grantsIn({ roles }: ApplicationJson): Grant[] {
  return roles.flatMap(({ context, roles }) => roles.map(role => ({ role, context })))
}
