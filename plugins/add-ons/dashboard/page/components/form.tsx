import { useSignal } from '@preact/signals'
import type { ComponentChildren, InputHTMLAttributes } from 'preact'
import { type Notice, notice } from './action.js'
import { Button, ErrorMessage } from './layout.js'

export type FormValues = Readonly<Record<string, string>>

export interface FormProps {
  /** Label of the submit button. */
  readonly submit: string
  /** Applies the change with the field values, and resolves with the server's message, or with nothing if it has called `showResult`. */
  readonly run: (values: FormValues) => Promise<string | Notice | undefined>
  /** The name that the user must type to enable the submit button. Set this for irreversible changes. */
  readonly confirm?: string
  readonly close?: () => void
  readonly children: ComponentChildren
}

/** A form for one change. If the server rejects the change, the fields keep their values and the error appears below them. */
export function Form({ submit, run, confirm, close, children }: FormProps) {
  const isBusy = useSignal(false)
  const rejection = useSignal('')
  const typed = useSignal('')
  const send = async (event: Event) => {
    const values = submittedValues(event)
    if (isBusy.value) return
    isBusy.value = true
    try {
      const result = await run(values)
      notice.value = typeof result === 'string' ? { message: result } : result
      rejection.value = ''
      close?.()
    } catch (error) {
      rejection.value = (error as Error).message
    }
    isBusy.value = false
  }
  return (
    <form class="fields" onSubmit={send}>
      {children}
      {confirm !== undefined && (
        <Field
          label={`Type ${confirm} to confirm`}
          autocomplete="off"
          onInput={event => {
            typed.value = event.currentTarget.value
          }}
        />
      )}
      <ErrorMessage message={rejection.value} />
      <div class="row">
        <button
          type="submit"
          class={confirm === undefined ? 'primary' : 'primary danger'}
          disabled={confirm !== undefined && typed.value !== confirm}
          aria-disabled={isBusy.value}
          onClick={event => event.detail > 1 && event.preventDefault()}
        >
          {submit}
        </button>
        {close && <Button label="Cancel" onClick={close} />}
      </div>
    </form>
  )
}

/** Prevents the default submission of a form, and returns its field values. */
export function submittedValues(event: Event): FormValues {
  event.preventDefault()
  return Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement)) as FormValues
}

/** An input with a label, and optionally a hint below it. */
export function Field({
  label,
  hint,
  ...attributes
}: { label: string; hint?: string } & InputHTMLAttributes) {
  return (
    <label>
      {label}
      <input {...attributes} />
      {hint && <small>{hint}</small>}
    </label>
  )
}

interface SelectProps {
  readonly label: string
  readonly name: string
  readonly hint?: string
  readonly options: readonly string[]
  readonly initial?: string | undefined
  readonly textOf?: (option: string) => string
  readonly onSelect?: (option: string) => void
}

export function Select({ label, name, hint, options, initial, textOf = String, onSelect }: SelectProps) {
  const selected = useSignal(initial ?? options[0])
  const choose = (option: string) => {
    selected.value = option
    onSelect?.(option)
  }
  return (
    <label>
      {label}
      <select name={name} value={selected.value} onChange={event => choose(event.currentTarget.value)}>
        {options.map(option => (
          <option key={option} value={option}>
            {textOf(option)}
          </option>
        ))}
      </select>
      {hint && <small>{hint}</small>}
    </label>
  )
}
