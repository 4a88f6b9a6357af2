import type { ButtonHTMLAttributes, ComponentChildren, RenderableProps } from 'preact'
import type { Severity, State } from '../../state.js'
import { formatNames } from '../format.js'
import { unresponsiveNodes } from '../history.js'
import { link } from '../route.js'

/** A button that does not submit the form that contains it. */
export function Button({ label, ...attributes }: { label: string } & ButtonHTMLAttributes) {
  return (
    <button type="button" {...attributes}>
      {label}
    </button>
  )
}

/** The title of a view. The children are its buttons. */
export function Heading({ title, note, children }: RenderableProps<{ title: string; note?: string }>) {
  return (
    <div class="heading">
      <div>
        <h1>{title}</h1>
        {note && <p class="muted">{note}</p>}
      </div>
      <div class="row">{children}</div>
    </div>
  )
}

/** A status label, with a shape and a colour for its severity. */
export function Status({ is, children }: { is: Severity; children: ComponentChildren }) {
  return <span class={`status ${is}`}>{children}</span>
}

export function Tile({
  label,
  value,
  children
}: RenderableProps<{ label: string; value: ComponentChildren }>) {
  return (
    <div class="panel tile">
      <small>{label}</small>
      <strong>{value}</strong>
      {children}
    </div>
  )
}

/** A list of name-value pairs. */
export function DescriptionList({ items }: { items: readonly (readonly [string, ComponentChildren])[] }) {
  return (
    <dl class="panel">
      {items.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

/** Shows an error message, or nothing if it is undefined or empty. */
export function ErrorMessage({ message }: { message: string | undefined }) {
  return message ? (
    <p class="callout broken multiline" role="alert">
      {message}
    </p>
  ) : null
}

/** The view for a link whose target does not exist. */
export function NotFound({ what, why, back }: { what: string; why: string; back: string }) {
  return (
    <>
      <Heading title={`${what} not found`} note={why} />
      <a href={link(back)}>Go to {back}</a>
    </>
  )
}

/** The text of an empty table that the demo would fill. */
export function DemoHint({ children }: { children: ComponentChildren }) {
  return (
    <>
      {children}
      <br />
      To see this page with a sample application, run <code>myelin demo</code>, or <code>npm run demo</code>{' '}
      in the repository.
    </>
  )
}

/** Warns that some nodes are not reporting stats. */
export function UnresponsiveNodesWarning({ state }: { state: State }) {
  const silent = unresponsiveNodes(state)
  return silent.length === 0 ? null : (
    <p class="callout degraded">
      No stats from {formatNames(silent)}. Applications connected there are not shown.
    </p>
  )
}

/** Shows a class name, with its package in small print. */
export function TypeName({ name }: { name: string }) {
  const prefix = /^(?:[a-z]\w*\.)+(?=[A-Z])/.exec(name)?.[0] ?? ''
  return (
    <span title={name}>
      {name.slice(prefix.length)}
      <small>{prefix.slice(0, -1)}</small>
    </span>
  )
}
