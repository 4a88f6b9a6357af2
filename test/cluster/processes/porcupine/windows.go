package main

import (
	"math"
	"sort"
)

// Window is a part of a history that can be checked on its own. Porcupine needs memory quadratic in the number of operations, so it cannot
// take a long history at once.
type Window struct {
	// The length of the log before and after the operations.
	From, To   int
	Operations []Operation
}

// Split cuts a history after each read of the length that overlaps no other answered operation. Every linearization has those that
// returned earlier before that read, and the others after it, and the read tells the state in between. So the history is linearizable
// exactly if all windows are.
func Split(history History) []Window {
	answered, unanswered := classify(history)
	windows := []Window{{}}
	busyUntilNs := int64(math.MinInt64)
	for i, operation := range answered {
		window := &windows[len(windows)-1]
		window.Operations = append(window.Operations, operation)
		isLast := i == len(answered)-1
		isAlone := busyUntilNs < operation.CallNs && (isLast || operation.ReturnNs < answered[i+1].CallNs)
		if operation.Request.Kind == "read" && isAlone {
			window.To = operation.Outcome.Length
			if !isLast {
				windows = append(windows, Window{From: window.To})
			}
		}
		if operation.ReturnNs > busyUntilNs {
			busyUntilNs = operation.ReturnNs
		}
	}
	// An append without an answer may take effect at any time after its call. It belongs to the window in which the log got its events.
	next := 0
	for position, event := range history.Log {
		for windows[next].To <= position {
			next++
		}
		if operation, ok := unanswered[event.Value]; ok {
			// It takes effect at most once, even if the log has its events twice.
			delete(unanswered, event.Value)
			operation.ReturnNs = math.MaxInt64
			windows[next].Operations = append(windows[next].Operations, operation)
		}
	}
	return windows
}

// classify returns the operations whose outcome says something about the state, in the order of their calls and with the final read as the
// last. It also returns the appends whose outcome is unknown, by their first value. All others, such as an append that was refused for
// lack of a leader, must have had no effect: if the log has their events, no operation explains them.
func classify(history History) (answered []Operation, unanswered map[int]Operation) {
	unanswered = map[int]Operation{}
	endNs := int64(0)
	for _, operation := range history.Operations {
		if operation.Outcome.Kind == "ok" || operation.Outcome.Reason != "" {
			answered = append(answered, operation)
		} else if operation.Outcome.Kind == "unknown" && len(operation.Request.Values) > 0 {
			unanswered[operation.Request.Values[0]] = operation
		}
		if operation.ReturnNs > endNs {
			endNs = operation.ReturnNs
		}
	}
	sort.Slice(answered, func(i, j int) bool { return answered[i].CallNs < answered[j].CallNs })
	final := Operation{CallNs: endNs + 1, ReturnNs: endNs + 2, Request: Request{Kind: "read"}, Outcome: Outcome{Kind: "ok", Length: len(history.Log)}}
	return append(answered, final), unanswered
}
