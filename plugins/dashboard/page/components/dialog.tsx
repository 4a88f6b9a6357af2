import { signal } from '@preact/signals'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Form, type FormProps } from './form.js'
import { Button } from './layout.js'

interface DialogProps extends FormProps {
  readonly title: string
}

/** The open dialog. It is stored outside the views, so that its form is not reset when the cluster state changes. */
const open = signal<DialogProps | undefined>(undefined)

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
  useLayoutEffect(() => element.current?.showModal(), [props])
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
      <Form {...props} close={close} />
    </dialog>
  )
}
