import type { ContextPluginReport, PluginReport } from '../rpc/protocol.js'

interface IndexedReport {
  readonly report: PluginReport
  readonly text: string
  readonly byContext: ReadonlyMap<number, ContextPluginReport>
  /** The ids of the contexts that the node does not serve. */
  readonly lacking: ReadonlySet<number>
}

/** What this node and the connected ones report about their plugins. `src/activation` supplies this node's report. */
export class PluginReports {
  readonly #reports = new Map<string, IndexedReport>()
  readonly #listeners: (() => void)[] = []

  /** Replaces a node's report. Pass undefined if the node has disconnected or sends none. */
  set(node: string, report: PluginReport | undefined): void {
    const text = JSON.stringify(report)
    if (text === this.#reports.get(node)?.text) return
    if (report === undefined) this.#reports.delete(node)
    else {
      const byContext = new Map(report.contexts.map(context => [context.contextId, withQuotesApart(context)]))
      const blocked = report.contexts.filter(({ failing }) => failing.some(({ isBlocking }) => isBlocking))
      this.#reports.set(node, {
        report,
        text,
        byContext,
        lacking: new Set(blocked.map(({ contextId }) => contextId))
      })
    }
    for (const listener of this.#listeners) listener()
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  on(node: string): PluginReport | undefined {
    return this.#reports.get(node)?.report
  }

  all(): (PluginReport & { readonly node: string })[] {
    return [...this.#reports].map(([node, { report }]) => ({ node, ...report }))
  }

  contextOn(node: string, contextId: number): ContextPluginReport | undefined {
    return this.#reports.get(node)?.byContext.get(contextId)
  }

  /** Returns whether a node is known to be unable to run a plugin that the context requires. */
  lacks(node: string, contextId: number): boolean {
    return this.#reports.get(node)?.lacking.has(contextId) === true
  }

  /** Returns whether a node is known to run the required plugins of this revision or a later one. */
  runs(node: string, contextId: number, revision: number): boolean {
    return (this.contextOn(node, contextId)?.running ?? 0) >= revision && !this.lacks(node, contextId)
  }
}

/** A node of release 0.5 does not say whether a reason is a quote. That of a blocking failure is none, because the plugin has not started. */
function withQuotesApart(report: ContextPluginReport): ContextPluginReport {
  const failing = report.failing.map(one =>
    one.quote !== undefined || one.isBlocking
      ? one
      : { ...one, reason: 'it keeps failing', quote: one.reason }
  )
  return { ...report, failing }
}
