import { signal, useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'

const NOTICE_MS = 6000

export const notice = signal<{ message: string; isError?: boolean } | undefined>(undefined)

/** Shows the result or error of a change as a notice. */
export async function showOutcome(outcome: Promise<string>): Promise<void> {
  notice.value = await outcome.then(
    message => ({ message }),
    (error: Error) => ({ message: error.message, isError: true })
  )
}

/** A button that applies a change immediately. It ignores double clicks, and clicks while the change is in progress. */
export function ActionButton({
  label,
  run,
  isPossible = true,
  isOn
}: {
  label: string
  run: () => Promise<string>
  isPossible?: boolean
  /** If set, the button is a toggle and this is its state. */
  isOn?: boolean
}) {
  const isBusy = useSignal(false)
  const act = async ({ detail: clicks }: MouseEvent) => {
    if (isBusy.value || clicks > 1) return
    isBusy.value = true
    await showOutcome(run())
    isBusy.value = false
  }
  return (
    <button
      type="button"
      disabled={!isPossible}
      aria-disabled={isBusy.value}
      aria-pressed={isOn}
      onClick={act}
    >
      {label}
    </button>
  )
}

/** Shows the result of the last change. An error stays visible until it is dismissed. */
export function Notice() {
  const shown = notice.value
  const dismiss = () => {
    notice.value = undefined
  }
  useEffect(() => {
    const timer = shown?.isError ? undefined : setTimeout(dismiss, NOTICE_MS)
    return () => clearTimeout(timer)
  }, [shown])
  return (
    <div class="notice" role="status">
      {shown && (
        <p class={`callout row ${shown.isError ? 'broken' : 'works'}`}>
          {shown.message || 'Done'}
          <button type="button" onClick={dismiss}>
            Dismiss
          </button>
        </p>
      )}
    </div>
  )
}
