// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

// difference returns the path, such as ".Items[2].price", of the first place where a result and its replay differ.
//
// It compares like reflect.DeepEqual, with three exceptions. A type with a method Equal, such as time.Time, compares
// itself. A json.RawMessage may differ in white space. An empty slice or map equals a nil one.
func difference(a, b reflect.Value) (path string, differs bool) {
	if !a.IsValid() || !b.IsValid() {
		return "", a.IsValid() != b.IsValid()
	}
	if a.Type() != b.Type() {
		return "", true
	}
	if isSame, ok := compareByOwnRule(a, b); ok {
		return "", !isSame
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return difference(a.Elem(), b.Elem())
	case reflect.Struct:
		return differentField(a, b)
	case reflect.Slice, reflect.Array:
		return differentElement(a, b)
	case reflect.Map:
		return differentEntry(a, b)
	case reflect.Func:
		return "", !a.IsNil() || !b.IsNil()
	}
	return "", !a.Equal(b)
}

// compareByOwnRule compares two values of one type, if that type has a rule of its own.
func compareByOwnRule(a, b reflect.Value) (isSame, hasRule bool) {
	isNilPointer := a.Kind() == reflect.Pointer && (a.IsNil() || b.IsNil())
	if !a.CanInterface() || a.Kind() == reflect.Interface || isNilPointer {
		return false, false
	}
	if a.Type() == reflect.TypeFor[json.RawMessage]() {
		compactA, errA := marshal(a.Interface())
		compactB, errB := marshal(b.Interface())
		return errA == nil && errB == nil && bytes.Equal(compactA, compactB), true
	}
	equal := a.MethodByName("Equal")
	if !equal.IsValid() || !isComparison(equal.Type(), a.Type()) {
		return false, false
	}
	return equal.Call([]reflect.Value{b})[0].Bool(), true
}

// isComparison reports whether a method has the signature func(operand) bool.
func isComparison(method, operand reflect.Type) bool {
	takesOperand := method.NumIn() == 1 && method.In(0) == operand && !method.IsVariadic()
	return takesOperand && method.NumOut() == 1 && method.Out(0).Kind() == reflect.Bool
}

func differentField(a, b reflect.Value) (string, bool) {
	for i := 0; i < a.NumField(); i++ {
		if path, differs := difference(a.Field(i), b.Field(i)); differs {
			return "." + a.Type().Field(i).Name + path, true
		}
	}
	return "", false
}

func differentElement(a, b reflect.Value) (string, bool) {
	if a.Len() != b.Len() {
		return "", true
	}
	for i := 0; i < a.Len(); i++ {
		if path, differs := difference(a.Index(i), b.Index(i)); differs {
			return fmt.Sprintf("[%d]%s", i, path), true
		}
	}
	return "", false
}

func differentEntry(a, b reflect.Value) (string, bool) {
	if a.Len() != b.Len() {
		return "", true
	}
	for entries := a.MapRange(); entries.Next(); {
		if path, differs := difference(entries.Value(), b.MapIndex(entries.Key())); differs {
			return fmt.Sprintf("[%#v]%s", entries.Key(), path), true
		}
	}
	return "", false
}
