// SPDX-License-Identifier: MIT

package holdfast

import (
	"encoding/hex"
	"encoding/json"
	"strconv"
	"strings"
)

// A reply is one line from the agent. Times are in milliseconds.
type reply struct {
	ID       int64         `json:"id"`
	Status   string        `json:"status"`
	Text     string        `json:"text"`
	Valid    float64       `json:"valid"`
	Margin   float64       `json:"margin"`
	Until    float64       `json:"until"`
	Fence    int64         `json:"fence,string"`
	Stamps   []string      `json:"stamps"`
	Period   string        `json:"period"`
	Key      string        `json:"key"`
	Keep     float64       `json:"keep"`
	Result   string        `json:"result"`
	Grants   [][2]int64    `json:"grants"`
	Lost     int64         `json:"lost"`
	Watchdog float64       `json:"watchdog"`
	Pin      string        `json:"pin"`
	Features []string      `json:"features"`
	URL      string        `json:"url"`
	Shared   int           `json:"shared"`
	Holders  []holderReply `json:"holders"`
	Waiters  int           `json:"waiters"`
	Attempts *int64        `json:"attempts"` // only the reply to "stats" has it

	stats *agentStats
	grant *Grant
	err   error
}

// parseReply returns an error only for a line that is no reply. A status other than HF_OK becomes the reply's err.
func parseReply(line []byte) (reply, error) {
	if r, ok := parseUsual(string(line)); ok {
		return r, nil
	}
	var r reply
	if err := json.Unmarshal(line, &r); err != nil {
		return r, err
	}
	if r.Status != "HF_OK" {
		r.err = fail(r.Status, "%s", r.Text)
	}
	if r.Attempts != nil {
		r.stats = new(agentStats)
		return r, json.Unmarshal(line, r.stats)
	}
	return r, nil
}

// storedResult returns the result of a reply that has the status HF_DONE.
func (r reply) storedResult() ([]byte, error) {
	stored, err := hex.DecodeString(r.Result)
	if err != nil {
		return nil, fail("HF_RESULT_LOST", "the work is done, but the agent's copy of its result is damaged: %w", err)
	}
	return stored, nil
}

// parseUsual reads a release's reply or a grant of one name, and reports false for any other line. With encoding/json
// alone, 64 callers get a seventh fewer locks per second.
func parseUsual(line string) (r reply, ok bool) {
	for rest := strings.Trim(line, "{}"); rest != ""; {
		var member string
		var err error
		member, rest, _ = strings.Cut(rest, ",")
		name, value, _ := strings.Cut(member, ":")
		value = strings.Trim(value, `["]`)
		switch {
		case name == `"id"`:
			r.ID, err = strconv.ParseInt(value, 10, 64)
		case name == `"status"`:
			r.Status = value
		case name == `"valid"`:
			r.Valid, err = strconv.ParseFloat(value, 64)
		case name == `"margin"`:
			r.Margin, err = strconv.ParseFloat(value, 64)
		case name == `"fence"`:
			r.Fence, err = strconv.ParseInt(value, 10, 64)
		case name == `"stamps"` && value != "":
			r.Stamps = []string{value}
		default:
			return r, false
		}
		if err != nil {
			return r, false
		}
	}
	return r, r.Status == "HF_OK" && strings.HasSuffix(line, "}")
}
