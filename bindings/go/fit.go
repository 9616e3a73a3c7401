// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

var plainInteger = regexp.MustCompile(`^(0|-?[1-9][0-9]*)$`)

// checkFit fails if encoding/json, which has read this text into a t without an error, has changed it on the way.
// A type that reads itself, such as time.Time, decides by itself what fits.
func checkFit(text []byte, t reflect.Type) error {
	if string(text) == "null" {
		return checkNull(t)
	}
	if t.Kind() == reflect.Interface {
		t = typeInAny(text)
	}
	if has[json.Unmarshaler](t) || has[encoding.TextUnmarshaler](t) {
		return nil
	}
	switch t.Kind() {
	case reflect.Pointer:
		return checkFit(text, t.Elem())
	case reflect.Float32, reflect.Float64:
		return checkFloat(strings.Trim(string(text), `"`), t) // the option "string" of a field adds quotes
	case reflect.Array, reflect.Slice:
		return checkElements(text, t)
	case reflect.Map:
		return checkMap(text, t)
	case reflect.Struct:
		return checkStruct(text, t)
	}
	return nil
}

// has reports whether a variable of type t has the methods of the interface I.
func has[I any](t reflect.Type) bool { return reflect.PointerTo(t).Implements(typeOf[I]()) }

// typeInAny returns the type that encoding/json chooses for this text in an any.
func typeInAny(text []byte) reflect.Type {
	switch text[0] {
	case '{':
		return typeOf[map[string]any]()
	case '[':
		return typeOf[[]any]()
	case '"':
		return typeOf[string]()
	case 't', 'f':
		return typeOf[bool]()
	}
	return typeOf[float64]()
}

func checkNull(t reflect.Type) error {
	target := reflect.New(t).Interface()
	if err := json.Unmarshal([]byte("null"), target); err != nil {
		return err
	}
	kept, err := marshal(target)
	if err == nil && string(kept) != "null" {
		return fmt.Errorf("%v cannot hold null", t)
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

func checkElements(text []byte, t reflect.Type) error {
	if text[0] == '"' { // bytes in base64
		return nil
	}
	var elements []json.RawMessage
	if err := json.Unmarshal(text, &elements); err != nil {
		return err
	}
	if t.Kind() == reflect.Array && t.Len() != len(elements) {
		return fmt.Errorf("%v cannot hold an array of length %d", t, len(elements))
	}
	for _, element := range elements {
		if err := checkFit(element, t.Elem()); err != nil {
			return err
		}
	}
	return nil
}

func checkMap(text []byte, t reflect.Type) error {
	hasIntegerKeys := t.Key().Kind() != reflect.String && !has[encoding.TextUnmarshaler](t.Key())
	count := 0
	err := forEachMember(text, func(name string, value []byte) error {
		count++
		if hasIntegerKeys && !plainInteger.MatchString(name) {
			return fmt.Errorf("%v would change the key %.40q", t, name)
		}
		return checkFit(value, t.Elem())
	})
	if err != nil {
		return err
	}
	distinct := reflect.New(reflect.MapOf(t.Key(), typeOf[json.RawMessage]()))
	err = json.Unmarshal(text, distinct.Interface())
	if err == nil && distinct.Elem().Len() != count {
		return fmt.Errorf("two members would get the same key in %v", t)
	}
	return err
}

// checkStruct lets a member be null, which leaves its field at the zero value.
func checkStruct(text []byte, t reflect.Type) error {
	fields := jsonFields(t)
	isFilled := map[string]bool{}
	return forEachMember(text, func(name string, value []byte) error {
		field, ok := findField(fields, name)
		if !ok || isFilled[field.name] {
			return fmt.Errorf("the member %.40q has no field of its own in %v", name, t)
		}
		isFilled[field.name] = true
		if string(value) == "null" {
			return nil
		}
		return checkFit(value, field.Type)
	})
}

// forEachMember visits the members of a JSON object, including those that repeat a name.
func forEachMember(object []byte, visit func(name string, value []byte) error) error {
	decoder := json.NewDecoder(bytes.NewReader(object))
	if _, err := decoder.Token(); err != nil {
		return err
	}
	for decoder.More() {
		name, err := decoder.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return err
		}
		if err := visit(fmt.Sprint(name), value); err != nil {
			return err
		}
	}
	return nil
}
