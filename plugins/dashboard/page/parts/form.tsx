import { useSignal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { notice } from './action.js'
import { Refusal } from './layout.js'

export type Values = Readonly<Record<string, string>>

export interface FormProps {
  /** Label of the submit button. */
  readonly submit: string
  /** Applies the change with the field values, and resolves with the server's message. */
  readonly run: (values: Values) => Promise<string>
  /** For irreversible changes, the name that the user must type to enable the submit button. */
  readonly confirm?: string
  readonly close?: () => void
  readonly children: ComponentChildren
}

/** A form for one change. If the server rejects the change, the fields keep their values and the error appears below them. */
export function Form({ submit, run, confirm, close, children }: FormProps) {
  const isBusy = useSignal(false)
  const refusal = useSignal('')
  const typed = useSignal('')
  const send = async (event: Event) => {
    const values = submitted(event)
    if (isBusy.value) return
    isBusy.value = true
    try {
      notice.value = { words: await run(values) }
      refusal.value = ''
      close?.()
    } catch (error) {
      refusal.value = (error as Error).message
    }
    isBusy.value = false
  }
  return (
    <form class="fields" onSubmit={send}>
      {children}
      {confirm !== undefined && (
        <label>
          Type {confirm} to confirm
          <input
            autocomplete="off"
            onInput={event => {
              typed.value = event.currentTarget.value
            }}
          />
        </label>
      )}
      <Refusal words={refusal.value} />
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
        {close && (
          <button type="button" onClick={close}>
            Cancel
          </button>
        )}
      </div>
    </form>
  )
}

/** Prevents the default submission of a form, and returns its field values. */
export function submitted(event: Event): Values {
  event.preventDefault()
  return Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement)) as Values
}

interface ChoiceProps {
  readonly label: string
  readonly name: string
  readonly options: readonly string[]
  readonly initial?: string | undefined
  readonly textOf?: (option: string) => string
  readonly onChoice?: (option: string) => void
}

export function Choice({ label, name, options, initial, textOf = String, onChoice }: ChoiceProps) {
  const chosen = useSignal(initial ?? options[0])
  const choose = (option: string) => {
    chosen.value = option
    onChoice?.(option)
  }
  return (
    <label>
      {label}
      <select name={name} value={chosen.value} onChange={event => choose(event.currentTarget.value)}>
        {options.map(option => (
          <option key={option} value={option}>
            {textOf(option)}
          </option>
        ))}
      </select>
    </label>
  )
}
