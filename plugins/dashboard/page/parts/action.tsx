import { signal, useSignal } from '@preact/signals'
import { useEffect } from 'preact/hooks'

const NOTICE_MS = 6000

export const notice = signal<{ words: string; isRefusal?: boolean } | undefined>(undefined)

/** Shows how a change has ended. */
export async function report(outcome: Promise<string>): Promise<void> {
  notice.value = await outcome.then(
    words => ({ words }),
    (error: Error) => ({ words: error.message, isRefusal: true })
  )
}

/** A button that makes a change at once. A double click, or a click while the change runs, adds no second one. */
export function Action({
  label,
  run,
  isPossible = true,
  isOn
}: {
  label: string
  run: () => Promise<string>
  isPossible?: boolean
  /** Makes it a switch. */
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

/** The outcome of the last change. A refusal stays until it is dismissed. */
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
