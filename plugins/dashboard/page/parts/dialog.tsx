import { signal } from '@preact/signals'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Form, type FormProps } from './form.js'

interface Question extends FormProps {
  readonly title: string
}

/** The open dialog. It lives outside the views, so that cluster state updates do not reset its form. */
const open = signal<Question | undefined>(undefined)

/** A button that opens a form in a dialog. The children are the form's fields. */
export function Ask({ label, ...question }: Question & { label: string }) {
  return (
    <button
      type="button"
      class={question.confirm === undefined ? '' : 'danger'}
      onClick={() => {
        open.value = question
      }}
    >
      {label}
    </button>
  )
}

/** Renders the open dialog, if any. */
export function Dialog() {
  const element = useRef<HTMLDialogElement>(null)
  const question = open.value
  useLayoutEffect(() => element.current?.showModal(), [question])
  if (question === undefined) return null
  // A slow change may complete after the user has opened another dialog.
  const close = () => open.value === question && element.current?.close()
  return (
    <dialog
      ref={element}
      aria-label={question.title}
      onClose={() => {
        open.value = undefined
      }}
    >
      <h2>{question.title}</h2>
      <Form {...question} close={close} />
    </dialog>
  )
}
