// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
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

// A replyParser keeps its decoder and its reply from line to line, which saves a third of the time of json.Unmarshal.
type replyParser struct {
	line    bytes.Reader
	decoder *json.Decoder
	reply   reply
}

// parse returns an error only for a line that is no reply. A status other than HF_OK becomes the reply's err.
func (p *replyParser) parse(line []byte) (reply, error) {
	if p.decoder == nil {
		p.decoder = json.NewDecoder(&p.line)
	}
	p.line.Reset(line)
	p.reply = reply{}
	err := p.decoder.Decode(&p.reply)
	r := p.reply
	if r.Status != "HF_OK" {
		r.err = fail(r.Status, "%s", r.Text)
	}
	if err == nil && r.Attempts != nil {
		r.stats = new(agentStats)
		err = json.Unmarshal(line, r.stats)
	}
	return r, err
}

// storedResult returns the result of a reply that has the status HF_DONE.
func (r reply) storedResult() ([]byte, error) {
	stored, err := hex.DecodeString(r.Result)
	if err != nil {
		return nil, fail("HF_RESULT_LOST", "the work is done, but the agent's copy of its result is damaged: %w", err)
	}
	return stored, nil
}
