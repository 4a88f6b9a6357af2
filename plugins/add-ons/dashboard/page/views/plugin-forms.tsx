import type {
  ConfigurePluginBody,
  PluginChangeResult,
  PluginJson,
  PluginPropertyGroup
} from '../../../../../src/api/index.js'
import type { Notice } from '../components/action.js'
import { DialogButton } from '../components/dialog.js'
import { Field, type FormValues, Select } from '../components/form.js'
import { ErrorMessage } from '../components/layout.js'
import { sendMutation, url, useJson } from '../server.js'

/** A plugin in one context. */
export type Registration = PluginJson['contextInfoList'][number] & {
  readonly plugin: string
  /** Whether the node that serves the page has the plugin. It needs it to describe and validate the properties. */
  readonly isInstalled: boolean
  /** Whether that node's version is in `versionRange`. */
  readonly isInRange: boolean
}

/** Distinguishes the fields of a plugin's properties from the form's own. */
const PROPERTY = 'property:'

export function AddToContext({ plugin, contexts }: { plugin: string; contexts: readonly string[] }) {
  return (
    <DialogButton
      label="Add to a context"
      title={`Add ${plugin} to a context`}
      submit="Add"
      run={values =>
        configure(
          plugin,
          values.context!,
          values,
          `${plugin} was added to ${values.context}. Activate it to start it`
        )
      }
    >
      <Select label="Context" name="context" options={contexts} />
      <PropertyFields plugin={plugin} context={contexts[0]!} />
    </DialogButton>
  )
}

export function RegistrationActions({ registration, node }: { registration: Registration; node: string }) {
  const { plugin, context, active, intercepts, versionRange, isInstalled, isInRange } = registration
  const target = url`name=${plugin}&targetContext=${context}`
  const setActive = (isActive: boolean, values: FormValues) =>
    change(
      `${plugin} is ${isActive ? 'active' : 'paused'} in ${context}`,
      'POST',
      `status?${target}&active=${isActive}&force=${'force' in values}`
    )
  const unintercepted = active && intercepts && (
    <p class="callout degraded">
      {plugin} has interceptors. Without them, the events and messages of {context} are accepted, stored and
      served unchanged: whatever {plugin} encrypts, masks or rejects passes through. Activating it again does
      not change the events that were stored in the meantime.
    </p>
  )
  const forceField = intercepts && (
    <label class="check">
      <input type="checkbox" name="force" />
      Force the change, even if it lowers the protection of a context in which {plugin} has state, such as
      keys
    </label>
  )
  return (
    <>
      {isInstalled && (
        <DialogButton
          label="Configure"
          title={`Configure ${plugin} in ${context}`}
          submit="Save"
          run={values =>
            configure(plugin, context, values, `The configuration of ${plugin} in ${context} was saved`)
          }
        >
          {active && <p>The plugin is active, so the change takes effect at once.</p>}
          {/* This comes first, because it has the focus while the properties are loading. */}
          <Field
            label="Versions that may run"
            name="version"
            hint="A version or a semver range. Widen it before a rolling upgrade of the plugin."
            required
            defaultValue={versionRange}
          />
          <PropertyFields plugin={plugin} context={context} />
          {forceField}
        </DialogButton>
      )}
      {!active && isInRange && (
        <DialogButton
          label="Activate"
          title={`Activate ${plugin} in ${context}`}
          submit="Activate plugin"
          run={values => setActive(true, values)}
        >
          <p>
            A majority of the context's primaries must be able to run the plugin.
            {intercepts &&
              ` It has interceptors, so a node that cannot run it will no longer serve ${context}.`}
          </p>
        </DialogButton>
      )}
      {active && (
        <DialogButton
          label="Pause"
          title={`Pause ${plugin} in ${context}`}
          submit="Pause plugin"
          {...(intercepts && { confirm: context })}
          run={values => setActive(false, values)}
        >
          <p>The plugin stops working in {context}, but keeps its configuration.</p>
          {unintercepted}
          {forceField}
        </DialogButton>
      )}
      <DialogButton
        label="Unregister"
        title={`Unregister ${plugin} from ${context}`}
        submit="Unregister plugin"
        confirm={context}
        run={values =>
          change(
            `${plugin} was unregistered from ${context}`,
            'DELETE',
            `context?${target}&force=${'force' in values}`
          )
        }
      >
        <p>
          The plugin's configuration for {context} will be lost. The plugin stays installed, and its state,
          such as encryption keys, is kept.{intercepts && ' If it has state, it is only paused.'}
        </p>
        {unintercepted}
        {forceField}
      </DialogButton>
      {!isInstalled && <small>To configure or activate it, use a node that has it.</small>}
      {isInstalled && !isInRange && <small>The version on {node} is outside the configured range.</small>}
    </>
  )
}

function PropertyFields({ plugin, context }: { plugin: string; context: string }) {
  const { value, error } = useJson<PluginPropertyGroup[]>(
    url`v1/plugins/configuration?name=${plugin}&targetContext=${context}`
  )
  if (error !== undefined) return <ErrorMessage message={error} />
  if (value === undefined) return <p role="status">Loading…</p>
  const properties = value.flatMap(group => group.properties)
  if (properties.length === 0) return <p>The plugin has no properties.</p>
  return (
    <>
      {properties.map(property => (
        <PropertyField key={property.id} {...property} />
      ))}
    </>
  )
}

/** A property that has its default is shown as an empty field, so that saving the form does not pin the default. */
function PropertyField(property: PluginPropertyGroup['properties'][number]) {
  const { id, type, cardinality, value, defaultValue, required, description } = property
  const common = { label: required ? `${id} (required)` : id, name: PROPERTY + id }
  const initial = value === defaultValue ? '' : (value ?? '')
  if (type === 'BOOLEAN')
    return (
      <Select
        {...common}
        hint={description}
        options={[...new Set(['', 'true', 'false', initial])]}
        initial={initial}
        textOf={option => option || (defaultValue === null ? 'Not set' : `Default (${defaultValue})`)}
      />
    )
  const text = { ...common, required, defaultValue: initial, autocomplete: 'off', spellcheck: false }
  if (type === 'PASSWORD')
    return (
      <Field
        {...text}
        hint={`${description} Do not enter the secret here. Put it into a file in myelin.secrets.directory on each node, and enter secret:NAME, where NAME is the name of the file.`}
        placeholder="secret:NAME"
        pattern="secret:.+"
        title="secret:NAME"
      />
    )
  const hint = cardinality === 'MULTI' ? `${description} Separate the items with commas.` : description
  return <Field {...text} hint={hint} placeholder={defaultValue ?? ''} />
}

function configure(name: string, context: string, values: FormValues, message: string): Promise<Notice> {
  const properties = Object.entries(values)
    .filter(([key]) => key.startsWith(PROPERTY))
    .map(([key, value]) => [key.slice(PROPERTY.length), value])
  return change(message, 'POST', 'configuration', {
    name,
    context,
    force: 'force' in values,
    ...(values.version && { version: values.version }),
    properties: { [name]: Object.fromEntries(properties) }
  })
}

async function change(
  message: string,
  method: string,
  path: string,
  body?: ConfigurePluginBody
): Promise<Notice> {
  const response = await sendMutation(method, `v1/plugins/${path}`, body)
  const { warnings } = JSON.parse(response) as PluginChangeResult
  return warnings.length === 0
    ? { message }
    : { message: `${message}. ${warnings.join(' ')}`, severity: 'degraded' }
}
