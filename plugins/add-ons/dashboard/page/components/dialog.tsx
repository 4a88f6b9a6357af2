import { signal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Form, type FormProps } from './form.js'
import { Button } from './layout.js'

interface DialogProps extends FormProps {
  readonly title: string
}

interface Result {
  readonly title: string
  readonly content: ComponentChildren
}

/** The open dialog. It is stored outside the views, so that its form is not reset when the cluster state changes. */
const open = signal<DialogProps | Result | undefined>(undefined)

/** Shows the result of a change in a dialog, which replaces the change's form. It is discarded when the user closes the dialog. */
export function showResult(title: string, content: ComponentChildren): void {
  open.value = { title, content }
}

/** A button that opens a form in a dialog. The children are the form's fields. */
export function DialogButton({ label, ...props }: DialogProps & { label: string }) {
  return (
    <Button
      label={label}
      class={props.confirm === undefined ? '' : 'danger'}
      onClick={() => {
        open.value = props
      }}
    />
  )
}

/** Renders the open dialog, if any. */
export function Dialog() {
  const element = useRef<HTMLDialogElement>(null)
  const props = open.value
  useLayoutEffect(() => {
    element.current?.showModal()
    // A result replaces the form that had the focus.
    if (props && 'content' in props) element.current?.querySelector<HTMLElement>('input, button')?.focus()
  }, [props])
  if (props === undefined) return null
  // Close only this dialog. A slow change may complete after the user has opened another dialog.
  const close = () => open.value === props && element.current?.close()
  return (
    <dialog
      ref={element}
      aria-label={props.title}
      onClose={() => {
        open.value = undefined
      }}
    >
      <h2>{props.title}</h2>
      {'content' in props ? (
        <div class="fields">
          {props.content}
          <div class="row">
            <Button label="Done" class="primary" onClick={close} />
          </div>
        </div>
      ) : (
        <Form {...props} close={close} />
      )}
    </dialog>
  )
}
