// Checks with Porcupine that a history is linearizable, and prints the verdict as JSON: Ok, Illegal, or Unknown after the timeout.
//
// Usage: go run . [-timeout 1m] HISTORY.json VISUALIZATION.html
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type Verdict struct {
	Result porcupine.CheckResult `json:"result"`
	// How many operations and windows are linearizable, up to the first window that is not.
	Operations int `json:"operations"`
	Windows    int `json:"windows"`
	// The number of operations in the largest window.
	WindowMax int `json:"windowMax"`
	// The first operation that the longest partial linearization lacks. The fault is in it, or shortly before it.
	StuckAt string `json:"stuckAt,omitempty"`
}

func main() {
	timeout := flag.Duration("timeout", time.Minute, "how long to search in each window")
	flag.Parse()
	text, err := os.ReadFile(flag.Arg(0))
	must(err)
	var history History
	must(json.Unmarshal(text, &history))
	must(json.NewEncoder(os.Stdout).Encode(check(history, *timeout, flag.Arg(1))))
}

// check stops at the first window that is not found to be linearizable, and writes its visualization to `path`.
func check(history History, timeout time.Duration, path string) Verdict {
	store := NewStore(history)
	verdict := Verdict{Result: porcupine.Ok}
	for _, window := range Split(history) {
		model, operations := modelOf(store, window.From), operationsOf(window)
		if len(operations) > verdict.WindowMax {
			verdict.WindowMax = len(operations)
		}
		verdict.Result = porcupine.CheckOperationsTimeout(model, operations, timeout)
		if verdict.Result != porcupine.Ok {
			_, info := porcupine.CheckOperationsVerbose(model, operations, timeout)
			must(porcupine.VisualizePath(model, info, path))
			verdict.StuckAt = describe(firstUnexplained(window, info))
			break
		}
		verdict.Operations += len(operations)
		verdict.Windows++
	}
	return verdict
}

func modelOf(store *Store, initialLength int) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return initialLength },
		Step: func(state, request, outcome any) (bool, any) {
			return store.Step(state.(int), request.(Request), outcome.(Outcome))
		},
		DescribeOperation: func(request, outcome any) string { return describe(request) + " → " + describe(outcome) },
		DescribeState:     func(state any) string { return fmt.Sprintf("%d events", state) },
	}
}

func operationsOf(window Window) (operations []porcupine.Operation) {
	for _, o := range window.Operations {
		operations = append(operations, porcupine.Operation{
			ClientId: o.Client, Call: o.CallNs, Return: o.ReturnNs, Input: o.Request, Output: o.Outcome, Metadata: "node " + o.Node,
		})
	}
	return operations
}

func firstUnexplained(window Window, info porcupine.LinearizationInfo) (first *Operation) {
	var longest []int
	for _, partial := range info.PartialLinearizations()[0] {
		if len(partial) > len(longest) {
			longest = partial
		}
	}
	for i, operation := range window.Operations {
		if (first == nil || operation.ReturnNs < first.ReturnNs) && !containsAll(longest, i) {
			first = &window.Operations[i]
		}
	}
	return first
}

func describe(value any) string {
	text, err := json.Marshal(value)
	must(err)
	return string(text)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
