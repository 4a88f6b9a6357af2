package main

// History is what the clients of one context have sent and received. See ../history.ts for the meaning of each field.
type History struct {
	Operations []Operation
	// Log is the result of reading the whole context after all operations.
	Log []Event
}

type Operation struct {
	Client   int
	Node     string
	CallNs   int64
	ReturnNs int64
	Request  Request
	Outcome  Outcome
}

type Request struct {
	Kind      string     `json:"kind"`
	Values    []int      `json:"values,omitempty"`
	Aggregate int        `json:"aggregate,omitempty"`
	Expected  int        `json:"expected,omitempty"`
	Tags      []string   `json:"tags,omitempty"`
	Criteria  [][]string `json:"criteria,omitempty"`
	From      int        `json:"from,omitempty"`
	Key       string     `json:"key,omitempty"`
	Payload   int        `json:"payload,omitempty"`
}

type Outcome struct {
	Kind     string `json:"kind"`
	Reason   string `json:"reason,omitempty"`
	Code     string `json:"code,omitempty"`
	Token    *int   `json:"token,omitempty"`
	IsRepeat bool   `json:"isRepeat,omitempty"`
	Length   int    `json:"length,omitempty"`
	Values   []int  `json:"values,omitempty"`
	Numbers  []int  `json:"numbers,omitempty"`
}

type Event struct {
	// Value identifies the event. No two requests have a value in common, even if one repeats the other.
	Value     int
	Aggregate int
	Sequence  int
}
