// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

var (
	// Each match of escapes is a surrogate pair, a lone surrogate, or the start of any other escape.
	escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|\\ud[89a-f]..|\\.`)

	// typedObject matches, in compact JSON, an object that Python or Node turns into a value under the typed tag.
	typedObject = regexp.MustCompile(`\{"holdfast:(uuid|decimal|datetime|date|time)":`)
)

// storedForm has the rules of encoding/json, without the escapes for HTML, which no other language writes.
var storedForm = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsontext.EscapeForHTML(false))

// encodeJSON returns the tag and the JSON of a value, if that JSON passes the check.
func encodeJSON[R any](value R, check func(R, []byte) error) ([]byte, error) {
	text, err := marshal(&value)
	if err != nil {
		return nil, err
	}
	if err := check(value, text); err != nil {
		return nil, err
	}
	if len(bigIntegers(text)) == 0 {
		return append([]byte(jsonTag), text...), nil
	}
	if typedObject.Match(text) {
		return nil, errors.New(`it has an integer above 2^53 and a member named "holdfast:...", ` +
			"which other languages would then misread; rename that member")
	}
	return append([]byte(typedTag), text...), nil
}

// checkReplay fails unless the JSON of a value gives an equal value back. It names AsJSON only where that would help.
func checkReplay[R any](value R, text []byte) error {
	replay, err := decodeJSON[R](text)
	if err == nil {
		path, differs := difference(reflect.ValueOf(&value), reflect.ValueOf(&replay))
		if !differs {
			return nil
		}
		err = fmt.Errorf("JSON would change result%s", path)
	}
	if _, copyErr := unmarshal[R](text); copyErr != nil {
		return err
	}
	return fmt.Errorf("%w; pass AsJSON to give every caller the copy that JSON makes", err)
}

// unmarshal is json.Unmarshal, but it fails where that would round an integer or replace a character.
func unmarshal[R any](text []byte) (R, error) {
	value, _, err := readKept[R](text, storedForm)
	return value, err
}

// decodeJSON is json.Unmarshal, but it fails where that would drop or merge members, resize an array, round a number,
// replace a character, or turn null into a zero value anywhere but in a field of a struct.
func decodeJSON[R any](text []byte) (R, error) {
	value, kept, err := readKept[R](text, storedForm, json.RejectUnknownMembers(true))
	if err != nil || bytes.Equal(text, kept) {
		return value, err
	}
	return value, checkFit[R](text)
}

// readKept returns the value of a text, and the JSON of that value.
func readKept[R any](text []byte, options ...json.Options) (value R, kept []byte, err error) {
	if err := checkUTF8(text); err != nil {
		return value, nil, err
	}
	if err := json.Unmarshal(text, &value, options...); err != nil {
		return value, nil, err
	}
	if kept, err = marshal(&value); err != nil || bytes.Equal(text, kept) {
		return value, kept, err
	}
	return value, kept, checkKept(text, kept)
}

// checkKept compares stored JSON with the JSON of the value that it was decoded into.
func checkKept(stored, kept []byte) error {
	if hasLoneSurrogate(stored) && !hasLoneSurrogate(kept) {
		return errors.New("it has a lone surrogate, which a string cannot hold")
	}
	keptIntegers := bigIntegers(kept)
	slices.Sort(keptIntegers)
	for _, digits := range bigIntegers(stored) {
		_, isKept := slices.BinarySearch(keptIntegers, digits)
		if !isKept && !bytes.Contains(kept, []byte(`"`+digits+`"`)) { // a decimal type may write it as a string
			return fmt.Errorf("the integer %.40s would be rounded; it needs an int64 or a json.Number", digits)
		}
	}
	return nil
}

func marshal(value any) ([]byte, error) { return json.Marshal(value, storedForm) }

// bigIntegers returns those integers of valid JSON that a float64 may round.
func bigIntegers(text []byte) (found []string) {
	decoder := jsontext.NewDecoder(bytes.NewReader(text), storedForm)
	for token, err := decoder.ReadToken(); err == nil; token, err = decoder.ReadToken() {
		if token.Kind() == jsontext.KindNumber && isBigInteger(token.String()) {
			found = append(found, token.String())
		}
	}
	return found
}

func isBigInteger(number string) bool {
	const safeBits = 53
	_, err := strconv.ParseUint(strings.TrimPrefix(number, "-"), 10, safeBits)
	return err != nil && !strings.ContainsAny(number, ".eE")
}

func hasLoneSurrogate(text []byte) bool {
	return slices.ContainsFunc(escapes.FindAll(text, -1), func(escape []byte) bool {
		return len(escape) == len(`\ud800`)
	})
}

func checkUTF8(text []byte) error {
	if !utf8.Valid(text) {
		return errors.New("it is not UTF-8")
	}
	return nil
}
