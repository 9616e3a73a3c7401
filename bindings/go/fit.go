// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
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
		return json.Unmarshal(text, standInFor(t, nil).Interface())
	}
	return nil
}

// has reports whether a variable of type t has the methods of the interface I.
func has[I any](t reflect.Type) bool { return reflect.PointerTo(t).Implements(reflect.TypeFor[I]()) }

// typeInAny returns the type that encoding/json chooses for this text in an any.
func typeInAny(text []byte) reflect.Type {
	switch text[0] {
	case '{':
		return reflect.TypeFor[map[string]any]()
	case '[':
		return reflect.TypeFor[[]any]()
	case '"':
		return reflect.TypeFor[string]()
	case 't', 'f':
		return reflect.TypeFor[bool]()
	}
	return reflect.TypeFor[float64]()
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
	distinct := reflect.New(reflect.MapOf(t.Key(), reflect.TypeFor[json.RawMessage]()))
	err = json.Unmarshal(text, distinct.Interface())
	if err == nil && distinct.Elem().Len() != count {
		return fmt.Errorf("two members would get the same key in %v", t)
	}
	return err
}

// standInFor returns a pointer to a struct that has the names and tags of t, but a fieldCheck in each field. So it is
// encoding/json that decides which member goes to which field. The struct t is embedded in the outer ones.
func standInFor(t reflect.Type, outer []reflect.Type) reflect.Value {
	if slices.Contains(outer, t) {
		return reflect.ValueOf(&struct{}{})
	}
	var fields []reflect.StructField
	var checks []reflect.Value
	for i := 0; i < t.NumField(); i++ {
		field := t.Field(i)
		inner := embeddedStruct(field)
		if inner == nil && !field.IsExported() {
			continue
		}
		check := reflect.ValueOf(fieldCheck{field: field})
		standIn := reflect.StructField{Name: field.Name, Tag: field.Tag}
		if inner != nil {
			standIn.Name = fmt.Sprint("Embedded_", i)
		}
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); inner != nil && name == "" {
			check, standIn.Anonymous = standInFor(inner, append(outer, t)).Elem(), true
		}
		standIn.Type = check.Type()
		fields, checks = append(fields, standIn), append(checks, check)
	}
	result := reflect.New(reflect.StructOf(fields))
	for i, check := range checks {
		result.Elem().Field(i).Set(check)
	}
	return result
}

// embeddedStruct returns nil unless the field embeds a struct, or a pointer to one.
func embeddedStruct(field reflect.StructField) reflect.Type {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if !field.Anonymous || t.Kind() != reflect.Struct {
		return nil
	}
	return t
}

// A fieldCheck checks the members that would fill one field.
type fieldCheck struct {
	field    reflect.StructField
	isFilled bool
}

// UnmarshalJSON lets a member be null, which leaves its field at the zero value.
func (c *fieldCheck) UnmarshalJSON(member []byte) error {
	if c.isFilled {
		return fmt.Errorf("two members would fill the field %s", c.field.Name)
	}
	c.isFilled = true
	if string(member) == "null" {
		return nil
	}
	return checkFit(member, c.field.Type)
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
