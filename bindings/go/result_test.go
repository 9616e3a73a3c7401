// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
)

// A vector is one entry of tests/clients/vectors/results.json, whose member "about" explains the fields.
type vector struct {
	Name      string
	Stored    *string
	StoredHex *string `json:"stored_hex"`
	Bytes     *string
	BytesHex  *string `json:"bytes_hex"`
	Text      any
	JSON      *string
	Writers   []string
}

func forEachVector(t *testing.T, check func(t *testing.T, v vector, stored []byte)) {
	var file struct{ Results []vector }
	if err := json.Unmarshal(readFromCheckout(t, "tests/clients/vectors/results.json"), &file); err != nil {
		t.Fatal(err)
	}
	if len(file.Results) == 0 {
		t.Fatal("there are no vectors")
	}
	for _, v := range file.Results {
		t.Run(v.Name, func(t *testing.T) { check(t, v, []byte(*textOrHex(v.Stored, v.StoredHex))) })
	}
}

func textOrHex(text, digits *string) *string {
	if digits != nil {
		return new(string(must(hex.DecodeString(*digits))))
	}
	return text
}

// expectRead checks what a reader has returned. If want is nil, the reader must have failed.
func expectRead(t *testing.T, got string, err error, want *string) {
	t.Helper()
	if want == nil && !errors.Is(err, ErrResultLost) {
		t.Errorf("got %q, %v; want ErrResultLost", got, err)
	}
	if want != nil && (err != nil || got != *want) {
		t.Errorf("got %q, %v; want %q", got, err, *want)
	}
}

func expectWritten[R any](t *testing.T, value R, want []byte) {
	t.Helper()
	if got, err := encodeAs(value); err != nil || !bytes.Equal(got, want) {
		t.Errorf("stored %q, %v; want %q", got, err, want)
	}
}

func TestVectorsAsBytes(t *testing.T) {
	forEachVector(t, func(t *testing.T, v vector, stored []byte) {
		want := textOrHex(v.Bytes, v.BytesHex)
		for _, decode := range []func([]byte) ([]byte, error){decodeResult, decodeAs[[]byte]} {
			got, err := decode(stored)
			expectRead(t, string(got), err, want)
		}
		if slices.Contains(v.Writers, "bytes") {
			expectWritten(t, []byte(*want), stored)
		}
	})
}

func TestVectorsAsText(t *testing.T) {
	forEachVector(t, func(t *testing.T, v vector, stored []byte) {
		var want *string
		if v.Text != nil {
			text, _ := v.Text.(string) // {"none": true} is the empty string
			want = &text
		}
		got, err := decodeAs[string](stored)
		expectRead(t, got, err, want)
		if slices.Contains(v.Writers, "text") {
			expectWritten(t, *want, stored)
		}
	})
}

func TestVectorsAsJSON(t *testing.T) {
	forEachVector(t, func(t *testing.T, v vector, stored []byte) {
		want := v.JSON
		if want != nil {
			want = new(string(bytes.TrimSpace([]byte(*want))))
		}
		got, err := decodeAs[json.RawMessage](stored)
		expectRead(t, string(got), err, want)
		if slices.Contains(v.Writers, "json") {
			expectWritten(t, must(decodeAs[any](stored)), stored)
		}
	})
}

func replay[R any](value R) error {
	stored, err := encodeAs(value)
	if err == nil {
		_, err = decodeAs[R](stored)
	}
	return err
}

func TestResultsThatComeBackEqual(t *testing.T) {
	type receipt struct {
		ID     int64
		At     time.Time
		Until  *time.Time
		Items  []string `json:",omitempty"`
		Total  *big.Int
		From   netip.Addr
		Extra  json.RawMessage
		Data   []byte
		hidden int
	}
	full := receipt{math.MinInt64, time.Now(), new(time.Now()), []string{}, new(big.Int).Lsh(big.NewInt(1), 90),
		netip.MustParseAddr("127.0.0.1"), json.RawMessage(`{ "a": "<" }`), []byte{0xff}, 0}
	for name, err := range map[string]error{
		"a struct":            replay(full),
		"a pointer":           replay(&full),
		"a zero struct":       replay(receipt{}),
		"a nil pointer":       replay[*receipt](nil),
		"an empty struct":     replay(struct{}{}),
		"integer keys":        replay(map[int]uint64{1: math.MaxUint64}),
		"JSON's types in any": replay[any](map[string]any{"a": []any{1.5, 1e20, 1e300, "\ufffd", nil}}),
		"a backslash":         replay([]string{`\ud800`}),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestResultsThatWouldChangeAreRefused(t *testing.T) {
	type hiding struct{ amount int }
	type skipping struct {
		Amount int `json:"-"`
	}
	type lookalike struct {
		ID    int64
		Total map[string]string
	}
	for name, err := range map[string]error{
		"an unexported field":       replay(hiding{1}),
		"a skipped field":           replay([]skipping{{1}}),
		"an int in any":             replay(map[string]any{"id": 1}),
		"a large integer in any":    replay[any](int64(1<<53 + 1)),
		"bytes in any":              replay[any]([]byte("a")),
		"text that is not UTF-8":    replay("\xff"),
		"such text in JSON":         replay([]string{"\xff"}),
		"such a key":                replay(map[string]int{"\xff": 1}),
		"NaN":                       replay(math.NaN()),
		"a channel":                 replay(make(chan int)),
		"an error":                  replay(struct{ Err error }{errors.New("declined")}),
		"a lookalike of typed JSON": replay(lookalike{1 << 60, map[string]string{"holdfast:decimal": "1"}}),
	} {
		if !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
}

func TestStoredResultsThatDoNotFitAreRefused(t *testing.T) {
	const decimal = typedTag + `{"total":{"holdfast:decimal":"19.90"}}`
	for name, err := range map[string]error{
		"a large integer into any":   errOf(decodeAs[any]([]byte(typedTag + `[1234567890123456789]`))),
		"a large integer into float": errOf(decodeAs[float64]([]byte(jsonTag + `9007199254740993`))),
		"a decimal into a float":     errOf(decodeAs[struct{ Total float64 }]([]byte(decimal))),
		"a decimal into a struct":    errOf(decodeAs[struct{ Total struct{ Cents int } }]([]byte(decimal))),
		"null into an int":           errOf(decodeAs[int]([]byte(jsonTag + `null`))),
		"a lone surrogate":           errOf(decodeAs[[]string]([]byte(jsonTag + `["\udc00"]`))),
		"bytes that are not UTF-8":   errOf(decodeAs[[]string]([]byte("[\"\xff\"]"))),
		"two values":                 errOf(decodeAs[int]([]byte("1 2"))),
	} {
		if !errors.Is(err, ErrResultLost) {
			t.Errorf("%s: got %v, want ErrResultLost", name, err)
		}
	}
}

func readJSON[R any](text string) error { return errOf(decodeAs[R]([]byte(jsonTag + text))) }

type Inner struct {
	Rate  float32
	Sizes []int `json:"sizes"`
}

// An outer hides the field Rate of its Inner.
type outer struct {
	*Inner
	Rate float64
}

type unexported struct{ Share float32 }

// A chain embeds itself, an unexported struct, and a struct under a name.
type chain struct {
	*chain
	unexported
	Inner `json:"inner"`
	Größe float32 `json:"-,"`
}

func TestStoredJSONThatWouldChangeIsRefused(t *testing.T) {
	for name, err := range map[string]error{
		"a longer array":          readJSON[[2]int](`[1,2,3]`),
		"a shorter array":         readJSON[[2]int](`[1]`),
		"null in a slice":         readJSON[[]int](`[1,null]`),
		"null for a time":         readJSON[[]time.Time](`[ null ]`),
		"null in a map":           readJSON[map[string]string](`{"a": null}`),
		"null in an inner field":  readJSON[[]*outer](`[{"sizes":[null]}]`),
		"two members for a field": readJSON[struct{ Id int }](`{"id":1,"ID":2}`),
		"two members for a key":   readJSON[map[int]string](`{"1":"a","01":"b"}`),
		"two forms of an address": readJSON[map[netip.Addr]int](`{"::1":1,"0::1":2}`),
		"a repeated member":       readJSON[any](`[{"a":1,"a":2}]`),
		"a key with a zero":       readJSON[map[int]string](`{"01":"b"}`),
		"a float32":               readJSON[float32](`16777217.0`),
		"a float32 in a field":    readJSON[Inner](`{"rate":0.123456789}`),
		"an embedded field":       readJSON[chain](`{"share":16777217.0}`),
		"a named embedded struct": readJSON[chain](`{"inner":{"rate":16777217.0}}`),
		"a field named by a dash": readJSON[chain](`{"-":16777217.0}`),
		"a member after its null": readJSON[Inner](`{"rate":null,"Rate":1}`),
		"a float64":               readJSON[float64](`9007199254740993.0`),
		"a tiny number in any":    readJSON[any](`[1e-400]`),
	} {
		if !errors.Is(err, ErrResultLost) {
			t.Errorf("%s: got %v, want ErrResultLost", name, err)
		}
	}
}

func TestStoredJSONThatFitsIsRead(t *testing.T) {
	type options struct {
		Count int     `json:"n,omitempty"`
		Rate  float32 `json:",string"`
		IsOn  bool    `json:",string"`
	}
	for name, err := range map[string]error{
		"null or missing members": readJSON[options](`{"n": null}`),
		"the options of fields":   readJSON[options](`{"n": 0, "rate": "0.10"}`),
		"fields in two cases":     readJSON[struct{ Id, ID int }](`{"ID": 1, "Id": 2}`),
		"a hidden field":          readJSON[outer](`{"rate": 16777217.0, "SIZES": [1]}`),
		"embedded structs":        readJSON[chain](`{"share": 1.0, "inner": {"rate": 1.0}, "-": 1.0}`),
		"null for a pointer":      readJSON[[2]*int](` [ 1, null ] `),
		"floats":                  readJSON[[]float32](`[0.1, 19.90, -0.0, 1E+2, 16777216.0, 0.10000000149011612]`),
		"any":                     readJSON[any](`{"a": [0.10000000000000001, 5.684341886080802e-14, true, "", null]}`),
		"integer keys":            readJSON[map[int]string](`{"10": "a", "-1": "b", "0": "c"}`),
		"a time":                  readJSON[[]time.Time](`["2026-03-29T01:15:10.250+00:00"]`),
		"repeats in raw JSON":     readJSON[struct{ Raw json.RawMessage }](`{"raw": {"a": 1, "a": 2}}`),
		"a quoted bool":           readJSON[options](`{"isOn": "true"}`),
		"a duration":              readJSON[[]time.Duration](`[ 5 ]`),
		"a field after a map":     readJSON[struct{ A, B map[string]int }](`{"a": {"x": 1}, "b": null}`),
		"bytes":                   readJSON[[][]byte](`[ "/w==" ]`),
		"Go's own floats":         replay([]float32{0.1, 123456792, math.MaxFloat32, math.SmallestNonzeroFloat32}),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLargeIntegersAreStoredUnderTheTypedTag(t *testing.T) {
	expectWritten(t, []int64{1<<53 - 1}, []byte(jsonTag+"[9007199254740991]"))
	expectWritten(t, []int64{-1 << 53}, []byte(typedTag+"[-9007199254740992]"))
}

type customer struct {
	Name     string
	Password string `json:"-"`
	visits   int
}

// A price writes a member that it does not read.
type price struct{ Cents int }

func (p price) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"Cents": p.Cents, "isFree": p.Cents == 0})
}

func TestARefusedResultNamesItsFieldAndTheOption(t *testing.T) {
	for path, err := range map[string]error{
		`result.Password;`:       replay(&customer{Password: "secret"}),
		`result["a"][1].visits;`: replay(map[string][]customer{"a": {{}, {visits: 1}}}),
		`result["id"];`:          replay(map[string]any{"id": 1}),
		`"isFree";`:              replay(price{}),
	} {
		if err == nil || !strings.Contains(err.Error(), path+" pass AsJSON") {
			t.Errorf("%s got %v", path, err)
		}
	}
}

func TestAsJSONAcceptsWhatItCanReadBack(t *testing.T) {
	if got := must(decodeCopy[price](must(encodeCopy(price{5})))); got.Cents != 5 {
		t.Errorf("got %v", got)
	}
	expect(t, errOf(encodeCopy(struct{ Err error }{errors.New("declined")})), ErrInvalid)
	expect(t, errOf(encodeCopy[any](int64(1<<53+1))), ErrInvalid)
	expect(t, errOf(encodeCopy(math.NaN())), ErrInvalid)
}
