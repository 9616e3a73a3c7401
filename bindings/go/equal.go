// SPDX-License-Identifier: MIT

package holdfast

import (
	"bytes"
	"encoding/json"
	"reflect"
)

// isEqual is reflect.DeepEqual for a result and its replay, with three differences. A type with a method Equal, such
// as time.Time, compares itself. A json.RawMessage may differ in white space. An empty slice or map equals a nil one.
func isEqual(a, b reflect.Value) bool {
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid() == b.IsValid()
	}
	if a.Type() != b.Type() {
		return false
	}
	if isSame, ok := compareByOwnRule(a, b); ok {
		return isSame
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return isEqual(a.Elem(), b.Elem())
	case reflect.Struct:
		return allEqual(a.NumField(), a.Field, b.Field)
	case reflect.Slice, reflect.Array:
		return a.Len() == b.Len() && allEqual(a.Len(), a.Index, b.Index)
	case reflect.Map:
		return isEqualMap(a, b)
	case reflect.Func:
		return a.IsNil() && b.IsNil()
	}
	return a.Equal(b)
}

// compareByOwnRule compares two values of one type, if that type has a rule of its own.
func compareByOwnRule(a, b reflect.Value) (isSame, hasRule bool) {
	isNilPointer := a.Kind() == reflect.Pointer && (a.IsNil() || b.IsNil())
	if !a.CanInterface() || a.Kind() == reflect.Interface || isNilPointer {
		return false, false
	}
	if a.Type() == typeOf[json.RawMessage]() {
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

func allEqual(count int, a, b func(int) reflect.Value) bool {
	for i := 0; i < count; i++ {
		if !isEqual(a(i), b(i)) {
			return false
		}
	}
	return true
}

func isEqualMap(a, b reflect.Value) bool {
	for entries := a.MapRange(); entries.Next(); {
		if !isEqual(entries.Value(), b.MapIndex(entries.Key())) {
			return false
		}
	}
	return a.Len() == b.Len()
}

func typeOf[T any]() reflect.Type { return reflect.TypeOf((*T)(nil)).Elem() }
