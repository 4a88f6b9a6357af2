/** Blocks code that awaits `opened` until the test calls `open`, so that a test can delay it without a clock. */
export class Gate {
  open: () => void = () => {}
  readonly opened = new Promise<void>(resolve => {
    this.open = resolve
  })
}
