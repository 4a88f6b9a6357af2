import { signal, useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'

const NOTICE_MS = 6000

export const notice = signal<{ words: string; isRefusal?: boolean } | undefined>(undefined)

/** Shows the result or error of a change as a notice. */
export async function report(outcome: Promise<string>): Promise<void> {
  notice.value = await outcome.then(
    words => ({ words }),
    (error: Error) => ({ words: error.message, isRefusal: true })
  )
}

/** A button that applies a change immediately. It ignores double clicks, and clicks while the change is in progress. */
export function Action({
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
    await report(run())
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
    const timer = shown?.isRefusal ? undefined : setTimeout(dismiss, NOTICE_MS)
    return () => clearTimeout(timer)
  }, [shown])
  return (
    <div class="notice" role="status">
      {shown && (
        <p class={`callout row ${shown.isRefusal ? 'broken' : 'works'}`}>
          {shown.words || 'Done'}
          <button type="button" onClick={dismiss}>
            Dismiss
          </button>
        </p>
      )}
    </div>
  )
}
