// SPDX-License-Identifier: MIT

package holdfast

import (
	"cmp"
	"encoding"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

var plainInteger = regexp.MustCompile(`^(0|-?[1-9][0-9]*)$`)

// checkFit fails if encoding/json, which has read this text into an R without an error, has changed it on the way.
// It reads the text once more, and looks at each value with the variable that it would fill.
func checkFit[R any](text []byte) error {
	return json.Unmarshal(text, new(R), storedForm, jsonv1.UnmarshalArrayFromAnyLength(false),
		json.WithUnmarshalers(json.UnmarshalFromFunc(containers{}.check)))
}

// containers has the open objects and arrays, by the depth of their content.
type containers map[int]container

type container struct {
	isStruct bool
	filled   map[any]bool // the keys of a map, or the addresses of a struct's fields
}

// check returns errors.ErrUnsupported for a value that the decoder must go on reading.
// A field may be null, which leaves it at the zero value. A type that reads itself decides by itself what fits.
func (open containers) check(decoder *jsontext.Decoder, target any) error {
	t, depth := reflect.TypeOf(target).Elem(), decoder.StackDepth()
	outer := open[depth]
	open[depth+1] = container{t.Kind() == reflect.Struct, map[any]bool{}}
	if kind, tokens := decoder.StackIndex(depth); kind == jsontext.KindBeginObject && tokens%2 == 0 {
		name, err := decoder.ReadToken()
		return cmp.Or(err, readKey(name.String(), target), outer.fill(reflect.ValueOf(target).Elem().Interface()))
	}
	if outer.isStruct && t.Size() > 0 { // fields without a size may share their address
		if err := outer.fill(target); err != nil {
			return err
		}
	}
	switch isNull := decoder.PeekKind() == jsontext.KindNull; {
	case isNull && !outer.isStruct:
		return cmp.Or(checkNull(target), decoder.SkipValue())
	case isNull || readsItself(target):
		return decoder.SkipValue()
	case t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64:
		number, err := decoder.ReadToken() // with the option "string" of a field, it is a string
		return cmp.Or(err, checkFloat(number.String(), t))
	}
	return errors.ErrUnsupported
}

func (c container) fill(place any) error {
	if c.filled[place] {
		return errors.New("two members would fill the same field or key")
	}
	c.filled[place] = true
	return nil
}

func readsItself(target any) bool {
	switch target.(type) {
	case json.Unmarshaler, json.UnmarshalerFrom, encoding.TextUnmarshaler:
		return true
	}
	return false
}

// readKey refuses a key such as "01" for a map of integers.
func readKey(name string, target any) error {
	key := reflect.ValueOf(target).Elem()
	if reader, ok := target.(encoding.TextUnmarshaler); ok {
		return reader.UnmarshalText([]byte(name))
	}
	if key.Kind() == reflect.String {
		key.SetString(name)
		return nil
	}
	if !plainInteger.MatchString(name) {
		return fmt.Errorf("%v would change the key %.40q", key.Type(), name)
	}
	return json.Unmarshal([]byte(name), target, storedForm)
}

func checkNull(target any) error {
	if err := json.Unmarshal([]byte("null"), target, storedForm); err != nil {
		return err
	}
	kept, err := marshal(target)
	if err == nil && string(kept) != "null" {
		return fmt.Errorf("%v cannot hold null", reflect.TypeOf(target).Elem())
	}
	return err
}

// checkFloat accepts a number if the float gives its digits back, in the shortest form or at the same precision.
func checkFloat(number string, t reflect.Type) error {
	value, err := strconv.ParseFloat(number, t.Bits())
	if err != nil {
		return err
	}
	digits := significantDigits(number)
	for _, precision := range []int{-1, len(digits) - 1} {
		if significantDigits(strconv.FormatFloat(value, 'e', precision, t.Bits())) == digits {
			return nil
		}
	}
	return fmt.Errorf("%v would round the number %.40s", t, number)
}

func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.ReplaceAll(mantissa, ".", ""), "-0")
}
