package main

import (
	"reflect"
	"sort"
)

// Store is the sequential specification of a context: a list of events that only grows.
//
// Because it only grows, each of its states is a prefix of what the final read returned. So a state is just a length, and an append is
// possible only where that read found its events. This spares Porcupine from trying every order of concurrent appends.
type Store struct {
	log []Event
	// The request that contained the event at each position.
	requests []Request
	// Ascending positions in the log.
	byAggregate map[int][]int
	byTag       map[string][]int
	byKey       map[string][]int
}

// Step returns whether a store with `length` events can answer the request with this outcome, and its length afterwards.
func (s *Store) Step(length int, request Request, outcome Outcome) (bool, int) {
	switch request.Kind {
	case "read":
		return outcome.Length == length, length
	case "readAggregate":
		positions := below(s.byAggregate[request.Aggregate], length)
		return s.returns(outcome, positions, func(i int) int { return i }), length
	case "source":
		positions := s.matching(request.Criteria, request.From, length)
		return outcome.Length == length && s.returns(outcome, positions, func(i int) int { return positions[i] }), length
	case "append", "appendTagged":
		return s.append(length, request, outcome)
	}
	panic("unknown kind of request: " + request.Kind)
}

func (s *Store) append(length int, request Request, outcome Outcome) (bool, int) {
	// A key takes precedence over sequence numbers and conditions.
	if earlier := below(s.byKey[request.Key], length); len(earlier) > 0 {
		if !haveSameContent(request, s.requests[earlier[0]]) {
			return outcome.Reason == "keyReused", length
		}
		return outcome.IsRepeat && *outcome.Token == earlier[0], length
	}
	if s.conflicts(length, request) {
		return outcome.Reason == "conflict", length
	}
	// The response to a classic append without a key has no token.
	isAcknowledged := outcome.Kind == "ok" && !outcome.IsRepeat && (outcome.Token == nil || *outcome.Token == length)
	return (isAcknowledged || outcome.Kind == "unknown") && s.continuesWith(length, request), length + len(request.Values)
}

func (s *Store) conflicts(length int, request Request) bool {
	if request.Kind == "append" {
		return request.Expected != len(below(s.byAggregate[request.Aggregate], length))
	}
	return len(s.matching(request.Criteria, request.From, length)) > 0
}

func haveSameContent(a, b Request) bool {
	return len(a.Values) == len(b.Values) && a.Payload == b.Payload && a.Aggregate == b.Aggregate && reflect.DeepEqual(a.Tags, b.Tags)
}

// continuesWith returns whether all events of the request follow the first `length` events of the log.
func (s *Store) continuesWith(length int, request Request) bool {
	for i, value := range request.Values {
		if length+i >= len(s.log) || s.log[length+i].Value != value {
			return false
		}
		if request.Kind == "append" && s.log[length+i] != (Event{value, request.Aggregate, request.Expected + i}) {
			return false
		}
	}
	return true
}

// returns reports whether a read has returned exactly the events at these positions, with these numbers.
func (s *Store) returns(outcome Outcome, positions []int, number func(i int) int) bool {
	if len(outcome.Values) != len(positions) {
		return false
	}
	for i, position := range positions {
		if outcome.Values[i] != s.log[position].Value || outcome.Numbers[i] != number(i) {
			return false
		}
	}
	return true
}

// matching returns the positions in [from, length) whose events have all the tags of at least one criterion.
func (s *Store) matching(criteria [][]string, from, length int) []int {
	var positions []int
	for _, tags := range criteria {
		for _, position := range below(s.byTag[tags[0]], length) {
			if position >= from && containsAll(s.requests[position].Tags, tags...) && !containsAll(positions, position) {
				positions = append(positions, position)
			}
		}
	}
	sort.Ints(positions)
	return positions
}

// NewStore indexes the final log by the aggregates, tags and keys with which its events were sent.
func NewStore(history History) *Store {
	sent := map[int]Request{}
	for _, operation := range history.Operations {
		for _, value := range operation.Request.Values {
			sent[value] = operation.Request
		}
	}
	s := &Store{log: history.Log, byAggregate: map[int][]int{}, byTag: map[string][]int{}, byKey: map[string][]int{}}
	for position, event := range history.Log {
		request := sent[event.Value]
		s.requests = append(s.requests, request)
		if request.Kind == "append" {
			s.byAggregate[request.Aggregate] = append(s.byAggregate[request.Aggregate], position)
		}
		for _, tag := range request.Tags {
			s.byTag[tag] = append(s.byTag[tag], position)
		}
		if request.Key != "" {
			s.byKey[request.Key] = append(s.byKey[request.Key], position)
		}
	}
	return s
}

func below(positions []int, length int) []int {
	return positions[:sort.SearchInts(positions, length)]
}

func containsAll[T comparable](items []T, wanted ...T) bool {
	for _, one := range wanted {
		isFound := false
		for _, item := range items {
			isFound = isFound || item == one
		}
		if !isFound {
			return false
		}
	}
	return true
}
