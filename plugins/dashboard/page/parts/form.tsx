import { useSignal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { notice } from './action.js'
import { Refusal } from './layout.js'

export type Values = Readonly<Record<string, string>>

export interface FormProps {
  /** Text of the button. */
  readonly submit: string
  /** Makes the change from the values of the fields, and resolves with the message of the server. */
  readonly run: (values: Values) => Promise<string>
  /** For what cannot be undone: the button works only after this name is typed. */
  readonly confirm?: string
  readonly close?: () => void
  readonly children: ComponentChildren
}

/** A form for one change. If the server refuses, the fields stay as they are and its words appear below them. */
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

/** Keeps the browser from sending a form, and returns the values of its fields. */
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
